// The host's role: runs activations. It starts them when their owner orders it, reports them to new
// owners, and announces their end. It remembers the epochs of ended activations, so that a late
// order cannot start one of them again.

#ifndef QUERN_CLUSTER_SRC_DIRECTORY_ACTIVATION_HOST_H_
#define QUERN_CLUSTER_SRC_DIRECTORY_ACTIVATION_HOST_H_

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <unordered_map>
#include <vector>

#include "directory/directory_core.h"
#include "directory/forwarders.h"
#include "directory/past_activations.h"

namespace quern::cluster::internal {

class ActivationHost {
 public:
  ActivationHost(DirectoryCore& core, const Forwarders& forwarders)
      : core_(core), forwarders_(forwarders) {
    ended_.Reset(core.options.ended_epochs_max);
  }

  // `before` is the map of the view before; nullptr when a view was skipped. core_.view is the new
  // one. From here on orders of older views are refused.
  void OnView(const PartitionMap* before);

  void OnActivate(const remoting::NodeIdentity& from, const v1::ActivateRequest& request,
                  const ReplyTo<v1::ActivateReply>& reply);
  void OnQuery(const remoting::NodeIdentity& from, const v1::ActivationQuery& query,
               const ReplyTo<v1::Redirect>& reply);
  void OnReportWanted(const remoting::NodeIdentity& from, const v1::ReportWanted& wanted);
  void OnSurplus(const remoting::NodeIdentity& from, const v1::ReportReply& surplus);
  void OnDeactivated(const GrainId& id, const Epoch& epoch);

  // Posts `wanted` once, when a caller looks for the successor of an activation whose end is not reported.
  void WhenWanted(const GrainId& id, const Epoch& epoch, std::function<void()> wanted);
  // Calls `starts` before the grain's next activation on this member, unless that takes long.
  void BeforeNextStart(const GrainId& id, std::function<void(const Epoch&)> starts);

  // Take over an activation of LocalActivations, and its result if it was not active yet.
  void Adopt(const GrainId& id, const Epoch& epoch, bool is_active);
  void OnAdoptedStarted(const GrainId& id, const Epoch& epoch,
                        const StatusOr<ActivationInfo>& info);

  // These include LocalActivations.
  std::vector<ActivationInfo> hosted() const;
  bool Hosts(const GrainId& id) const {
    return hosted_.contains(id) || !core_.local->EpochOf(id).IsZero();
  }
  Epoch EpochOf(const GrainId& id) const;  // zero if it is not hosted here
  size_t size() const { return hosted_.size() + core_.local->hosted(); }

 private:
  using Callback = std::function<void()>;

  struct Hosted {
    Epoch epoch;
    ActivationState state = ActivationState::kActivating;
    uint64_t ordered_in = 0;         // view version
    std::vector<Callback> settling;  // run once it is active or gone
    std::vector<Callback> ending;    // run once it is gone
    Callback wanted;
    LocalActivations::Claim claim;
  };

  // An order that awaits its result: the activation with that epoch, or why there is none.
  struct Order {
    Epoch epoch;
    ReplyTo<v1::ActivateReply> reply;
  };

  struct OpenReport {};  // lives until each part of a report is answered or has failed

  void Start(const GrainId& id, Order order, LocalActivations::Claim claim);
  void OnStarted(const GrainId& id, const Order& order, const StatusOr<ActivationInfo>& info);
  void OnNotStarted(const GrainId& id, const Order& order, const Status& why);
  void End(const GrainId& id);
  void Answer(const GrainId& id, const Order& order) const;
  // `asked` is the epoch of the activation that the owner means.
  void ReplyToQuery(const GrainId& id, const Epoch& asked,
                    const ReplyTo<v1::Redirect>& reply) const;
  v1::Activation Describe(const GrainId& id, const Hosted& hosted) const;

  void Report(const Member& owner, const std::set<uint32_t>& partitions);
  void SendReport(const Member& owner, v1::ReportRequest report,
                  std::shared_ptr<const OpenReport> open);
  // Begins to unregister the ended activations for which there is room.
  void UnregisterNext();
  void Unregister(const GrainId& id);

  DirectoryCore& core_;
  const Forwarders& forwarders_;
  std::unordered_map<GrainId, Hosted, GrainIdHash> hosted_;
  std::map<GrainId, std::shared_ptr<std::function<void(const Epoch&)>>> before_start_;
  EndedEpochs& ended_ = core_.local->ended();
  FailedActivations failed_;
  // The large reports of this view, by their owner.
  std::map<remoting::ProcessId, std::weak_ptr<const OpenReport>> unanswered_;

  struct Unregistering {
    Epoch epoch;
    int64_t retries = 0;
    uint64_t attempt = 0;
  };
  std::unordered_map<GrainId, Unregistering, GrainIdHash> unregistering_;
  std::deque<std::pair<GrainId, Epoch>> to_unregister_;  // beyond kUnregistersMax
  quern::internal::MassEndWatch mass_end_;
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_DIRECTORY_ACTIVATION_HOST_H_
