// Limits how often an actor is started anew after failures, and computes the pause before each
// attempt. An actor that has never run has a budget of its own: a number of attempts, and a time.
// The values come from the Supervisor (supervision.h); the defaults are in limits.h.
// Used only by the turns of its actor.
//
//   StatusOr<Duration> pause = budget.Next(limits, now);
//   if (pause.ok()) ...                 // create the object after *pause
//   budget.Started();                   // it runs

#ifndef QUERN_RUNTIME_SRC_ACTOR_RESTART_BUDGET_H_
#define QUERN_RUNTIME_SRC_ACTOR_RESTART_BUDGET_H_

#include <cstdint>

#include "actor/supervisor_policy.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/limits.h"
#include "quern/runtime/status.h"

namespace quern::internal {

struct RestartLimits {
  const Supervisor& supervisor;
  int start_tries;
  Duration start_timeout;
  bool repeatable;  // false: the arguments of the constructor cannot be copied
};

// Returns the supervisor that replaces the default after KeepRunning() of a worker.
const Supervisor& WorkerSupervisor();

class RestartBudget {
 public:
  // Counts a failed start. Call it while the actor has never run.
  void CountFailedStart(const RestartLimits& limits, Time now);

  // Returns the pause before the next attempt, or the reason why there is none.
  //   FAILED_PRECONDITION  The actor cannot be created twice.
  //   RESOURCE_EXHAUSTED   The attempts, or the time for them, are used up.
  StatusOr<Duration> Next(const RestartLimits& limits, Time now);

  // Notes that the actor runs with a new object. Returns true if that was a restart, and false if
  // it has started for the first time.
  bool Started();

  // Counts a message that was handled without a failure.
  void NoteHandled() { handled_ += handled_ < kRareFailureAfter ? 1 : 0; }

  uint64_t restarts() const { return restarts_; }
  // Returns true if the actor has failed to start and has never run.
  bool starting() const { return failed_starts_ != 0; }
  // The end of the time for the first start. Valid while starting().
  Time start_deadline() const { return start_deadline_; }

 private:
  // Returns the next pause, which doubles with every failure.
  Duration Pause(const RestartBackoff& backoff, Time now);

  Time window_start_{};  // the window begins with the first restart in it
  int in_window_ = 0;
  int failed_starts_ = 0;  // in a row
  int handled_ = 0;        // since the last restart, up to kRareFailureAfter
  Time start_deadline_{};
  Time last_failure_{};
  Duration pause_{};
  uint64_t restarts_ = 0;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_ACTOR_RESTART_BUDGET_H_
