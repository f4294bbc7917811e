// A PageStore reads and writes the pages of one shard. They are records beside the State of its grain,
// and are claimed under the same epoch, so a stale shard can write none of them.
//
// On a store with rows, the first page has an index: a row with the summary of each page that need not be
// loaded. A summary is deleted before its page is written. So none is ever outdated, and the claim of the
// first page fences the pages that are not claimed. An import saves without rows, which deletes the index.
//
// Owner only.

#ifndef QUERN_DURABLE_SRC_SCHEDULE_PAGE_STORE_H_
#define QUERN_DURABLE_SRC_SCHEDULE_PAGE_STORE_H_

#include <cstdint>
#include <map>
#include <set>
#include <span>
#include <vector>

#include "quern/runtime/internal/grain_access.h"
#include "schedule/cold_pages.h"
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

  // Begins with `count` stored pages. Claims the first one, and returns its index. Suspends. This and the
  // next two fail as the store and DecodePage() do.
  StatusOr<PageSummaries> Open(uint32_t count);
  // Claims stored pages, and returns them. Suspends.
  StatusOr<std::vector<Page>> Claim(std::span<const uint32_t> numbers);
  // Claims further pages, until there are `count`. Suspends.
  Status GrowTo(uint32_t count);

  // Adds the summaries of stored pages to the index, unless it has them. Suspends. Fails as the store does.
  Status Index(const PageSummaries& summaries, int64_t latest_sent);
  bool has_index() const { return rows_ != nullptr && !missing_.contains(0); }
  const Page& first_page() const { return first_; }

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
  StatusOr<PageSummaries> ReadIndex();
  // Writes the first page as it is stored.
  Status WriteIndex(std::vector<internal::StoredRow> changes);

  const internal::OwnActivation shard_;
  std::vector<StateClaim> claims_;  // by page
  std::set<uint32_t> missing_;      // claimed, and never saved
  Page first_;
  bool keeps_rows_ = false;             // by the claim of the first page
  internal::RowStore* rows_ = nullptr;  // null without an index
  std::set<uint32_t> indexed_;
};

}  // namespace quern::schedule

#endif  // QUERN_DURABLE_SRC_SCHEDULE_PAGE_STORE_H_
