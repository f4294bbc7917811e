// A ScheduleTable holds the schedules of one shard, as a state machine without I/O. It assigns them to
// pages, says which pages have to be written, and which tick to send when.
//
//   Status set = table.Set(id, definition, now.wall);
//   Write(table.TakeChanges());
//   table.OnStored(now.steady);
//   while (auto delivery = table.Next(now)) Ask(*delivery);
//   table.OnAnswer(number, answer, later);  // once for each delivery
//
// A schedule sends nothing while a change of its due time is not stored. Changes and listings see only
// the pages in memory, so the caller first loads those that cold() names. Owner only.

#ifndef QUERN_DURABLE_SRC_SCHEDULE_SCHEDULE_TABLE_H_
#define QUERN_DURABLE_SRC_SCHEDULE_SCHEDULE_TABLE_H_

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include <absl/container/flat_hash_map.h>

#include "delivery/wall_offset.h"
#include "schedule/checks.h"
#include "schedule/cold_pages.h"
#include "schedule/due_queue.h"
#include "schedule/records.h"
#include "schedule/recurrence.h"
#include "schedule/settled_ticks.h"
#include "schedule/slot.h"

namespace quern::schedule {

// A tick that has failed so often in a row is reported, even if its error may pass.
inline constexpr uint32_t kFailuresBeforeWarning = 5;

class ScheduleTable {
 public:
  struct Delivery {
    uint64_t number = 0;
    GrainId receiver;
    ScheduleTick tick;  // without a name for a wake-up entry
    Duration timeout{};
    Status park_for = {};  // unless it is OK, the tick is parked instead of sent
    uint32_t failures = 0;
  };

  struct Row {
    Entry entry;
    Status last_error;
  };

  // Adds the next stored page. A schedule that this node cannot calculate is kept, and sends nothing.
  //   DATA_LOSS  The page is malformed.
  Status Load(Page page, WallTime now) { return Load(page_count(), std::move(page), now); }
  // The same for a page with this number that is not in memory.
  Status Load(uint32_t number, Page page, WallTime now);

  // Returns the page if it may leave memory: it is stored, and has schedules, which only wait for a time
  // after `until`.
  std::optional<Page> IdlePage(uint32_t number, WallTime until) const;
  // Makes such a page cold, or one that was never loaded.
  void Unload(uint32_t number, PageSummary summary);
  // Returns a cold page that has to be loaded before so many schedules are added, if there is one.
  std::optional<uint32_t> PageToReuse(size_t count) const;
  // Returns true for the page that takes the next new schedule.
  bool IsBeingFilled(uint32_t number) const {
    return !pages_with_room_.empty() && *pages_with_room_.begin() == number;
  }
  const ColdPages& cold() const { return cold_; }
  uint32_t page_count() const { return static_cast<uint32_t>(pages_.size()); }

  // Have the contracts of the functions in quern/schedules.h. Set() of a wake-up entry ignores the
  // definition, and makes the answer to a wake-up that is under way void.
  Status Set(const ScheduleId& id, const Definition& definition, WallTime now,
             const std::optional<RunningTick>& by = std::nullopt,
             std::optional<uint64_t> call = std::nullopt);
  void Cancel(const ScheduleId& id);
  Status SetPaused(const ScheduleId& id, bool paused, WallTime now);
  // Lets a schedule that has just been set prevail over another one of its name in Adopt().
  void NoteSetTime(const ScheduleId& id, WallTime now);

  // Returns true if the receiver has a schedule other than its wake-up entry.
  bool Holds(const GrainId& receiver) const;
  // Returns the kinds of all receivers, also those of cold pages.
  std::vector<std::string> Kinds() const;
  // Return and replace the kinds that another place has reported; null if it never has.
  const std::vector<std::string>* KindsAt(const PlaceId& place) const;
  void SetKindsAt(const PlaceId& place, std::vector<std::string> kinds);

  // Returns as many schedules of the receiver as a page holds, with its wake-up entry.
  Page PageOf(const GrainId& receiver) const;
  std::optional<GrainId> ReceiverAfter(const GrainId& receiver) const;

