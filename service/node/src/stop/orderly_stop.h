// The OrderlyStop of a node puts its phases (docs/operate/stopping.md) into the hooks of the System:
//
//   kBeforeStop        first hook   unready, with the pause
//                      program's    hooks
//                      last hook    flush, leave, actors; it runs the hooks of kBeforeActorsStop
//   kBeforeActorsStop  first hook   otherwise: actors; it awaits a leave that grains have held up
//   kAfterActorsStop   first hook   close
//
// The hooks of the admin port precede these. A hook that Joined() adds to kBeforeStop ends the
// streams of a System that is stopped without a leave.
//
// A hook cannot be interrupted. If those of the program exceed their budget, another thread hands the
// grains over, and a third one can end the process.
//
// The constructor and Joined() belong to the start of the node. All other methods are thread-safe.

#ifndef QUERN_NODE_SRC_STOP_ORDERLY_STOP_H_
#define QUERN_NODE_SRC_STOP_ORDERLY_STOP_H_

#include <unistd.h>

#include <atomic>
#include <optional>

#include "membership/membership_keeper.h"
#include "process/alarm.h"
#include "process/exit_deadline.h"
#include "process/systemd_notifier.h"
#include "quern/cluster_node.h"
#include "stop/hand_over.h"
#include "stop/signal_stop.h"
#include "stop/stop_phases.h"
#include "wire/node_wire.h"

namespace quern::internal {

// Returns the part of stop_timeout that System::RunUntilSignal() may use.
Duration SystemStopTimeout(Duration stop_timeout);

class OrderlyStop {
 public:
  struct Parts {
    const ClusterNodeOptions& options;
    System& system;
    NodeWire& wire;
    SystemdNotifier& systemd;
    ExitDeadline& exit;
  };

  // Adds the hooks that precede those of the program. The parts must outlive this object.
  explicit OrderlyStop(Parts parts);

  // Stops the System without a limit of its own. After RunUntilSignal(), it sets `exit` to the rest of the
  // time, which then also limits the destruction of the parts. Blocks the thread.
  ~OrderlyStop();

  // Adds the hooks that leave the cluster. `membership` must outlive this object.
  Status Joined(MembershipKeeper& membership, bool serves_others);

  // Lets signals stop the node from now on, even outside RunUntilSignal(). The last step of the start.
  void Started() {
    signal_stop_.emplace([this] { return StopOnSignal(); });
  }

  // These are as in ClusterNode.
  Status RunUntilSignal();
  Status Stop();

 private:
  SignalStop::Outcome StopOnSignal();
  void Begin();
  void OnHooksOverdue();
  // Adds the last hook of kBeforeStop, behind those of the program. Effective once.
  void LeaveWithTheSystem();
  // Completes a stop of the System that has returned `stopped`.
  Status End(Status stopped);

  const pid_t process_ = getpid();
  const Parts parts_;
  StopPhases phases_;
  std::optional<HandOver> hand_over_;  // from Joined() on
  std::atomic<bool> leaves_{false};
  std::atomic<bool> waits_for_signal_{false};
  std::atomic<int> waits_ended_{0};  // calls of RunUntilSignal()
  std::atomic<bool> is_signalled_{false};
  std::atomic<Time> exit_at_{kNever};
  std::atomic<Duration> exit_rest_{Duration::max()};  // when RunUntilSignal() returned
  Alarm overdue_{"quern-hand-over"};
  std::optional<SignalStop> signal_stop_;
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_STOP_ORDERLY_STOP_H_
