// A HandOver takes a node out of its cluster during a stop: it flushes channels and outboxes, moves the
// grains to other nodes and leaves. Each step happens once, whichever thread asks for it first.
//
// Thread-safe. All methods block the thread.

#ifndef QUERN_NODE_SRC_STOP_HAND_OVER_H_
#define QUERN_NODE_SRC_STOP_HAND_OVER_H_

#include <optional>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "membership/membership_keeper.h"
#include "quern/runtime/system.h"
#include "stop/stop_phases.h"

namespace quern::internal {

class HandOver {
 public:
  struct Options {
    Duration lease;
    Duration handler_timeout;  // ClusterNodeOptions::stop_handler_timeout
    bool serves_others;        // other nodes need the control plane in this process to leave
  };

  // The three must outlive this object.
  HandOver(System& system, MembershipKeeper& membership, StopPhases& phases, Options options);

  // Runs the phases kFlush and kLeave, and then enters `next`. Returns early if grains do not end, so that
  // the stop of the System can cancel their handlers; the leave continues. Later calls only enter `next`.
  void Run(StopPhase next);

  // Returns the result of the leave, and waits for it. Without an earlier Run(), it leaves in the phase
  // kLeave, and then enters `next`.
  Status Finish(StopPhase next);

 private:
  void Flush();
  void BeginLeave() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Waits for the leave, until no grain has ended for `patience`.
  void AwaitLeave(Duration patience) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  System& system_;
  MembershipKeeper& membership_;
  StopPhases& phases_;
  const Options options_;
  absl::Mutex mutex_;
  std::optional<Time> leave_ends_ ABSL_GUARDED_BY(mutex_);  // set when the leave begins
  std::optional<Status> left_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_STOP_HAND_OVER_H_
