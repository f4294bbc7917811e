// A consumer of reliable delivery needs one set of marks. The workers of a stateless grain have one each, so
// a repeated batch could be applied by two of them. Thread-safe.

#ifndef QUERN_DURABLE_SRC_DELIVERY_CONSUMER_CHECK_H_
#define QUERN_DURABLE_SRC_DELIVERY_CONSUMER_CHECK_H_

#include "quern/runtime/grain.h"
#include "quern/runtime/internal/encoded_target.h"

namespace quern::delivery {

// Returns OK unless this system hosts the kind of `grain` with stateless workers.
inline Status CheckIsNotStateless(System& system, const GrainId& grain) {
  const GrainOptions* const options = internal::EncodedTarget::OptionsOfKind(system, grain.kind);
  if (options == nullptr || options->stateless_workers == 0) return absl::OkStatus();
  return absl::FailedPreconditionError(
      grain.ToString() +
      " has stateless workers, which could each apply a repeated batch: keep the marks in the "
      "State of an ordinary grain, or use a WorkPool");
}

}  // namespace quern::delivery

#endif  // QUERN_DURABLE_SRC_DELIVERY_CONSUMER_CHECK_H_
