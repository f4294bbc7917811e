// Reads the stored states page by page, so that a listing can stop behind any state and continue there later, even
// in another process. Users never include this header. Thread-safe. The functions block the thread.

#ifndef QUERN_CLUSTER_INTERNAL_STATE_PAGE_H_
#define QUERN_CLUSTER_INTERNAL_STATE_PAGE_H_

#include <cstddef>
#include <string>
#include <vector>

#include "quern/cluster/control_plane.h"
#include "quern/runtime/state_catalog.h"

namespace quern::cluster::internal {

struct StatePage {
  struct Entry {
    StoredState state;   // without its epoch; it may lack its rows
    std::string cursor;  // continues behind it
  };

  std::vector<Entry> entries = {};  // may be none, even before the last page
  std::string cursor = {};          // of the next page; empty after the last one
};

// Both functions take an empty cursor for the first page. They fail as the store does, or with:
//   INVALID_ARGUMENT  The cursor is not from a page.

// Returns states of one kind in the order of their keys. Quern's own stores seek the cursor, and return at most
// `count` states. Any other catalog passes all earlier states again, so its pages are larger.
StatusOr<StatePage> ReadStatePage(StateCatalog& catalog, const std::string& kind,
                                  const std::string& cursor, size_t count, Duration timeout);

// Returns states of all kinds in the order of ControlPlane::Scan(), without the damaged ones. If records change
// between two pages, a state may come twice, and one that has changed may be missed.
StatusOr<StatePage> ReadStatePage(ControlPlane& plane, const std::string& cluster,
                                  const std::string& cursor, Duration timeout);

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_INTERNAL_STATE_PAGE_H_
