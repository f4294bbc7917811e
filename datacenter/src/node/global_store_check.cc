#include "quern/datacenter/internal/global_store_check.h"

#include <algorithm>
#include <chrono>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <absl/strings/match.h>

#include "base/global_plane_error.h"
#include "home/era.h"
#include "home/home_memory.h"
#include "home/lease_records.h"
#include "node/global_store_note.h"
#include "quern/cluster/internal/blocking_calls.h"
#include "quern/cluster/internal/running_members.h"
#include "quern/cluster/store_guard.h"
#include "registry/blocking_calls.h"

namespace quern::datacenter {
namespace {

constexpr Duration kStoreCheckCallTimeout = std::chrono::seconds(5);
constexpr Duration kStoreCheckPause = std::chrono::milliseconds(100);

// One attempt of the check.
class GlobalStoreCheck {
 public:
  explicit GlobalStoreCheck(const NodeOptions& options) : options_(options) {}

  Status Run() {
    if (Status read = ReadOwn(); !read.ok()) {
      return absl::UnavailableError("its control plane does not answer: " +
                                    std::string(read.message()));
    }
    if (Status read = ReadGlobal(); !read.ok()) {
      return BlameGlobalPlane(absl::UnavailableError("the global control plane does not answer: " +
                                                     std::string(read.message())));
    }
    const bool is_known = IsKnown();
    const std::string& accepted = options_.global_store.accepted_id;
    const bool is_accepted = (!is_known && accepted == OfferedId()) ||
                             (era_.closed() && accepted == RecoveryId(store_.id(), era_.number()));
    if (!is_known && !is_accepted) return BlameGlobalPlane(OtherStore());
    if (Status spelt = CheckLetterCase(); !spelt.ok()) return spelt;
    Status status = cluster::internal::CheckRunningMembers(node_, Peers(), options_.global);
    if (status.ok()) status = SettleSortOfStore();
    if (status.ok() && is_accepted) status = Accept();
    return status.ok() ? status : BlameGlobalPlane(status);
  }

 private:
  // The note is read first, so the store that it names has its identity by the later reads.
  Status ReadOwn() {
    const StatusOr<uint64_t> note =
        Read(*node_.records, cluster::Table::kControl, note_key_, timeout_, note_);
    if (!note.ok()) return note.status();
    note_revision_ = *note;
    return Read(*node_.records, cluster::Table::kControl,
                HomeMemoryKey(node_.cluster_id, node_.datacenter), timeout_, memory_)
        .status();
  }

  Status ReadGlobal() {
    const auto read = [this](const std::string& key, google::protobuf::MessageLite& message) {
      return Read(*options_.global, cluster::Table::kControl, key, timeout_, message).status();
    };
    Status status = read(cluster::StoreIncarnationKey(node_.cluster_id), store_);
    if (status.ok()) status = read(EraKey(node_.cluster_id), era_);
    if (status.ok())
      status =
          List(cluster::KeySpace(node_.cluster_id, store_.id()).Prefix("datacenter"), records_);
    if (status.ok() && !HasNote()) status = List(LeasePrefix(node_.cluster_id), leases_);
    return status;
  }

  template <typename Message>
  Status List(const std::string& prefix, std::vector<Message>& messages) const {
    const auto records = Await<StatusOr<std::vector<cluster::Record>>>([&](auto done) {
      options_.global->List(cluster::Table::kControl, prefix, timeout_, done);
    });
    if (!records.ok()) return records.status();
    for (const cluster::Record& record : *records) {
      if (Message message; message.ParseFromString(record.value))
        messages.push_back(std::move(message));
    }
    return absl::OkStatus();
  }

  bool HasNote() const { return note_.store_id() != 0 || note_.accepted(); }

  // Earlier formats have no note. Their memory has the ids of the datacenters' own control planes, which no
  // other store names in its leases.
  bool IsKnown() const {
    if (note_.store_id() != 0) return note_.store_id() == store_.id();
    if (note_.accepted()) return note_.place() == options_.global_store.place;
    std::set<uint64_t> remembered;
    for (const v1::HomeLease& lease : memory_.leases()) remembered.insert(lease.store_id());
    remembered.erase(0);
    return remembered.empty() || std::ranges::any_of(leases_, [&](const v1::HomeLease& lease) {
             return remembered.contains(lease.store_id());
           });
  }

  // An empty store has no id, and a refusal gives it none. So its place stands for it.
  std::string OfferedId() const {
    if (store_.id() != 0) return cluster::CensusIdText(store_.id());
    return cluster::CensusIdText(
        StableHash(GrainId(node_.cluster_id, options_.global_store.place), note_.store_id()));
  }