  // Adds schedules of another table, with their due times and pauses. One that exists here stays, unless
  // the other is known to have replaced it. After an error none is added.
  //   INVALID_ARGUMENT    The page is malformed.
  //   RESOURCE_EXHAUSTED  They may not fit.
  Status Adopt(Page page, WallTime now);

  // Returns the schedules after `after` in order, without wake-up entries. With `same_receiver`, it
  // returns only those of its receiver.
  std::vector<Row> List(const ScheduleId& after, bool same_receiver, size_t limit) const;
  // Returns those of some pages, in no order.
  std::vector<Row> List(const PageNumbers& pages) const;

  // Returns the pages that have changed, by number. No other method may be called until OnStored().
  std::map<uint32_t, Page> TakeChanges();
  void OnStored(Time now);

  // Returns a tick to send now, if there is one.
  std::optional<Delivery> Next(Moment now);

  // Takes the answer to a delivery. False means that the grain needs further wake-ups. Returns how
  // often in a row the schedule has failed.
  uint32_t OnAnswer(uint64_t number, const StatusOr<bool>& answer, Time now);

  bool has_changes() const { return !changed_pages_.empty(); }
  Time NextEvent(Moment now) const { return queue_.NextEvent(now); }
  size_t size() const { return slots_.size() + cold_.schedules(); }
  // Return the number of loaded schedules that this node cannot calculate, and one of them.
  size_t stalled() const { return stalled_.size(); }
  std::optional<Row> FirstStalled() const;
  // Returns the number of schedules that have reached kFailuresBeforeWarning, and are not paused.
  size_t failing() const { return failing_.size(); }
  // Returns the number of the last page with a schedule or a note, plus one.
  uint32_t pages_in_use() const;

 private:
  using Slots = std::map<ScheduleId, Slot>;
  using Place = Slots::iterator;

  static Entry EntryOf(const Slots::value_type& slot) { return slot.second.ToEntry(slot.first); }

  void Restore(Place place, Entry entry, uint32_t page);
  void NoteLatestSent(const Page& page, WallTime now);
  void AddToPage(Place place, uint32_t page);
  uint32_t PageWithRoom();
  void Renumber(Place place);
  void ForgetNumber(uint64_t number);
  void Erase(Place place);
  // Calls Slot::Rewind() for new due times, and for all after the clock was set back.
  void Rewind(Moment now);
  // Moves on to the tick after the one that was sent, or ends the schedule.
  void Advance(Place place);
  // Takes the schedule out of the queue until its page is stored.
  void NoteChange(Place place);
  // Returns true if the receiver has no other schedule. Its wake-up entry does not count.
  bool IsOnlyOne(Place place) const;
  // Returns the due time of the latest tick, unless the clock has since been set far back.
  WallTime LatestSent(WallTime now) const;

  Slots slots_;
  absl::flat_hash_map<uint64_t, Place> by_number_;
  uint64_t last_number_ = 0;
  std::vector<std::vector<Place>> pages_;
  std::set<uint32_t> pages_with_room_;  // in memory
  ColdPages cold_;
  std::set<uint32_t> changed_pages_;
  std::set<uint64_t> unstored_;      // numbers that enter the queue in OnStored()
  std::set<uint64_t> stalled_;       // numbers of schedules without a rule
  std::set<uint64_t> failing_;       // numbers that failing() counts
  std::vector<uint64_t> unchecked_;  // numbers for the next Rewind()
  Duration highest_offset_{};        // of the wall clock, since Rewind() has looked at all
  WallTime latest_sent_;
  WallTime highest_sent_;      // likewise, even by a clock that was far ahead
  delivery::WallOffset wall_;  // at the last call of Next()
  DueQueue queue_;
  SettledTicks settled_;
  std::vector<PlaceNote> notes_;      // they are stored in the first page
  std::deque<uint64_t> ended_calls_;  // of the latest delays that have had their tick
};

}  // namespace quern::schedule

#endif  // QUERN_DURABLE_SRC_SCHEDULE_SCHEDULE_TABLE_H_
