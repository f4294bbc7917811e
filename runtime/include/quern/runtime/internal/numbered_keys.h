// Gives the calls of an actor's handler idempotency keys that are made from one key, for the functions of the
// HTTP port (docs/internals/wire.md). Users never include this header.

#ifndef QUERN_RUNTIME_INTERNAL_NUMBERED_KEYS_H_
#define QUERN_RUNTIME_INTERNAL_NUMBERED_KEYS_H_

#include <string_view>

#include <absl/functional/function_ref.h>

namespace quern {
class Context;
}

namespace quern::internal {

// Runs `work` on the turn of `context`. Its n-th call of one type to one grain gets the same key in each run
// with this `key`, unless the call has one. A grain that is known to keep no reply for it may only read.
void RunWithNumberedKeys(Context& context, std::string_view key, absl::FunctionRef<void()> work);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_NUMBERED_KEYS_H_
