// Lets a network layer refuse an ask before it looks for the grain, while the workers of this System are
// starved (docs/internals/runtime.md). Users never include this header. Thread-safe.

#ifndef QUERN_RUNTIME_INTERNAL_STARVATION_H_
#define QUERN_RUNTIME_INTERNAL_STARVATION_H_

#include "quern/runtime/status.h"

namespace quern {
struct GrainId;
class RemoteMessage;
}  // namespace quern

namespace quern::internal {

// Returns true for an ask with a deadline that belongs to the program, and has had no effects.
bool MayBeRefusedEarly(const RemoteMessage& message);

// Returns OK for a tell, and if the message's System does not host the kind.
//   UNAVAILABLE  The activation and the handler would wait too long for a worker.
Status CheckWorkersHaveTime(const GrainId& id, const RemoteMessage& message);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_STARVATION_H_
