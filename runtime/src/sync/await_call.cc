#include "quern/runtime/internal/await_call.h"

#include "scheduler/callback_wait.h"
#include "scheduler/worker.h"

namespace quern::internal {

bool OnFiber() { return Worker::Current() != nullptr; }

bool AwaitCall(Duration timeout, const std::function<void(std::function<void()>)>& arm) {
  CallbackWait<bool> wait;
  arm([callback = wait.callback()] { callback(true); });
  const Time deadline = TimeAfter(Worker::Current()->ReadClock(), timeout);
  return wait.Wait(deadline, /*cancellable=*/true) != Waiter::Outcome::kCancelled;
}

}  // namespace quern::internal
