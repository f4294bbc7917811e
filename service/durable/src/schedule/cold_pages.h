// ColdPages are the pages of a shard that are not in memory. Their summaries say which of them a request or
// a tick needs. Schedules are known only by a hash, so a look-up may name a page too many, but misses none.
// A state machine without I/O. Owner only.

#ifndef QUERN_DURABLE_SRC_SCHEDULE_COLD_PAGES_H_
#define QUERN_DURABLE_SRC_SCHEDULE_COLD_PAGES_H_

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include <absl/container/btree_set.h>

#include "schedule/records.h"

namespace quern::schedule {

using PageNumbers = std::vector<uint32_t>;
using PageSummaries = std::map<uint32_t, PageSummary>;

PageSummary SummaryOf(const Page& page);

class ColdPages {
 public:
  void Add(uint32_t page, PageSummary summary);
  void Remove(uint32_t page);

  // Return the pages that may have the schedule, or any schedule of the receiver. One may occur twice.
  PageNumbers With(const ScheduleId& id) const;
  PageNumbers WithReceiver(const GrainId& receiver, size_t count_max = SIZE_MAX) const;
  // Returns the pages with a tick by that time, the earliest first, and then those whose summaries were
  // made after it: the clock has been set back, so their due times may change.
  PageNumbers DueBy(WallTime time, size_t count_max) const;

  const PageSummaries& summaries() const { return summaries_; }
  bool contains(uint32_t page) const { return summaries_.contains(page); }
  size_t schedules() const { return places_.size(); }

 private:
  // Returns the pages of the places that differ from `place` only in so many low bits.
  PageNumbers Near(uint64_t place, int bits, size_t count_max) const;

  PageSummaries summaries_;
  absl::btree_multiset<uint64_t> places_;  // a fingerprint, and the page in the low bits
  std::set<std::pair<int64_t, uint32_t>> by_due_;
  std::set<std::pair<int64_t, uint32_t>, std::greater<>> by_made_;
};

}  // namespace quern::schedule

#endif  // QUERN_DURABLE_SRC_SCHEDULE_COLD_PAGES_H_
