// The failures of one actor: it collects them until they are handled, and decides what follows.
// ActorCell carries out the decision. Owner only: the actor's turn. end_cause() is thread-safe once
// the mailbox is closed.

#ifndef QUERN_RUNTIME_SRC_ACTOR_FAILURES_H_
#define QUERN_RUNTIME_SRC_ACTOR_FAILURES_H_

#include <exception>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "actor/restart_budget.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/status.h"
#include "quern/runtime/supervision.h"
#include "timer/cell_timer.h"

namespace quern::internal {

class ActorNode;
struct Turn;

class Failures {
 public:
  // The decision about a failure.
  struct Verdict {
    Directive directive;
    bool by_rule = true;        // false: the supervisor has rules, but none matches
    bool for_siblings = false;  // the supervisor's strategy applies
    bool gives_up = false;      // it stops, because it cannot restart
    Duration pause{};           // before a restart
    std::string because = {};   // the reason for a stop
  };

  // Notes what the current handler or hook has thrown, or the error that it has returned.
  void Note(const Turn& turn, Status returned, std::exception_ptr thrown);
  void Note(Failure failure) { noted_ = std::move(failure); }
  // Returns the error that was noted last, once.
  Status TakeReturned() { return std::exchange(noted_.status, absl::OkStatus()); }
  // Returns everything that was noted, as a failure with the description `why`.
  Failure Take(const Status& why);
  // Returns the trace id of the message on which the last noted failure happened, once; or "".
  std::string TakeTrace() { return std::exchange(trace_id_, {}); }

  // Keeps the first failure that must wait until no other handler runs.
  void Defer(const Status& why) { deferred_.Update(why); }
  Status TakeDeferred() { return std::exchange(deferred_, absl::OkStatus()); }

  // Asks the supervisor what follows. An actor without an object cannot resume, so it restarts.
  Verdict Judge(const Failure& failure, const RestartLimits& limits, Time now, bool has_object);

  // The pause before the new object is created begins when the children have stopped.
  // BeginPause() returns false if there is none. Its end is signalled with kPauseOverSignal.
  void SetPause(Duration pause) { pause_ = pause; }
  bool BeginPause(Turn& turn);
  // Returns true if the pause had begun.
  bool EndPause() { return std::exchange(pause_timer_, nullptr) != nullptr; }

  RestartBudget& budget() { return budget_; }

  // Returns the place of KeptOverRestart().
  std::shared_ptr<void>& kept() { return kept_; }
  // Empties that place, and does what RestartBudget::Started() does.
  bool Started() {
    kept_.reset();
    return budget_.Started();
  }

  // The failure that has ended the actor, for callers; empty if it ended otherwise.
  const std::string& end_cause() const { return end_cause_; }
  void SetEndCause(std::string cause) { end_cause_ = std::move(cause); }

 private:
  RestartBudget budget_;
  Failure noted_;
  std::string trace_id_;
  Status deferred_;
  Duration pause_{};
  CellTimerPtr pause_timer_;
  std::shared_ptr<void> kept_;  // a shared_ptr, because that erases the type
  std::string end_cause_;
};

// Logs a failure and what follows. A stop always gets a line; the others go to the FailureLog of the tree.
void LogVerdict(const ActorNode& actor, const Status& why, const Failures::Verdict& verdict,
                Time now, std::string_view trace_id = {});

// Publishes the events of a verdict that the supervisor's rules have not asked for.
void PublishVerdict(const ActorNode& actor, const Status& why, const Failures::Verdict& verdict,
                    Time now);

// Logs a failure that no supervisor gets, because a stop came first. Ignores OK, and CANCELLED, which
// the stop itself causes.
void LogFailureBeforeStop(const ActorNode& actor, const Status& why, std::string_view trace_id);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_ACTOR_FAILURES_H_
