// Describes the failures of an activation to its callers and in the log.

#ifndef QUERN_RUNTIME_SRC_GRAIN_FAILURE_TEXT_H_
#define QUERN_RUNTIME_SRC_GRAIN_FAILURE_TEXT_H_

#include <string>

#include "grain/activation.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/logger.h"

namespace quern::internal {

// Returns `why` with `what` in front of its message. Payloads are kept.
inline Status Tried(const std::string& what, const Status& why) {
  return why.ok() ? why : Reworded(why, what + ": " + std::string(why.message()));
}

// Logs that a handler has thrown, as LogVerdict() does for actors. The next message activates the
// grain again.
inline void LogFailure(const Activation& activation, const Status& why) {
  activation.services().logger().Log(LogLevel::kWarn, "grain failed and is deactivated",
                                     {{"grain", activation.grain_id()}, {"why", why.ToString()}});
}

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_FAILURE_TEXT_H_
