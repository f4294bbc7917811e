#include "wait/event_count.h"

namespace quern::channel {

WaitEnd EventCount::Await(const WaitContext& context, Time deadline,
                          absl::FunctionRef<bool()> ready, bool cancellable) {
  while (!ready()) {
    Sleeper sleeper(context);
    {
      const SpinLockHolder holder(lock_);
      sleepers_.PushBack(sleeper);
      count_.fetch_add(1, std::memory_order_acq_rel);
    }
    if (ready()) {
      Leave(sleeper);
      break;
    }
    if (const WaitEnd end = sleeper.parker.Park(deadline, cancellable); end != WaitEnd::kWoken) {
      Leave(sleeper);
      return ready() ? WaitEnd::kWoken : end;
    }
  }
  return WaitEnd::kWoken;
}

void EventCount::Leave(Sleeper& sleeper) {
  {
    const SpinLockHolder holder(lock_);
    if (!sleeper.notified) {
      sleepers_.Remove(sleeper);
      count_.fetch_sub(1, std::memory_order_relaxed);
      return;
    }
  }
  sleeper.parker.AwaitUnpark();
}

void EventCount::NotifyAll() {
  // Both sides modify count_, so one comes second: either this call sees the sleeper, or the
  // sleeper's second look at its condition sees what was written before this call.
  if (count_.fetch_add(0, std::memory_order_acq_rel) == 0) return;
  IntrusiveList<Sleeper> notified;
  {
    const SpinLockHolder holder(lock_);
    while (Sleeper* sleeper = sleepers_.PopFront()) {
      sleeper->notified = true;
      notified.PushBack(*sleeper);
    }
    count_.fetch_sub(static_cast<uint32_t>(notified.size()), std::memory_order_relaxed);
  }
  while (Sleeper* sleeper = notified.PopFront()) sleeper->parker.Unpark();
}

}  // namespace quern::channel
