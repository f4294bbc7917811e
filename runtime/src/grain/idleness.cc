#include "grain/idleness.h"

#include <algorithm>
#include <utility>

#include "quern/runtime/limits.h"
#include "scheduler/worker.h"
#include "timer/cell_timer.h"

namespace quern::internal {

// It keeps the activation, and with it `idleness`, alive. It has its own copy of the timeout,
// because it fires on the worker that armed it, while a turn on another worker may change the
// other.
class IdleTimer final : public CellTimer {
 public:
  IdleTimer(Worker& worker, Runnable& cell, uint32_t signal, const Idleness& idleness,
            Duration timeout)
      : CellTimer(worker, CellPtr<Runnable>::Share(&cell), signal),
        idleness_(idleness),
        timeout_(timeout) {
    ArmAt(TimeAfter(worker.now(), timeout));
  }

 private:
  ~IdleTimer() override = default;

  void Fire() override {
    const Time now = worker_.now();
    const Time idle_at = TimeAfter(idleness_.last_active(), timeout_);
    if (now < idle_at) {
      // The minimum applies to short timeouts, too: a grain that receives messages constantly must
      // not rearm the timer more often than this.
      const bool is_short = timeout_ < kActivityTouchEvery;
      return ArmAt(is_short ? std::max(idle_at, now + kActivityTouchEvery) : idle_at);
    }
    CellTimer::Fire();
    ArmAt(TimeAfter(now, timeout_));  // it may be inside one long handler and stay active
  }

  const Idleness& idleness_;
  const Duration timeout_;
};

void Idleness::Watch(Worker& worker, Runnable& cell, uint32_t signal) {
  StopWatching();
  SetLastActive(worker.now());
  if (timeout() != kNeverIdle) timer_ = new IdleTimer(worker, cell, signal, *this, timeout());
}

void Idleness::StopWatching() {
  if (timer_ != nullptr) std::exchange(timer_, nullptr)->Retire();
}

bool Idleness::IsIdle(Time now, Duration first_wait) {
  if (open_work_.TakeActivity(now)) {
    SetLastActive(now);
    return false;
  }
  return now - last_active() >= (has_had_message_ ? timeout() : std::max(timeout(), first_wait));
}

}  // namespace quern::internal
