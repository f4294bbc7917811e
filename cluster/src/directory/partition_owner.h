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

#include <functional>
#include <utility>
#include <vector>

#include "directory/directory_core.h"
#include "directory/forwarders.h"
#include "directory/host_selector.h"
#include "directory/owned_partitions.h"
#include "directory/owner_entries.h"
#include "directory/start_barrier.h"
#include "directory/waiting_locates.h"

namespace quern::cluster::internal {

class PartitionOwner {
 public:
  // `on_reported` is called when a report has completed a partition or has opened the barrier.
  PartitionOwner(DirectoryCore& core, Forwarders& forwarders, std::function<void()> on_reported)
      : core_(core),
        forwarders_(forwarders),
        on_reported_(std::move(on_reported)),
        partitions_(core),
        hosts_(core) {}

  // Follows a new view, which is already in core_.view. `continuous`: it directly follows the last
  // one.
  void OnView(bool continuous);
  // Takes the next step for all entries, also after this member was fenced.
  void AdvanceAll();
  void Reset();

  void OnLocate(const remoting::NodeIdentity& from, const v1::LocateRequest& request,
                const ReplyTo<v1::LocateReply>& reply);
  void OnReport(const remoting::NodeIdentity& from, const v1::ReportRequest& report,
                const ReplyTo<v1::ReportReply>& reply);
  void OnUnregister(const remoting::NodeIdentity& from, const v1::UnregisterRequest& request,
                    const ReplyTo<v1::UnregisterReply>& reply);

  void OnInspect(const remoting::NodeIdentity& from, const v1::InspectRequest& request,
                 const ReplyTo<v1::LocateReply>& reply);
  void OnMoveAnnounced(const remoting::NodeIdentity& from, const v1::MoveAnnounced& move);

  // Takes over a record of LocalActivations, as if its host had reported it.
  void Adopt(const GrainId& id, const LocalActivations::Record& record);

  const OwnedPartitions& partitions() const { return partitions_; }
  const StartBarrier& barrier() const { return barrier_; }
  std::vector<DirectoryEntry> entries() const { return entries_.placed(); }
  void FillStats(DirectoryStats* stats) const;

 private:
  using Entry = OwnerEntry;
  using Phase = OwnerEntry::Phase;

  // Takes the next step for an entry, according to its phase.
  void Advance(const GrainId& id);
  void Pause(const GrainId& id, Entry& entry);  // calls Advance() after a backoff
  void PlaceAgain(const GrainId& id, Entry& entry);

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
  void Merge(const remoting::ProcessId& host, const v1::Activation& activation,
             v1::ReportReply* reply);
  void TellSurplus(const remoting::ProcessId& host, const GrainId& id);

  DirectoryCore& core_;
  Forwarders& forwarders_;
  const std::function<void()> on_reported_;
  OwnedPartitions partitions_;
  HostSelector hosts_;
  StartBarrier barrier_{core_};
  OwnerEntries entries_{*core_.local, hosts_};
  WaitingLocates waiting_{core_, partitions_, entries_};
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_DIRECTORY_PARTITION_OWNER_H_
