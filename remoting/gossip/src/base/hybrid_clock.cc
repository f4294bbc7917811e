#include "base/hybrid_clock.h"

#include <algorithm>

#include "quern/gossip/limits.h"

namespace quern::gossip {

uint64_t HybridClock::Physical() const {
  constexpr uint64_t kCounterMask = 1023;
  const int64_t wall = clock_.WallNow().time_since_epoch().count();
  return static_cast<uint64_t>(std::max<int64_t>(wall, 0)) & ~kCounterMask;
}

uint64_t HybridClock::Next() {
  last_ = std::max(last_ + 1, Physical());
  return last_;
}

bool HybridClock::Observe(uint64_t stamp) {
  if (stamp <= last_) return true;
  const uint64_t physical = Physical();
  if (stamp > physical + limits::kClockLeadMax.count()) return false;
  last_ = std::max(last_, std::min<uint64_t>(stamp, physical + kSkewMax.count()));
  return true;
}

}  // namespace quern::gossip
