// A HandOver takes a node out of its cluster during a stop: it finishes the accepted work, moves the
// grains, stops the actors and leaves. Each step happens once, whichever thread asks for it first.
//
// Thread-safe. All methods block the thread.

#ifndef QUERN_NODE_SRC_STOP_HAND_OVER_H_
#define QUERN_NODE_SRC_STOP_HAND_OVER_H_

#include <atomic>
#include <optional>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "membership/membership_keeper.h"
#include "quern/runtime/system.h"
#include "stop/accepted_work.h"
#include "stop/stop_phases.h"

namespace quern::internal {

class HandOver {
 public:
  struct Options {
    Duration lease;
    Duration stop_timeout;
    Duration handler_timeout;  // ClusterNodeOptions::stop_handler_timeout
    bool serves_others;        // other nodes need the control plane in this process to leave
    bool needs_others;         // the control plane runs in the processes of members
  };

  // The three must outlive this object.
  HandOver(System& system, MembershipKeeper& membership, StopPhases& phases, Options options);

  // Runs the phases kFlush and kLeave, and then enters `next`. Returns early if grains do not end, so that
  // the stop of the System can cancel their handlers; the leave continues. Later calls only enter `next`.
  // With kActors, which only the last hook of kBeforeStop may pass, the actors stop before the leave ends.
  void Run(StopPhase next);

  // Returns the result of the leave, and waits for it. Without an earlier Run(), it leaves in the phase
  // kLeave, and then enters `next`.
  // Does nothing in the hooks that Run() runs.
  Status Finish(StopPhase next);

  // Acts as AcceptedWork::Report().
  Status Report(Status stopped);

 private:
  bool MustLeave() const;
  void BeginLeave() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Waits for the leave, and cancels handlers that hold it up.
  void AwaitGrains() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Waits for the leave, until it awaits the actors or no grain has ended for `patience`.
  void AwaitLeave(Duration patience) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  System& system_;
  MembershipKeeper& membership_;
  StopPhases& phases_;
  const Options options_;
  std::atomic<bool> stops_actors_{false};
  absl::Mutex mutex_;
  AcceptedWork work_ ABSL_GUARDED_BY(mutex_);
  std::optional<Time> leave_ends_ ABSL_GUARDED_BY(mutex_);  // set when the leave begins
  std::optional<Status> left_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_STOP_HAND_OVER_H_
