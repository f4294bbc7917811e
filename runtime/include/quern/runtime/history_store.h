// A HistoryStore is the part of a StateStore that keeps the events of grains, and their states as JSON.
// StateStore::Save() writes both in the commit of the state; this interface reads them. The stores in
// memory, SQLite and PostgreSQL have one. Users reach it through history.h.
//
// Thread-safe. Nothing blocks or suspends; each callback is called once, on any thread.

#ifndef QUERN_RUNTIME_HISTORY_STORE_H_
#define QUERN_RUNTIME_HISTORY_STORE_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <vector>

#include "quern/runtime/placement.h"
#include "quern/runtime/state_store.h"

namespace quern {

namespace internal {
class HistoryTables;
}

// The numbers of events, with both bounds.
struct EventRange {
  uint64_t from = 1;
  uint64_t to = UINT64_MAX;
  size_t count_max = 1000;
};

class HistoryStore {
 public:
  virtual ~HistoryStore() = default;

  // Returns an error that names the setting to change if grains with this placement cannot keep events.
  virtual Status Admits(const GrainPlacement& /*placement*/) const { return {}; }

  // Reads events of the claimed grain in order. It may return fewer than `count_max` if they are large,
  // but none only if the range has none.
  //   UNAVAILABLE  The store does not answer.
  virtual void ReadEvents(const StateClaim& claim, EventRange range, Duration timeout,
                          std::function<void(StatusOr<std::vector<StoredEvent>>)> done) = 0;

  // Returns the databases in which the grains of this store keep events and JSON, always in one order.
  virtual std::vector<internal::HistoryTables*> Tables() = 0;
};

}  // namespace quern

#endif  // QUERN_RUNTIME_HISTORY_STORE_H_
