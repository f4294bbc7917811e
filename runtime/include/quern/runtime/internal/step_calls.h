// The parts of the runtime that the steps of workflows need. A step may run several times, and its calls of grains take
// effect once (docs/internals/durable-work.md). Users never include this header. Thread-safe.

#ifndef QUERN_RUNTIME_INTERNAL_STEP_CALLS_H_
#define QUERN_RUNTIME_INTERNAL_STEP_CALLS_H_

#include <atomic>
#include <chrono>
#include <optional>
#include <string_view>

#include <absl/functional/function_ref.h>

#include "quern/runtime/clock.h"
#include "quern/runtime/status.h"
#include "quern/runtime/system_service.h"

namespace quern::internal {

// A grain keeps its reply to a step at most this long. It usually forgets it once the step is recorded.
inline constexpr Duration kStepRepliesKept = std::chrono::hours(30 * 24);

struct StepAttempt {
  std::string_view key;  // the same for all attempts of the step
  bool deduplicates = true;
  // Set if an earlier attempt may have had an effect, at this time or later.
  std::optional<WallTime> tried_since = {};
  bool may_have_committed = false;  // that effect may be a transaction, which has no key
};

struct StepReport {
  bool may_have_acted = false;
  bool may_have_committed = false;
  bool has_sent_key = false;  // in a request to another service
  // True if the result is the error of an ask, and no handler, filter or OnActivate has returned it.
  bool is_own_error = false;
};

// Runs one attempt in the handler of an actor. A call that can be neither repeated nor answered from its stored
// reply fails with Reason::kFinal. `work` returns the status of the attempt. Suspends.
StepReport RunAsStep(System& system, const StepAttempt& attempt, absl::FunctionRef<Status()> work);

// Lets the grains that the step has called forget their replies. Call it once its result is stored.
void ForgetStep(System& system, std::string_view key, bool was_repeated);

// Notes that the calling code may have reached another service, with or without an idempotency key.
void NoteOutsideRequest(bool has_key);

// Returns true if the calling grain still has its lease.
bool CallerMayServe();

// Tells workflows that a graceful stop has finished the other work of their System. From then on no step
// begins, and the open ones count as accepted work.
struct StopOfSteps final : SystemService {
  explicit StopOfSteps(System& /*system*/) {}
  void Stop() override {}

  std::atomic<bool> has_steps{false};  // a workflow has run here
  std::atomic<bool> has_begun{false};
  std::atomic<bool> has_waited{false};  // the open steps have had their time
  // A workflow that has to move waits this long for its open steps.
  std::atomic<Duration> patience{std::chrono::seconds(5)};
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_STEP_CALLS_H_
