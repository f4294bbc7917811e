// Decides what the status of an attempt means for its step. Pure functions.

#ifndef QUERN_DURABLE_SRC_WORKFLOW_VERDICT_H_
#define QUERN_DURABLE_SRC_WORKFLOW_VERDICT_H_

#include <cstdint>

#include "quern/runtime/internal/step_calls.h"
#include "quern/runtime/status.h"

namespace quern::workflow {

enum class Verdict : uint8_t {
  kResult,  // the step has ended
  kRetry,
  kStall,  // only a repair, a release or an operator can change it
};

bool IsTransient(const Status& status);

// `may_have_run`: an earlier attempt may have had an effect. `failures` counts the earlier ones.
Verdict Judge(const Status& status, const internal::StepReport& report, bool may_have_run,
              uint32_t failures);

// Returns the error that an attempt with Verdict::kRetry leaves. It is the result if no further attempt is allowed.
Status ErrorOfRetried(const Status& status);

}  // namespace quern::workflow

#endif  // QUERN_DURABLE_SRC_WORKFLOW_VERDICT_H_
