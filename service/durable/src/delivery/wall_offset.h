// A WallOffset converts between the monotonic clock of a process and stored times, which are nanoseconds
// since 1970. A value type.

#ifndef QUERN_DURABLE_SRC_DELIVERY_WALL_OFFSET_H_
#define QUERN_DURABLE_SRC_DELIVERY_WALL_OFFSET_H_

#include <algorithm>
#include <cstdint>

#include "quern/runtime/clock.h"

namespace quern::delivery {

class WallOffset {
 public:
  WallOffset() = default;
  WallOffset(WallTime wall, Time steady)
      : offset_(wall.time_since_epoch() - steady.time_since_epoch()) {}
  explicit WallOffset(const Clock& clock) : WallOffset(clock.WallNow(), clock.Now()) {}

  int64_t ToStored(Time time) const { return (time.time_since_epoch() + offset_).count(); }
  // A record may hold any number, and the result may be in the future.
  Time FromStored(int64_t stored) const {
    return Time(Duration(std::clamp<int64_t>(stored, 0, int64_t{1} << 62)) - offset_);
  }

 private:
  Duration offset_{};
};

}  // namespace quern::delivery

#endif  // QUERN_DURABLE_SRC_DELIVERY_WALL_OFFSET_H_
