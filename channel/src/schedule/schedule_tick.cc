#include "quern/channel/schedule/schedule_tick.h"

#include "quern/runtime/grain_id.h"

namespace quern {

// A schedule is a stream whose messages are numbered by their due times. Stored marks depend on this
// hash.
Status ScheduleTick::ApplyErased(Marks& marks, const std::function<Status()>& handle) const {
  if (due <= WallTime()) return absl::InvalidArgumentError("the tick has no due time");
  const delivery::Parcel parcel{.stream = StableHash(GrainId("quern.schedule", name), 0),
                                .first = static_cast<uint64_t>(due.time_since_epoch().count()),
                                .messages = {std::string()}};
  Status handled;
  const Confirmation confirmation =
      marks.ApplyEncoded(parcel, [&](std::string_view) { return handled = handle(); });
  if (confirmation.refusal_code == 0 || !handled.ok()) return handled;
  return absl::UnavailableError("the receiver still handles an earlier tick of this schedule");
}

}  // namespace quern
