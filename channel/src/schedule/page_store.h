// A PageStore reads and writes the pages of one shard. They are records beside the State of its grain,
// and are claimed under the same epoch, so a stale shard can write none of them. Owner only.

#ifndef QUERN_CHANNEL_SRC_SCHEDULE_PAGE_STORE_H_
#define QUERN_CHANNEL_SRC_SCHEDULE_PAGE_STORE_H_

#include <cstdint>
#include <map>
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

 private:
  const internal::OwnActivation shard_;
  std::vector<StateClaim> claims_;  // by page
};

}  // namespace quern::schedule

#endif  // QUERN_CHANNEL_SRC_SCHEDULE_PAGE_STORE_H_
