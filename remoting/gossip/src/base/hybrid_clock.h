// A hybrid logical clock (Kulkarni et al., "Logical Physical Clocks", 2014). A stamp is nanoseconds
// since 1970, rounded down to 1024; the low bits count events, and overflow into the time. Stamps
// rise even if the wall clock stands still or steps back.
//
// Executor only.

#ifndef QUERN_GOSSIP_SRC_BASE_HYBRID_CLOCK_H_
#define QUERN_GOSSIP_SRC_BASE_HYBRID_CLOCK_H_

#include <chrono>
#include <cstdint>

#include "quern/runtime/clock.h"

namespace quern::gossip {

class HybridClock {
 public:
  // The difference between two clocks that are both in order.
  static constexpr Duration kSkewMax = std::chrono::minutes(10);

  explicit HybridClock(const Clock& clock) : clock_(clock) {}

  // Returns a stamp above all that were returned or followed since the last Reset().
  uint64_t Next();

  // Merges a stamp of another member. Returns false and ignores it if it is more than
  // limits::kClockLeadMax ahead of the wall clock, so that one wrong clock does not spread. Follows
  // others up to kSkewMax ahead: at the limit, peers that are a little behind would refuse Next().
  bool Observe(uint64_t stamp);

  // Starts again at the wall clock, which has been corrected.
  void Reset() { last_ = 0; }

 private:
  uint64_t Physical() const;

  const Clock& clock_;
  uint64_t last_ = 0;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_BASE_HYBRID_CLOCK_H_
