#include "view/view_record.h"

#include <algorithm>

#include "quern/cluster/control_plane_limits.h"
#include "quern/cluster/internal/placement_traits.h"
#include "quern/cluster/limits.h"
#include "quern/cluster/process_id.h"
#include "view/voters.h"

namespace quern::cluster::internal {
namespace {

constexpr uint64_t kSealedVersion = uint64_t{1} << 62;

MemberState FromRecord(v1::MemberState state) {
  if (state == v1::MEMBER_STATE_ACTIVE) return MemberState::kActive;
  if (state == v1::MEMBER_STATE_LEAVING) return MemberState::kLeaving;
  return MemberState::kJoining;  // unknown states get no grains
}

v1::MemberState ToRecord(MemberState state) {
  if (state == MemberState::kActive) return v1::MEMBER_STATE_ACTIVE;
  if (state == MemberState::kLeaving) return v1::MEMBER_STATE_LEAVING;
  return v1::MEMBER_STATE_JOINING;
}

Member ToMember(const v1::Member& record) {
  Member member;
  member.node_id = record.node_id();
  member.process_id = ProcessIdFromBytes(record.process_id());
  member.incarnation = record.incarnation();
  member.bound_address = record.bound_address();
  member.address = record.advertised_address();
  member.state = FromRecord(record.state());
  member.roles.assign(record.roles().begin(), record.roles().end());
  member.kinds.assign(record.kinds().begin(), record.kinds().end());
  member.exit_provable = record.exit_provable();
  member.pid = record.pid();
  member.pid_start_time = record.pid_start_time();
  member.boot_id = record.boot_id();
  member.has_peer_lease = record.stored_lease_length_us() != 0;
  const uint64_t length =
      member.has_peer_lease ? record.stored_lease_length_us() : record.lease_length_us();
  member.lease_length = std::min<Duration>(LeaseLengthFrom(length), kLeaseLengthMax);
  member.outage_max = std::min<Duration>(LeaseLengthFrom(record.outage_max_us()), kLeaseLengthMax);
  member.host_name = record.host_name();
  member.lease_id = record.lease_id();
  member.network_id = record.network_id();
  member.secured = record.secured();
  member.gossips = record.gossips();
  member.protocol_min = record.protocol_min();
  member.protocol_max = record.protocol_max();
  member.labels.assign(record.labels().begin(), record.labels().end());
  member.drained = record.drained();
  for (const v1::KindPlacement& placement : record.placements()) {
    member.placements.push_back({placement.kind(),
                                 FromStored<PlacementStrategy>(placement.strategy()),
                                 placement.chooses(), placement.needs(), placement.eager(),
                                 FromStored<GrainScope>(placement.scope()), placement.is_actor()});
  }
  member.knows_homes = record.knows_homes();
  if (record.has_gateway_weight()) member.gateway_weight = record.gateway_weight();
  return member;
}

}  // namespace

StatusOr<v1::View> ParseViewRecord(std::string_view bytes) {
  v1::View record;
  if (!record.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
    return absl::DataLossError("view record of " + std::to_string(bytes.size()) +
                               " bytes: not a view");
  }
  if (Status status = CheckViewRecord(record); !status.ok()) return status;
  return record;
}

Status CheckViewRecord(const v1::View& record) {
  const std::string what = "view record " + std::to_string(record.version()) + ": ";
  if (record.version() == 0) return absl::DataLossError(what + "no version");
  if (record.partition_count() == 0 || record.partition_count() > kPartitionCountMax) {
    return absl::DataLossError(what + std::to_string(record.partition_count()) + " partitions");
  }
  if (static_cast<size_t>(record.members_size()) > kMembersMax) {
    return absl::DataLossError(what + std::to_string(record.members_size()) + " members");
  }
  for (const v1::Member& member : record.members()) {
    if (!ParseProcessId(member.process_id()).ok()) {
      return absl::DataLossError(what + "a member without a process id");
    }
  }
  return absl::OkStatus();
}

v1::View SealedView(uint32_t partition_count) {
  v1::View record;
  record.set_version(kSealedVersion);
  record.set_partition_count(partition_count);
  return record;
}

bool IsSealed(const v1::View& record) { return record.version() == kSealedVersion; }

View ToView(const v1::View& record) {
  View view;
  view.version = record.version();
  view.id = record.id();
  view.parent_id = record.parent_id();
  view.control_plane_incarnation = record.control_plane_incarnation();
  view.partition_count = record.partition_count();
  view.hash_seed = record.hash_seed();
  view.lowest_level = record.lowest_level();
  view.members.reserve(static_cast<size_t>(record.members_size()));
  for (const v1::Member& member : record.members()) view.members.push_back(ToMember(member));
  return view;
}

void FillMember(const Member& member, v1::Member* record) {
  record->set_node_id(member.node_id);
  record->set_process_id(ToBytes(member.process_id));
  record->set_incarnation(member.incarnation);
  record->set_bound_address(member.bound_address);
  record->set_advertised_address(member.address);
  record->set_state(ToRecord(member.state));
  record->mutable_roles()->Assign(member.roles.begin(), member.roles.end());
  record->mutable_kinds()->Assign(member.kinds.begin(), member.kinds.end());
  record->set_exit_provable(member.exit_provable);
  record->set_pid(member.pid);
  record->set_pid_start_time(member.pid_start_time);
  record->set_boot_id(member.boot_id);
  FillLeaseLengths(member, record);
  record->set_host_name(member.host_name);
  record->set_lease_id(member.lease_id);
  record->set_network_id(member.network_id);
  record->set_secured(member.secured);
  record->set_gossips(member.gossips);
  record->set_protocol_min(member.protocol_min);
  record->set_protocol_max(member.protocol_max);
  record->mutable_labels()->Assign(member.labels.begin(), member.labels.end());
  record->set_drained(member.drained);
  record->clear_placements();
  for (const KindPlacement& placement : member.placements) {
    v1::KindPlacement& added = *record->add_placements();
    added.set_kind(placement.kind);
    added.set_strategy(static_cast<uint32_t>(placement.strategy));
    added.set_chooses(placement.chooses);
    added.set_needs(placement.needs);
    added.set_eager(placement.eager);
    added.set_scope(static_cast<uint32_t>(placement.scope));
    added.set_is_actor(placement.is_actor);
  }
  record->set_knows_homes(member.knows_homes);
  record->clear_gateway_weight();
  if (member.gateway_weight != 1) record->set_gateway_weight(member.gateway_weight);
}

void FillLeaseLengths(const Member& member, v1::Member* record) {
  const Duration length = member.lease_length;
  record->set_lease_length_us(
      ToMicroseconds(member.has_peer_lease ? PeerLeaseLengthOf(member) : length));
  record->set_stored_lease_length_us(member.has_peer_lease ? ToMicroseconds(length) : 0);
  record->set_outage_max_us(ToMicroseconds(member.outage_max));
}

Duration LeaseLengthFrom(uint64_t microseconds) {
  return std::chrono::microseconds(std::min(microseconds, 3 * ToMicroseconds(kLeaseLengthMax)));
}

uint64_t ToMicroseconds(Duration length) {
  return static_cast<uint64_t>(std::chrono::ceil<std::chrono::microseconds>(length).count());
}

v1::Member* FindMember(v1::View* record, const remoting::ProcessId& process) {
  const std::string bytes = ToBytes(process);
  for (v1::Member& member : *record->mutable_members()) {
    if (member.process_id() == bytes) return &member;
  }
  return nullptr;
}

}  // namespace quern::cluster::internal
