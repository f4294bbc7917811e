// The event of a tell whose handler in a grain has failed because it was cancelled or could not save. No
// sender learns of that, so the stop of a node counts them. Users never include this header.

#ifndef QUERN_RUNTIME_INTERNAL_INTERRUPTED_TELL_H_
#define QUERN_RUNTIME_INTERNAL_INTERRUPTED_TELL_H_

namespace quern::internal {

struct InterruptedTell {};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_INTERRUPTED_TELL_H_
