// A Clock is the source of time, passed as a parameter so that tests and simulations can control
// it. Safety rules use Now() alone, which never jumps, and also counts while the machine is
// suspended. WallNow() is for people and logs.
//
//   quern::Time deadline = quern::TimeAfter(clock.Now(), timeout);  // kNever for Duration::max()
//
// Thread-safe. Only implementations of Clock read the system's clocks. Nothing adds a duration to
// the present time with a bare `+`, which overflows (tools/lint refuses both).

#ifndef QUERN_RUNTIME_CLOCK_H_
#define QUERN_RUNTIME_CLOCK_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <ratio>
#include <type_traits>

namespace quern {

using Duration = std::chrono::nanoseconds;

// A parameter that takes a duration in any whole unit. One beyond the 292 years of a Duration, such as
// std::chrono::seconds::max(), becomes Duration::max(). The conversion of std::chrono would overflow.
class AnyDuration : public Duration {
 public:
  constexpr AnyDuration() : Duration(0) {}
  template <typename Rep, typename Period>
    requires std::is_convertible_v<std::chrono::duration<Rep, Period>, Duration>
  constexpr AnyDuration(std::chrono::duration<Rep, Period> given)  // NOLINT: as a Duration converts
      : Duration(Saturated(given.count(), std::ratio_divide<Period, period>::num)) {}

 private:
  template <typename Rep>
  static constexpr Duration Saturated(Rep ticks, rep nanos_per_tick) {
    rep nanos = 0;
    if (!__builtin_mul_overflow(ticks, nanos_per_tick, &nanos)) return Duration(nanos);
    return ticks > 0 ? max() : min();
  }
};

// Tag of the monotonic time line. It has no now(), so that nothing reads the time without a Clock.
struct MonotonicTag {
  using rep = Duration::rep;
  using period = Duration::period;
  using duration = Duration;
};
using Time = std::chrono::time_point<MonotonicTag, Duration>;
using WallTime = std::chrono::sys_time<Duration>;

inline constexpr Time kNever = Time::max();

// Returns `from` plus `duration`, or kNever when the sum lies beyond the end of time: so
// Duration::max() means "never" in every option. kNever plus any duration is kNever.
constexpr Time TimeAfter(Time from, Duration duration) {
  Duration::rep sum = 0;
  if (from == kNever) return kNever;
  if (!__builtin_add_overflow(from.time_since_epoch().count(), duration.count(), &sum)) {
    return Time(Duration(sum));
  }
  return duration > Duration::zero() ? kNever : Time::min();
}

// Returns `duration` times `factor`, or Duration::max() when the product is larger than that. For
// pauses that grow. Neither argument is negative.
constexpr Duration SaturatingMultiply(Duration duration, int64_t factor) {
  Duration::rep product = 0;
  const bool fits = !__builtin_mul_overflow(duration.count(), factor, &product);
  return fits ? Duration(product) : Duration::max();
}

class Clock {
 public:
  virtual ~Clock() = default;

  // Returns the monotonic time: CLOCK_BOOTTIME in production. Thread-safe. Never suspends.
  virtual Time Now() const = 0;

  virtual WallTime WallNow() const = 0;

  // Registers `moved`, which a clock that is moved by hand (in a test) calls after every move, on
  // the thread that moves it, so that sleepers check the time again. Returns an id that is not 0. A
  // clock that runs by itself returns 0 and never calls it. Thread-safe.
  virtual uint64_t AddListener(std::function<void()> moved) {
    (void)moved;
    return 0;
  }
  // Removes a listener, which does not run any more once this has returned. Thread-safe.
  virtual void RemoveListener(uint64_t id) { (void)id; }
};

// Returns the production clock, which lives for the whole program.
Clock& SystemClock();

}  // namespace quern

#endif  // QUERN_RUNTIME_CLOCK_H_
