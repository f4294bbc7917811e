#include "coordination/monitor.h"

#include <optional>

#include "quern/runtime/internal/await_call.h"
#include "quern/runtime/system.h"

namespace quern::cluster {

void Monitor::Update(absl::FunctionRef<void()> change) {
  std::map<uint64_t, std::function<void()>> woken;
  {
    const absl::MutexLock lock(&mutex_);
    change();
    woken.swap(sleepers_);
  }
  for (const auto& [id, wake] : woken) wake();
}

Awaited Monitor::Await(const Patience& patience, absl::FunctionRef<bool()> ready) {
  bool cancelled = false;
  while (!Read(ready)) {
    if (cancelled || patience.stop.stop_requested()) return Awaited::kCancelled;
    if (patience.system.clock().Now() >= patience.deadline) return Awaited::kTimedOut;
    uint64_t id = 0;
    std::optional<std::stop_callback<std::function<void()>>> on_stop;
    const auto arm = [&](const std::function<void()>& wake) {
      on_stop.emplace(patience.stop, wake);
      const absl::MutexLock lock(&mutex_);
      if (ready()) return wake();
      id = ++last_sleeper_;
      sleepers_.emplace(id, wake);
    };
    cancelled = !quern::internal::AwaitCallIn(patience.system, patience.deadline, arm);
    const absl::MutexLock lock(&mutex_);
    sleepers_.erase(id);
  }
  return Awaited::kReady;
}

}  // namespace quern::cluster
