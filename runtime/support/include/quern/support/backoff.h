// Backoff yields the delays of exponential backoff: each is twice the one before, up to a maximum.
//
//   Backoff backoff(10ms, 1s);
//   executor.PostAfter(Jittered(backoff.Next(), random), retry);  // after a failure
//   backoff.Reset();                                              // after a success
//
// Owner only.

#ifndef QUERN_SUPPORT_BACKOFF_H_
#define QUERN_SUPPORT_BACKOFF_H_

#include <algorithm>
#include <cstdint>

#include "quern/runtime/clock.h"
#include "quern/runtime/random.h"

namespace quern::support {

class Backoff {
 public:
  constexpr Backoff(Duration first, Duration max) : first_(std::min(first, max)), max_(max) {}

  // Returns the next delay, beginning with `first`.
  constexpr Duration Next() { return At(taken_++); }

  constexpr void Reset() { taken_ = 0; }

  // Returns the delay after so many doublings, for a caller that counts its attempts itself.
  constexpr Duration At(int64_t doublings) const {
    const int64_t factor = int64_t{1} << std::clamp<int64_t>(doublings, 0, 62);
    return first_ > max_ / factor ? max_ : std::max(first_, Duration::zero()) * factor;
  }

 private:
  Duration first_;
  Duration max_;
  int64_t taken_ = 0;
};

// Returns `delay`, shortened by up to a quarter, so that clients that failed together do not retry
// together. It is never longer, so a stated maximum holds.
inline Duration Jittered(Duration delay, Random& random) {
  if (delay <= Duration::zero()) return delay;
  return delay - Duration(random.Below(delay.count() / 4 + 1));
}

}  // namespace quern::support

#endif  // QUERN_SUPPORT_BACKOFF_H_
