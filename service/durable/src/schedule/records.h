// The stored records of schedules. The fields are numbered by their order, so new ones go to the end.

#ifndef QUERN_DURABLE_SRC_SCHEDULE_RECORDS_H_
#define QUERN_DURABLE_SRC_SCHEDULE_RECORDS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/grain_id.h"
#include "quern/schedule/when.h"
#include "quern/schedules.h"

namespace quern::schedule {

inline constexpr std::string_view kShardKind = "quern.schedules";      // the key is its number
inline constexpr std::string_view kPageKind = "quern.schedules.page";  // the key is "SHARD.PAGE"
inline constexpr uint32_t kPageVersion = 1;
inline constexpr uint32_t kPagesMax = kSchedulesPerShardMax / kSchedulesPerPage;

// Identifies a schedule. The wake-up entry of an outbox has an empty name.
struct ScheduleId {
  std::string kind = {};  // of the receiver
  std::string key = {};
  std::string name = {};

  GrainId receiver() const { return {kind, key}; }
  bool is_wake_up() const { return name.empty(); }
  auto operator<=>(const ScheduleId&) const = default;
};

// All that the caller of SetSchedule() chooses.
struct Definition {
  Timing timing = {};
  std::string data = {};
  MissedTicks missed = MissedTicks::kDeliverLatest;
  int64_t timeout = 0;                     // nanoseconds
  std::optional<int64_t> park_after = {};  // likewise; absent: never

  bool operator==(const Definition&) const = default;
};

// Ticks before Entry::next that are not confirmed. Older versions ignore them.
struct OwedTicks {
  int64_t first = 0;  // a due time
  int64_t until = 0;
  // With it, this is one tick, due at `until`, whose handler has replaced that definition. Without it, these
  // are the ticks that were due when a pause began.
  std::optional<Definition> replaced = {};
  bool was_set_late = false;
};

// Due times that a schedule has passed, from one confirmed tick to another.
struct TickRun {
  int64_t first = 0;
  int64_t last = 0;
};

struct Entry {
  ScheduleId id = {};
  Definition definition = {};
  int64_t next = 0;  // the oldest unconfirmed tick after `owed`, in nanoseconds since 1970
  bool paused = false;
  std::optional<int64_t> parks =
      {};  // the due time of a tick that may be parked, and must not be sent
  std::vector<OwedTicks> owed = {};           // the oldest first
  std::optional<bool> was_set_late = {};      // as in ScheduleTick
  std::optional<int64_t> refused_since = {};  // when the time until the parking of its tick began
  std::optional<int64_t> rewound_from = {};   // as in Slot
  std::optional<uint64_t> call = {};          // as in SetRequest
  std::vector<TickRun> passed = {};           // as in Slot
  std::optional<int64_t> set_at = {};         // likewise
};

// The times of a ScheduleTick that is being handled.
struct RunningTick {
  int64_t first_due = 0;
  int64_t due = 0;
};

// The ordinary shards of a datacenter, or those of the home that has its name.
struct PlaceId {
  std::string name = {};
  bool is_home = false;

  auto operator<=>(const PlaceId&) const = default;
};

// The kinds in the last report of another place (lookout.h).
struct PlaceNote {
  PlaceId place = {};
  std::vector<std::string> kinds = {};
};

struct Page {
  std::vector<Entry> entries = {};
  int64_t latest_sent = 0;            // the due time of the shard's latest tick
  std::vector<PlaceNote> notes = {};  // only in the first page
};

// All that a shard knows of a page that is not in memory. It is a row of the shard's first page.
struct PageSummary {
  int64_t due = 0;                          // of its earliest schedule that is not paused
  std::vector<uint64_t> fingerprints = {};  // one per schedule
  std::vector<ScheduleId> kinds = {};       // one receiver of each kind
  std::vector<Timing> zones = {};           // one timing of each time zone
  std::optional<int64_t> made = {};         // by the wall clock
};

// The State of a shard.
struct ShardRecord {
  uint32_t pages = 0;                      // they are numbered from 0
  std::optional<int64_t> clock_mark = {};  // of the first shard (clock_sweeps.h)
};

inline int64_t Nanoseconds(WallTime time) { return time.time_since_epoch().count(); }
inline WallTime WallTimeOf(int64_t nanoseconds) { return WallTime(Duration(nanoseconds)); }

}  // namespace quern::schedule

#endif  // QUERN_DURABLE_SRC_SCHEDULE_RECORDS_H_
