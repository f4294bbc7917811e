#include "recovery/closed_record.h"

#include <algorithm>
#include <set>
#include <string>

#include "fault_injection.h"
#include "quern/cluster/process_id.h"
#include "recovery/lost_voters.h"
#include "view/view_record.h"
#include "view/voters.h"

namespace quern::cluster::internal {
namespace {

uint64_t NewId(Random& random) { return std::max<uint64_t>(random.Next(), 1); }

v1::LostStore& FindOrAdd(v1::StoreRecovery& recovery, uint64_t id) {
  for (v1::LostStore& store : *recovery.mutable_stores()) {
    if (store.id() == id) return store;
  }
  v1::LostStore& added = *recovery.add_stores();
  added.set_id(id);
  return added;
}

void AddHolders(const v1::LostStore& from, v1::LostStore& to) {
  std::set<std::string> known;
  for (const v1::LostStore::Holder& holder : to.holders()) known.insert(holder.process_id());
  for (const v1::LostStore::Holder& holder : from.holders()) {
    if (!known.contains(holder.process_id())) *to.add_holders() = holder;
  }
}

}  // namespace

v1::StoreIncarnation ClosedRecordFor(const FormerStore& former, Random& random) {
  v1::StoreIncarnation record;
  if (former.identity.id == 0) return record;
  record.set_number(former.identity.number + 1);
  v1::StoreRecovery& recovery = *record.mutable_recovery();
  recovery.set_next_id(NewId(random));
  v1::LostStore& store = FindOrAdd(recovery, former.identity.id);
  Duration longest = former.lease_length;
  Duration longest_of_peers{};
  if (former.view != nullptr) {
    for (const Member& member : former.view->members) {
      longest = std::max(longest, member.lease_length);
      if (member.has_peer_lease) {
        longest_of_peers = std::max(longest_of_peers, PeerLeaseLengthOf(member));
      }
      v1::LostStore::Holder& holder = *store.add_holders();
      holder.set_process_id(ToBytes(member.process_id));
      holder.set_lease_id(member.lease_id);
    }
  }
  recovery.set_lease_length_us(ToMicroseconds(std::max(longest, longest_of_peers)));
  recovery.set_stored_lease_length_us(ToMicroseconds(longest));
  if (longest_of_peers > Duration::zero()) FillVoters(former, store);
  return record;
}

v1::StoreIncarnation Covering(v1::StoreIncarnation stored, const v1::StoreIncarnation& wanted) {
  v1::StoreRecovery& recovery = *stored.mutable_recovery();
  if (stored.id() != 0) FindOrAdd(recovery, stored.id());  // it may have members, too
  stored.clear_id();
  if (stored.number() < wanted.number()) {
    stored.set_number(wanted.number());
    recovery.set_next_id(wanted.recovery().next_id());
  }
  recovery.set_lease_length_us(
      std::max(recovery.lease_length_us(), wanted.recovery().lease_length_us()));
  recovery.set_stored_lease_length_us(
      std::max(recovery.stored_lease_length_us(), wanted.recovery().stored_lease_length_us()));
  for (const v1::LostStore& store : wanted.recovery().stores()) {
    AddHolders(store, FindOrAdd(recovery, store.id()));
    MergeVoters(store, FindOrAdd(recovery, store.id()));
  }
  return stored;
}

bool Contradicts(const v1::StoreIncarnation& stored, const v1::StoreIncarnation& closed) {
  const uint64_t id = IsClosed(stored) ? stored.recovery().next_id() : stored.id();
  return stored.number() <= closed.number() && id != closed.recovery().next_id();
}

v1::StoreIncarnation SuccessorOf(v1::StoreIncarnation closed, Random& random) {
  v1::StoreRecovery& recovery = *closed.mutable_recovery();
  FindOrAdd(recovery, recovery.next_id());
  recovery.set_next_id(NewId(random));
  closed.set_number(closed.number() + 1);
  return closed;
}

Duration LeaseLengthIn(const v1::StoreIncarnation& closed) {
  if (Injected(ProtocolFault::kRecoverAtOnce)) return Duration::zero();
  const v1::StoreRecovery& recovery = closed.recovery();
  // Without voters, a longer lease_length_us is from an older node, which cannot tell the two apart.
  const bool has_voters = std::ranges::any_of(
      recovery.stores(), [](const v1::LostStore& store) { return store.voters_size() > 0; });
  const bool is_known = has_voters && recovery.stored_lease_length_us() != 0;
  return LeaseLengthFrom(is_known ? recovery.stored_lease_length_us() : recovery.lease_length_us());
}

Duration PeerLeaseLengthIn(const v1::StoreIncarnation& closed) {
  const bool may_last = std::ranges::any_of(closed.recovery().stores(), MayHavePeerLeases) &&
                        !Injected(ProtocolFault::kRecoverDespitePeers);
  return may_last ? LeaseLengthFrom(closed.recovery().lease_length_us()) : Duration::zero();
}

}  // namespace quern::cluster::internal
