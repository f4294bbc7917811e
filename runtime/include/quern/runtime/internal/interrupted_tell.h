// The event of a tell whose handler has failed because it was cancelled or could not save. No sender
// learns of that, so a graceful stop counts them. Users never include this header.

#ifndef QUERN_RUNTIME_INTERNAL_INTERRUPTED_TELL_H_
#define QUERN_RUNTIME_INTERNAL_INTERRUPTED_TELL_H_

namespace quern::internal {

struct InterruptedTell {};

// The event of a tell that a stop has dropped from a stash, or from a named actor or its descendants.
struct AbandonedTell {};

// The event of a tell for an actor that has arrived from another node after the stop of the actors began.
struct LateTell {};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_INTERRUPTED_TELL_H_