  Status OtherStore() const {
    return absl::FailedPreconditionError(
        std::string("the global control plane is ") + (store_.id() == 0 ? "empty, and " : "") +
        "not the one that this datacenter has used, so global grains could run twice. Correct the "
        "setting. If this store replaces that one, and no datacenter runs on the former, set "
        "QUERN_ACCEPT_GLOBAL_STORE=" +
        OfferedId() + " (docs/operate/changing-datacenters.md)");
  }

  // Such a node would found a datacenter whose grains are empty.
  Status CheckLetterCase() const {
    if (std::ranges::count(records_, node_.datacenter, &v1::Datacenter::id) > 0) return {};
    for (const v1::Datacenter& record : records_) {
      if (!absl::EqualsIgnoreCase(record.id(), node_.datacenter)) continue;
      return absl::FailedPreconditionError(
          "this name differs from that of the datacenter " + record.id() +
          " only in letter case. Set QUERN_DATACENTER=" + record.id() + ", or choose another name");
    }
    return absl::OkStatus();
  }

  // A copy names the gateways of its time, which a new datacenter has in no note.
  std::vector<std::string> Peers() const {
    std::set<std::string> peers(note_.gateways().begin(), note_.gateways().end());
    for (const v1::Datacenter& record : records_) {
      if (record.id() == node_.datacenter || record.state() == v1::Datacenter::STATE_INACTIVE)
        continue;
      for (const v1::Endpoint& gateway : record.gateways()) peers.insert(gateway.address());
    }
    return {peers.begin(), peers.end()};
  }

  // Once a datacenter has joined, the note of the database and the datacenter's record refuse another
  // setting. Before that, each of two first datacenters could miss the other's write.
  Status SettleSortOfStore() const {
    const std::string& mine = options_.global_store.states_in;
    const auto uses_global_store = [](const v1::Datacenter& record) {
      return record.store_region().empty();
    };
    if (mine.empty() || std::ranges::any_of(records_, uses_global_store)) return absl::OkStatus();
    const StatusOr<cluster::Record> first = quern::internal::ReadControl(
        *options_.global, cluster::EscapeKeyToken(node_.cluster_id) + ".first_store", timeout_);
    if (!first.ok() || first->value == mine) return first.status();
    const std::string id =
        cluster::CensusIdText(StableHash(GrainId(first->value, mine), first->revision));
    if (first->revision == 0 || options_.global_store.accepted_id == id)
      return quern::internal::WriteControl(*options_.global, {first->key, mine, first->revision},
                                           timeout_);
    return absl::FailedPreconditionError(
        "another node has begun to start with the global states in " + first->value +
        ", and this one would keep them in " + mine +
        ". Give all nodes the same QUERN_GLOBAL_STATE_STORE. If that node has ended, set "
        "QUERN_ACCEPT_GLOBAL_STORE=" +
        id);
  }

  Status Accept() {
    note_.set_store_id(store_.id());
    note_.set_place(options_.global_store.place);
    note_.set_accepted(true);
    return quern::internal::WriteControl(
        *node_.records, {note_key_, note_.SerializeAsString(), note_revision_}, timeout_);
  }

  const NodeOptions& options_;
  const cluster::NodeOptions& node_ = options_.cluster;
  const Duration timeout_ = std::min(kStoreCheckCallTimeout, node_.join_timeout);
  const std::string note_key_ = GlobalStoreNoteKey(node_.cluster_id, node_.datacenter);
  v1::GlobalStoreNote note_;
  uint64_t note_revision_ = 0;
  v1::HomeMemory memory_;
  cluster::v1::StoreIncarnation store_;
  v1::GlobalEra era_;
  std::vector<v1::Datacenter> records_;
  std::vector<v1::HomeLease> leases_;  // only without a note
};

}  // namespace

Status CheckGlobalStore(const NodeOptions& options) {
  const cluster::NodeOptions& node = options.cluster;
  // The start of the cluster's node refuses such options, and names them.
  if (node.records == nullptr || node.cluster_id.empty() || !node.lease.Validate().ok() ||
      !cluster::ValidateKey(GlobalStoreNoteKey(node.cluster_id, node.datacenter)).ok() ||
      node.join_timeout <= Duration::zero()) {
    return absl::OkStatus();
  }
  const Time deadline = TimeAfter(SystemClock().Now(), node.join_timeout);
  for (;; quern::internal::PauseThread(kStoreCheckPause)) {
    Status status = GlobalStoreCheck(options).Run();
    if (status.ok()) return status;
    if (!absl::IsFailedPrecondition(status) && SystemClock().Now() < deadline) continue;
    const Status failed(
        absl::IsFailedPrecondition(status) ? status.code() : absl::StatusCode::kUnavailable,
        "join " + node.datacenter + ": " + std::string(status.message()));
    return HasCause(status, quern::internal::ErrorCause::kOption) ? BlameGlobalPlane(failed)
                                                                  : failed;
  }
}

}  // namespace quern::datacenter
