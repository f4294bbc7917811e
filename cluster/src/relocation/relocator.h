// The Relocator follows the grains of a node that move. It activates eager ones elsewhere as soon as
// they have ended here, keeps their list in the control plane, and reports each move. It also keeps
// the names of named actors: they are in that list, and are activated again however they have ended.
// The grains of a home that leaves this datacenter stay in the list, for its next holder.
//
// Executor only. The directory must not call it after it was destroyed.

#ifndef QUERN_CLUSTER_SRC_NODE_RELOCATOR_H_
#define QUERN_CLUSTER_SRC_NODE_RELOCATOR_H_

#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <unordered_map>
#include <unordered_set>

#include "member/cluster_report.h"
#include "member/node_context.h"
#include "quern/cluster/grain_directory.h"
#include "quern/cluster/node_extension.h"
#include "quern/runtime/event_stream.h"
#include "relocation/catalog_restorer.h"
#include "relocation/eager_heir.h"
#include "relocation/eager_lists.h"

namespace quern::cluster {

class Relocator final : public HomeObserver {
 public:
  Relocator(NodeContext& context, System& system, GrainDirectory& directory, ControlPlane& records,
            uint64_t store_id);

  ~Relocator() { StopNamedActors(); }

  // Follows a new view, which is already in the context and the directory.
  void OnView(const View* before);

  // Stops the named actors when the lease ends, so that they are gone before they start elsewhere.
  void OnServingUntil(Time until);

  // Holds back moves while the node serves on a peer lease, and reports that lease.
  void OnPeerLease(Time latest_end);

  // HomeObserver
  void OnHomeArrived(const std::string& home, uint64_t term, ControlPlane& global) override;
  void OnRegionalHomeArrived(const std::string& home, uint64_t term) override;
  void OnHomeServingUntil(uint64_t term, Time until) override;
  void OnHomeMoving(uint64_t term) override { lists_.SetMoving(term); }
  void OnHomeGone(uint64_t term) override;

  void OnHosted(const GrainId& id);
  void OnMoving(const GrainId& id);
  void OnDeactivated(const GrainId& id, const Epoch& epoch);

  // Returns false if the term is that of a home whose lease has ended here.
  bool HasLeaseOf(uint64_t term) const {
    return term == 0 ||
           context_.options.clock->Now() < lists_.ServingUntil(term).value_or(Time::min());
  }

  // Returns the number of eager grains that are on their way to another node.
  size_t HandOversWithAHost() const;

  // Returns true if the lists of eager grains are written. Begins those writes.
  bool FlushLists() { return lists_.Flush(); }

  // Calls `done` when no grain is left here that could move.
  //   DEADLINE_EXCEEDED    Some are left at the deadline.
  //   FAILED_PRECONDITION  This node is not drained any more.
  void AwaitDrained(Time deadline, std::function<void(Status)> done);

 private:
  class Keeper;

  // Stops those of one home, or all.
  void StopNamedActors(std::optional<uint64_t> term = std::nullopt);
  void KeepName(const GrainId& id, const Epoch& epoch, const std::function<void(bool)>& done);
  void ReleaseName(const GrainId& id);
  bool KeepsName(const GrainId& id, const Epoch& epoch) const;
  // Activates a name again whose activation has ended here, and tries until that has succeeded.
  void Revive(const GrainId& id, const Epoch& epoch, MoveCause cause);

  bool IsEager(const GrainId& id) const;
  void KeepGrain(const GrainId& id, const Epoch& epoch, const std::function<void(bool)>& done);
  void WatchFailures();
  // Activates an eager grain again that has failed here, or whose move has failed, after a pause.
  // The pause doubles with each of the `failures` that are not known to be transient.
  void Restart(const GrainId& id, const Epoch& epoch, int64_t failures = 0);
  // Unlists an eager grain that is active elsewhere, or tries again.
  void OnLocated(const GrainId& id, const Epoch& ended, const StatusOr<Location>& location,
                 int64_t failures = 0);

  const Member* self() const { return context_.view->Find(context_.process_id); }
  // Finds or activates a grain, in whichever datacenter it belongs to. `done` never runs within the
  // call.
  void Locate(const GrainId& id, const Epoch& stale, GrainDirectory::LocateDone done);
  void Activate(const GrainId& id, std::function<void(const Status&)> done);
  void HandOver(const GrainId& id, const Epoch& epoch, MoveCause cause);
  void Report(const GrainId& id, MoveCause cause, const Status& result);

  NodeContext& context_;
  System& system_;
  GrainDirectory& directory_;
  ClusterReport& report_;
  const uint64_t store_id_;
  const EagerRecords records_;
  EagerLists lists_;
  EagerHeir heir_{records_, context_.process_id, lists_};
  CatalogRestorer catalog_;
  std::unordered_map<GrainId, MoveCause, GrainIdHash> moving_;  // have been told to end
  std::map<std::string, size_t> handing_over_;                  // by kind
  std::unordered_map<GrainId, Epoch, GrainIdHash> names_;       // with the epoch that has kept each
  std::unordered_set<GrainId, GrainIdHash> failed_;             // have just ended with an error
  std::optional<EventSubscription> failures_;                   // from the first eager grain on
  Time serving_until_ = kNever;
  Time warned_at_ = Time::min();
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_RELOCATOR_H_
