// A Pager moves pages between the store and the table of a shard. On a store with rows it keeps only those
// in memory that are nearly due or in use; on other stores it loads all at the start.
//
// Owner only: the turn of the shard. All methods that return a Status suspend, and fail with:
//   UNAVAILABLE          The store has failed, or has another owner. No schedule has changed.
//   DATA_LOSS            A page is malformed.
//   FAILED_PRECONDITION  A newer version has written a page.

#ifndef QUERN_DURABLE_SRC_SCHEDULE_PAGER_H_
#define QUERN_DURABLE_SRC_SCHEDULE_PAGER_H_

#include <cstdint>
#include <map>
#include <span>

#include "schedule/forwarder.h"
#include "schedule/page_store.h"
#include "schedule/schedule_table.h"

namespace quern::schedule {

class Pager {
 public:
  // The arguments must outlive this object.
  Pager(const Clock& clock, PageStore& store, ScheduleTable& table)
      : clock_(clock), store_(store), table_(table) {}

  // Fills the empty table from `count` stored pages. `forwarder` is that of the shard, or null; the
  // schedules that concern it stay in memory. Fails as PageStore::Open() does.
  Status Open(uint32_t count, const Forwarder* forwarder);

  // Loads those of the pages that are cold, for at least `stay`.
  Status Load(PageNumbers pages, Duration stay = kSchedulePageStay);
  // Loads pages, if so many new schedules need their room.
  Status MakeRoom(size_t count);
  // Loads some of the pages that are nearly due, and those that may have to move to a home.
  Status LoadDue();

  // Lets a page that had to be loaded stay longer.
  void OnChanged(uint32_t page);
  // Unloads some idle pages, if it is time for that. After an error the activation has to end.
  Status UnloadIdle();

  // Returns true if LoadDue() or UnloadIdle() should be called again at once. Otherwise a call every
  // kImportCheckEvery is enough.
  bool has_work() const;

 private:
  WallTime LoadHorizon() const { return WallTimeAfter(clock_.WallNow(), kScheduleLoadAhead); }
  size_t pages_in_memory() const { return table_.page_count() - table_.cold().summaries().size(); }
  bool IsTimeToUnload() const;
  bool ConcernsHomes(const ScheduleId& id) const;
  Status Read(std::span<const uint32_t> pages, Duration stay);

  const Clock& clock_;
  PageStore& store_;
  ScheduleTable& table_;
  const Forwarder* forwarder_ = nullptr;
  std::map<uint32_t, Time> stays_;  // until when these pages are not unloaded
  Time unload_at_ = Time::min();
  size_t pages_kept_ = 0;  // by the last UnloadIdle()
  Time ask_homes_at_ = kNever;
  uint32_t unchecked_ = 0;  // pages below this may have been unloaded under another home rule
};

}  // namespace quern::schedule

#endif  // QUERN_DURABLE_SRC_SCHEDULE_PAGER_H_
