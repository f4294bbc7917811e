#include "quern/schedule/schedule_tick.h"

namespace quern {

Status ScheduleTick::ApplyErased(Marks& marks, const std::function<Status()>& handle) const {
  if (due <= WallTime()) return absl::InvalidArgumentError("the tick has no due time");
  return marks.ApplyTick(*this, handle);
}

}  // namespace quern
