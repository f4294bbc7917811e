// Decides how long an idle I/O thread polls before it sleeps. There are three rules:
//
// - A short spin is tried half as often after each one in vain, and always again after a wait that
//   it would nearly have covered.
// - Two ends of a conversation that both sleep answer each other so late that no short spin ever
//   succeeds. So after a series of moderate waits, spins are ten times as long, as in Linux's
//   haltpoll governor. The extra time may add up to kPatience per kPeriod, which bounds
//   the cost for traffic that does not get faster by it.
// - If yields cost whole time slices, other threads need the core, and the thread does not spin for
//   a while. It ignores single cases, because the host of a virtual machine causes them, too.
//
// The class has no I/O and no clock. Used by one owner.

#ifndef QUERN_REMOTING_SRC_ASIO_SPIN_POLICY_H_
#define QUERN_REMOTING_SRC_ASIO_SPIN_POLICY_H_

#include <sched.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>

#include "quern/runtime/clock.h"

namespace quern::remoting {

class SpinPolicy {
 public:
  static constexpr Duration kPeriod = std::chrono::milliseconds(50);
  static constexpr Duration kPatience = std::chrono::milliseconds(2);

  // One wait for work, from the beginning of its spin.
  struct Wait {
    Duration spun{};
    Duration total{};  // with the sleep
    bool slept = false;
    bool lost_core = false;
  };

  explicit SpinPolicy(Duration spin) : short_(std::clamp(spin, Duration::zero(), kSpinMax)) {}

  // Returns how long the wait that begins now may spin.
  Duration Next(Time now) {
    if (now < resting_until_) return Duration::zero();
    if (now >= period_ends_) {
      period_ends_ = now + kPeriod;
      patience_ = kPatience;
    }
    if (series_ >= kSeries && patience_ > Duration::zero()) return short_ * kLongFactor;
    return waits_++ % interval_ == 0 ? short_ : Duration::zero();
  }

  void OnEnded(const Wait& wait, Time now) {
    series_ = wait.total <= short_ * kLongFactor ? std::min(series_ + 1, kSeries) : series_ / 2;
    if (wait.spun > short_) patience_ -= wait.spun - short_;
    if (wait.total <= 2 * short_) {
      interval_ = 1;
    } else if (wait.spun > Duration::zero()) {
      interval_ = std::min(interval_ * 2, kIntervalMax);
    }
    if (wait.lost_core) {
      OnCoreLost(now);
    } else if (wait.spun > Duration::zero() && !wait.slept) {
      found_ = std::min(found_ + 1, kFoundPerLoss);
    }
  }

 private:
  static constexpr Duration kSpinMax = std::chrono::hours(1);
  static constexpr int kLongFactor = 10;
  static constexpr int kSeries = 16;
  static constexpr uint32_t kIntervalMax = 256;
  static constexpr int kFoundPerLoss = 128;  // so many saved wake-ups outweigh a time slice
  static constexpr Duration kRestMin = std::chrono::milliseconds(2);
  static constexpr Duration kRestMax = std::chrono::milliseconds(256);

  void OnCoreLost(Time now) {
    rest_ = found_ == kFoundPerLoss ? Duration::zero() : std::clamp(2 * rest_, kRestMin, kRestMax);
    resting_until_ = TimeAfter(now, rest_);
    found_ = 0;
  }

  const Duration short_;
  uint32_t interval_ = 1;  // each so many waits have a short spin
  uint32_t waits_ = 0;
  int series_ = 0;  // of waits that a long spin would cover
  Duration patience_{};
  Time period_ends_{};
  int found_ = kFoundPerLoss;  // successful spins since the core was last lost
  Duration rest_{};
  Time resting_until_{};
};

// Polls for work until `limit`, and yields in between, because the thread that brings it may need this
// core. The result has `slept` set if there is none.
template <typename HasWork>
SpinPolicy::Wait SpinUntil(HasWork has_work, Time begin, Duration limit) {
  // If a yield takes longer than this, another thread has used a whole time slice. A thread that
  // sleeps instead gets the core back as soon as it has work.
  constexpr Duration kYieldedSlice = std::chrono::microseconds(500);
  SpinPolicy::Wait wait{.slept = true};
  while (wait.slept && !wait.lost_core && wait.spun < limit) {
    ::sched_yield();
    const Duration before = std::exchange(wait.spun, SystemClock().Now() - begin);
    wait.lost_core = wait.spun - before > kYieldedSlice;
    wait.slept = !has_work();
  }
  return wait;
}

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_ASIO_SPIN_POLICY_H_
