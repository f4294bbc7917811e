// The messages of workflows (quern/workflow.h). A workflow is a grain, so callers use a Ref, the HTTP port or
// `quern ask`. Each reply follows the save of what its message has changed. Value types.

#ifndef QUERN_WORKFLOW_API_H_
#define QUERN_WORKFLOW_API_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/clock.h"
#include "quern/runtime/protocol.h"

namespace quern {

// The input, the results of the steps and the unread signals of one workflow; the signals may take half of it.
inline constexpr size_t kWorkflowBytesMax = 512 << 10;
// A workflow stalls once its process has died so often without a recorded step between.
inline constexpr uint32_t kWorkflowRecoveriesMax = 10;
inline constexpr size_t kWorkflowStepsAtOnceMax = 64;
inline constexpr size_t kWorkflowFanOutMax = 1'000'000;  // the steps of one All()
// The results of all larger All() of one workflow, on a store with rows. On any other they count as above.
inline constexpr size_t kWorkflowFanOutBytesMax = 64 << 20;
// These bound the open steps of a node. The steps of one kind and name get at most half, and further ones queue.
inline constexpr size_t kWorkflowOpenStepsPerWorker = 3072;
inline constexpr size_t kWorkflowOpenStepsMax = 12'288;
// A workflow is reported as failing once a step has failed so often.
inline constexpr uint32_t kWorkflowFailuresReported = 5;
// A step stalls after so many failures if its provider answers 409 to a key that an earlier attempt has sent.
inline constexpr uint32_t kWorkflowConflictsMax = 12;

namespace metric_names {
inline constexpr std::string_view kWorkflowsStalled =
    "quern_workflows_stalled";  // from the first stall on
inline constexpr std::string_view kWorkflowsFailing = "quern_workflows_failing";  // by kind
}  // namespace metric_names

// Waits for the end of the workflow, and returns what Run() has returned. After a timeout or UNAVAILABLE, ask
// again; if Run() has returned such a transient code, that arrives as FAILED_PRECONDITION.
//   NOT_FOUND  The workflow has not been started, or has expired. This also applies to the next three messages.
struct AwaitResult {};

// Makes one wait of the workflow return CANCELLED: the retries of its present step, or else its present or
// next sleep or signal. Later steps run as usual, so they can compensate. The answer is OK once that has happened,
// so it waits for a step that runs or is not cancellable. The request stays stored after a timeout; ask again.
//   FAILED_PRECONDITION  The workflow has ended, and no wait of it was cancelled.
struct CancelWorkflow {};

// Runs a stalled workflow, or the next attempt of its failing steps, now.
//   FAILED_PRECONDITION  The workflow has neither, or is running at this moment.
struct RetryWorkflow {};

struct DescribeWorkflow {};

enum class WorkflowPhase : uint8_t {
  kRunning,
  kWaiting,
  kStalled,
  kSucceeded,
  kFailed,
  kCancelled
};

struct StepInfo {
  std::string name = {};
  std::string sort = {};  // "step", "transaction", "sleep", "signal", or "steps" for a large All()
  bool has_ended = false;
  uint32_t failures = 0;
  std::optional<WallTime> due = {};  // of its next attempt, or the end of its wait
  std::string error = {};            // its result, or that of its last attempt
  std::optional<WallTime> began = {};
  std::optional<WallTime> ended = {};
  std::string last_failure = {};  // of a step that has succeeded in a later attempt
  bool cancellable = true;
  // The sort "steps" has their number, those that have ended, and those of them that have failed.
  uint32_t count = 0;
  uint32_t count_ended = 0;
  uint32_t count_failed = 0;
};

struct WorkflowInfo {
  WorkflowPhase phase = WorkflowPhase::kRunning;
  uint32_t version = 0;
  WallTime started = {};
  std::string error = {};  // why it has stalled or failed
  std::vector<StepInfo> steps = {};
  uint32_t unread_signals = 0;  // also after its end
  std::optional<WallTime> ended = {};
  bool awaits_cancellation = false;  // CancelWorkflow is stored, but has reached no wait yet
  bool is_queued = false;            // its next step waits for a place on its node
};

template <typename Run, typename... Signals>
struct WorkflowApi;

// The Api of a workflow that makes a `Result` of an `Input`. An Input starts it, or joins it if it was started
// with the same values. A signal is kept until Flow::Await() takes it, even before the start.
//   ALREADY_EXISTS       The workflow was started with another input.
//   FAILED_PRECONDITION  The signal has come after its end.
//   RESOURCE_EXHAUSTED   The workflow has too many unread signals.
template <typename R, typename I, typename... Signals>
struct WorkflowApi<R(I), Signals...>
    : Protocol<void(I), R(AwaitResult), void(Signals)..., void(CancelWorkflow), void(RetryWorkflow),
               WorkflowInfo(DescribeWorkflow)> {
  using Input = I;
  using Result = R;
  using Messages = WorkflowApi;
};

}  // namespace quern

#endif  // QUERN_WORKFLOW_API_H_
