// A ScheduleTick is the message of a schedule (quern/schedules.h). Its receiver lists
// void(quern::ScheduleTick) in its Api. The handler confirms the tick by returning OK. After an error,
// a timeout or a crash, the tick is sent again. A value type.

#ifndef QUERN_SCHEDULE_SCHEDULE_TICK_H_
#define QUERN_SCHEDULE_SCHEDULE_TICK_H_

#include <concepts>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "quern/delivery/marks.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/protocol.h"
#include "quern/runtime/status.h"

namespace quern {

namespace schedule {

struct TickId {
  uint64_t stream = 0;  // a hash of the name
  uint64_t due = 0;
};

// Ticks of one receiver that are never sent again, so that it can retire their marks.
struct Settlement {
  std::vector<TickId> ticks = {};
  bool all_others = false;  // the receiver has no other schedule
};

}  // namespace schedule

// This struct is the format on the wire: add fields only at its end.
struct ScheduleTick {
  std::string name = {};  // of the schedule
  WallTime due = {};      // identifies the tick: it is the same in each repetition
  std::string data = {};  // ScheduleOptions::data
  // Earlier than `due` if this tick also stands for ticks that were missed.
  WallTime first_due = {};
  std::optional<schedule::Settlement> settled = {};  // for ApplyOnce()
  std::optional<bool> was_parked = {};               // later ticks may have arrived before it
  std::optional<bool> was_set_late = {};             // likewise: it was set after a later tick

  // Calls `handle()` unless `marks` have a tick with this name and this or a later due time. A later
  // one does not count for a tick that was parked or set late, nor if it is more than a minute ahead of
  // the receiver's clock, because a wrong clock has sent it.
  // `handle` returns void or a Status. After an error the tick is not marked, so `handle` must not
  // have changed anything then. If the marks are saved with the effects, these happen exactly once.
  // Each name counts as one producer of the marks.
  template <std::invocable Handler>
  Status ApplyOnce(Marks& marks, Handler&& handle) const {
    return ApplyErased(marks, [&handle]() -> Status {
      if constexpr (std::is_void_v<std::invoke_result_t<Handler&>>) {
        handle();
        return absl::OkStatus();
      } else {
        return handle();
      }
    });
  }

 private:
  Status ApplyErased(Marks& marks, const std::function<Status()>& handle) const;
};

// The part of an Api that a schedule needs. With it, a program reaches a receiver of any kind:
// system.Grain<quern::ScheduledApi>(id.key, id.kind).
struct ScheduledApi : Protocol<void(ScheduleTick)> {
  static constexpr std::string_view kKind = "quern.scheduled";
};

}  // namespace quern

#endif  // QUERN_SCHEDULE_SCHEDULE_TICK_H_
