// Suspends a handler until a function is called. Other modules build waits on it that a stop of the
// actor cancels. Users never include this header. Thread-safe.

#ifndef QUERN_RUNTIME_INTERNAL_AWAIT_CALL_H_
#define QUERN_RUNTIME_INTERNAL_AWAIT_CALL_H_

#include <functional>

#include "quern/runtime/clock.h"

namespace quern {
class System;
}

namespace quern::internal {

// Returns true on a worker, and false on a plain thread.
bool OnFiber();

// Passes a function to `arm`, and waits until that is called or `timeout` has passed. Any thread may
// call it, also after the wait. Returns false if the wait was cancelled. Fibers only. Suspends.
bool AwaitCall(Duration timeout, const std::function<void(std::function<void()>)>& arm);

// The same for any caller, until a time of the System's clock. It blocks a plain thread.
bool AwaitCallIn(System& system, Time deadline,
                 const std::function<void(std::function<void()>)>& arm);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_AWAIT_CALL_H_
