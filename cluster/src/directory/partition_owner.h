// The owner's role: manages the partitions that the view assigns to this member. It knows the
// activation of each grain there, places grains that have none, and assigns epochs.
//
// The life of an entry:
//
//   unplaced --Place--> ordered --host answers--> active --"not there"--> asking --gone--> unplaced
//
// An active entry answers its waiters at once. Each order is given only once. If its outcome is
// unknown, the host is asked; a host that has not seen the order refuses it from then on. Nothing
// happens while the partition still lacks reports or this member is fenced, and no grain is placed
// while it is frozen.

#ifndef QUERN_CLUSTER_SRC_DIRECTORY_PARTITION_OWNER_H_
#define QUERN_CLUSTER_SRC_DIRECTORY_PARTITION_OWNER_H_

#include <deque>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "directory/directory_core.h"
#include "directory/forwarders.h"
#include "directory/host_selector.h"
#include "directory/owned_partitions.h"
#include "directory/start_barrier.h"

namespace quern::cluster::internal {

class PartitionOwner {
 public:
  PartitionOwner(DirectoryCore& core, const Forwarders& forwarders)
      : core_(core), forwarders_(forwarders), partitions_(core), hosts_(core) {}

  // Follows a new view, which is already in core_.view. `continuous`: it directly follows the last
  // one.
  void OnView(bool continuous);
  // Takes the next step for all entries, also after this member was fenced.
  void AdvanceAll();
  void Reset();

  void OnLocate(const remoting::NodeIdentity& from, const v1::LocateRequest& request,
                const GrainDirectory::Reply& reply);
  void OnReport(const remoting::NodeIdentity& from, const v1::ReportRequest& report,
                const GrainDirectory::Reply& reply);
  void OnUnregister(const remoting::NodeIdentity& from, const v1::UnregisterRequest& request,
                    const GrainDirectory::Reply& reply);

  void OnInspect(const remoting::NodeIdentity& from, const v1::InspectRequest& request,
                 const GrainDirectory::Reply& reply);
  void OnMoveAnnounced(const remoting::NodeIdentity& from, const v1::MoveAnnounced& move,
                       const GrainDirectory::Reply& reply);

  const StartBarrier& barrier() const { return barrier_; }
  std::vector<DirectoryEntry> entries() const;
  void FillStats(DirectoryStats* stats) const;

 private:
  enum class Phase : uint8_t { kUnplaced, kOrdered, kActive, kAsking };

  struct Waiter {
    Time expires;
    remoting::ProcessId asker{};
    bool reads_failure = false;
    GrainDirectory::Reply reply;
  };

  struct Entry {
    Phase phase = Phase::kUnplaced;
    bool confirmed = false;     // kActive: the host has said that it serves
    bool choosing = false;      // kUnplaced: the term or the program's strategy is being asked for
    bool placed_again = false;  // since its callers were last answered
    uint64_t term = 0;          // kUnplaced: of the grain's home, once it is known
    Epoch epoch;
    Epoch claimed_gone;           // kAsking: the epoch that a caller did not find there
    std::optional<Time> ordered;  // when the host was told to activate it; unset after use
    remoting::ProcessId host{};
    uint64_t ticket = 0;  // identifies the awaited call or pause; older answers are ignored
    int64_t retries = 0;
    std::set<remoting::ProcessId> refused_by;  // hosts that refused this placement
    Status refusal;                            // the reason given by the last of them
    std::vector<Waiter> waiters;
  };
  using Entries = std::unordered_map<GrainId, Entry, GrainIdHash>;

  // Takes the next step for an entry, according to its phase.
  void Advance(const GrainId& id);
  void Pause(const GrainId& id, Entry& entry);  // calls Advance() after a backoff
  void PlaceAgain(const GrainId& id, Entry& entry);
  void SetHost(Entry& entry, const remoting::ProcessId& host, const Epoch& epoch);
  void Free(Entry& entry);  // the grain has no activation any more

  void Place(const GrainId& id, Entry& entry);
  void AskForTerm(const GrainId& id, Entry& entry);
  void AskChooser(const GrainId& id, Entry& entry, const PlacementRule& rule);
  void PlaceOn(const GrainId& id, Entry& entry, const Member& host);
  void Order(const GrainId& id, Entry& entry);
  void OnOrdered(const GrainId& id, Entry& entry, const StatusOr<v1::ActivateReply>& reply);
  void OnRefused(const GrainId& id, Entry& entry, const Status& status);
  void OnFailed(const GrainId& id, Entry& entry, const v1::ActivationFailure& failure);
  void ForgetLater(const GrainId& id, Entry& entry);
  void Ask(const GrainId& id, Entry& entry);
  void OnAnswered(const GrainId& id, Entry& entry, const StatusOr<v1::Redirect>& reply);

  void Answer(const GrainId& id, Entry& entry);
  v1::LocateReply LocationOf(const GrainId& id, const Entry& entry) const;
  void FailWaiters(Entry& entry, const Status& status);
  std::vector<Waiter> TakeWaiters(Entry& entry);
  void Merge(const remoting::ProcessId& host, const v1::Activation& activation,
             v1::ReportReply* reply);
  void TellSurplus(const remoting::ProcessId& host, const GrainId& id);

  // Returns the entry of `id` if it still awaits `ticket`, else nullptr.
  Entry* Awaiting(const GrainId& id, uint64_t ticket);
  void ExpireWaiters();
  std::string WhyWaiting(const GrainId& id) const;

  DirectoryCore& core_;
  const Forwarders& forwarders_;
  OwnedPartitions partitions_;
  HostSelector hosts_;
  StartBarrier barrier_{core_};
  Entries entries_;
  size_t waiting_ = 0;
  std::deque<std::pair<Time, GrainId>> expiries_;  // of the waiters, in order; some are answered
  uint64_t counter_ = 0;                           // of the epochs that it assigns
  uint64_t last_ticket_ = 0;
  bool expiring_ = false;
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_DIRECTORY_PARTITION_OWNER_H_
