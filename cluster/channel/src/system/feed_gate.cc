#include "system/feed_gate.h"

#include <algorithm>
#include <utility>

#include "quern/runtime/internal/system_access.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/shutdown.h"
#include "quern/runtime/system.h"

namespace quern::channel {

void FeedGate::CloseWithTheSystem() {
  if (const absl::MutexLock lock(&mutex_); std::exchange(hooked_, true)) return;
  const Status added =
      system_.shutdown().On(ShutdownPhase::kBeforeStop, "finish the feeds", [this] {
        Close();
        return absl::OkStatus();
      });
  const absl::MutexLock lock(&mutex_);
  closed_ = closed_ || absl::IsUnavailable(added);  // the stop has begun
}

bool FeedGate::Enter() {
  const absl::MutexLock lock(&mutex_);
  if (!closed_) ++inside_;
  return !closed_;
}

void FeedGate::Leave(absl::FunctionRef<void()> acknowledge) {
  {
    const absl::MutexLock lock(&mutex_);
    if (!given_up_) acknowledge();
    --inside_;
  }
  left_.NotifyAll();
}

bool FeedGate::closed() const {
  const absl::MutexLock lock(&mutex_);
  return closed_;
}

void FeedGate::Close() {
  if (const absl::MutexLock lock(&mutex_); std::exchange(closed_, true)) return;
  const WaitContext context{.clock = &system_.clock()};
  const Time now = context.Now();
  const Duration stop_has_left = std::max(internal::StopDeadlineOf(system_), now) - now;
  size_t inside = 0;
  left_.Await(context, TimeAfter(now, std::min(timeout_.load(), stop_has_left / 2)), [&] {
    const absl::MutexLock lock(&mutex_);
    inside = inside_;
    return inside == 0;
  });
  {
    const absl::MutexLock lock(&mutex_);
    given_up_ = true;
  }
  if (inside == 0) return;
  system_.logger().Log(
      LogLevel::kWarn, "the stop cancels handlers of channel values, which will be delivered again",
      {{"values", inside},
       {"advice", "For longer jobs, raise stop_handler_timeout and stop_timeout."}});
}

}  // namespace quern::channel
