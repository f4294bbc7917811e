// A PageStore reads and writes the pages of one shard. They are records beside the State of its grain,
// and are claimed under the same epoch, so a stale shard can write none of them. Owner only.

#ifndef QUERN_DURABLE_SRC_SCHEDULE_PAGE_STORE_H_
#define QUERN_DURABLE_SRC_SCHEDULE_PAGE_STORE_H_

#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "quern/runtime/internal/grain_access.h"
#include "schedule/records.h"

namespace quern::schedule {

StateSnapshot EncodePage(const Page& page);

// Reads a page. One that was never saved is empty.
//   DATA_LOSS            The bytes are malformed.
//   FAILED_PRECONDITION  A newer version has written them.
StatusOr<Page> DecodePage(const StateSnapshot& snapshot);

class PageStore {
 public:
  explicit PageStore(internal::OwnActivation shard) : shard_(shard) {}

  // Claims the pages below `count` that it has not claimed yet, and returns them. Suspends. Fails as
  // the store and DecodePage() do.
  StatusOr<std::vector<Page>> ClaimUpTo(uint32_t count);

  // Writes pages that it has claimed. Suspends.
  //   UNAVAILABLE        None was written.
  //   DEADLINE_EXCEEDED  Some may have been written.
  Status Write(const std::map<uint32_t, Page>& pages);

  // Returns true if an import has stored schedules in a page that was missing when it was claimed, or
  // in the first page of a shard that `is_empty`. All changes must have been written. Suspends.
  bool FindsImport(bool is_empty);

  // Returns the number of the last claimed page that the store does not have, plus one.
  uint32_t end_of_missing() const { return missing_.empty() ? 0 : *missing_.rbegin() + 1; }

 private:
  GrainId IdOf(size_t page) const;

  const internal::OwnActivation shard_;
  std::vector<StateClaim> claims_;  // by page
  std::set<uint32_t> missing_;      // claimed, and never saved
};

}  // namespace quern::schedule

#endif  // QUERN_DURABLE_SRC_SCHEDULE_PAGE_STORE_H_
