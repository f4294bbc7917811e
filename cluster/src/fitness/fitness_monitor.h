// A FitnessMonitor connects the Fitness of a node to its timers, its databases and the other members. It
// drains the node while that says so. Executor only.
//
// The node measures its own pauses, because probes by others cannot tell a pause from a bad link.
// Only an impaired node asks the others; a field in the leases or the view would load the control
// plane during a common outage.

#ifndef QUERN_CLUSTER_SRC_NODE_FITNESS_MONITOR_H_
#define QUERN_CLUSTER_SRC_NODE_FITNESS_MONITOR_H_

#include <cstddef>
#include <optional>
#include <set>

#include "member/node_context.h"
#include "quern/cluster/grain_directory.h"
#include "quern/cluster/internal/fitness_report.h"
#include "quern/cluster/internal/store_guards.h"
#include "quern/support/lifetime.h"

namespace quern::cluster {

class FitnessMonitor {
 public:
  // All references, also those of Start(), must outlive it.
  FitnessMonitor(NodeContext& node, System& system);

  bool joins_drained() const { return fitness_.drained_for() != 0; }
  void Start(Membership& membership, const GrainDirectory& directory);

  void SetLacksGlobalPlane(bool lacks) { lacks_global_plane_ = lacks; }
  // Leaves the state of the node alone while an operator has drained it.
  void SetDrainedOnRequest(bool drained) { drained_on_request_ = drained; }

  // Answers the request of a member. Returns false for any other message.
  bool OnMessage(const remoting::NodeIdentity& from, const remoting::SystemBody& body,
                 const remoting::NetworkHandler::ReplySystem& reply);

 private:
  // Returns null while the node joins or leaves, and after that.
  const Member* ServingSelf() const;
  void Tick();
  void Measure();
  void Ask(const Member& member);
  void Decide();
  void AnnounceMoves();
  void LogChange(internal::Impairments drained_for) const;

  NodeContext& node_;
  const internal::StoreGuards& stores_;
  internal::FitnessReport& report_;
  Membership* membership_ = nullptr;
  const GrainDirectory* directory_ = nullptr;
  internal::Fitness fitness_ = report_.Get();
  Time measured_at_ = node_.options.clock->Now();
  Time tick_at_ = measured_at_;
  std::optional<size_t> announced_hosted_;  // the number of grains here at the last notice
  std::set<remoting::ProcessId> notified_;  // have got that notice, or it is on its way
  bool lacks_global_plane_ = false;
  bool drained_on_request_ = false;
  bool has_drained_ = false;  // at some time; a write that seemed to fail may still be applied
  bool has_served_ = false;
  bool is_writing_ = false;
  support::Lifetime lifetime_;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_FITNESS_MONITOR_H_
