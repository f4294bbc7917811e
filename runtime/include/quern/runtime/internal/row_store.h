// A RowStore is the side of a StateStore that keeps the growing parts of records as rows, and the
// wake-ups of grains (docs/internals/stores.md). The stores in memory, SQLite and PostgreSQL have one.
//
// A grain uses it if its claim has ClaimedState::keeps_rows. StateStore::Save() then applies these fields
// in the commit of the record, and only if that passes the fence:
//
//   rows     The changes of the grain's rows. A save without this field deletes all of them.
//   wake_at  Replaces the grain's wake-up. A save without this field deletes it.
//
// Clear() deletes both, and Claim() changes neither. A store that keeps no rows yet refuses a save with one of
// these fields with FAILED_PRECONDITION.
//
// Users never include this header. Thread-safe. Nothing blocks or suspends; each callback is called once,
// on any thread. A store that does not answer gives UNAVAILABLE.

#ifndef QUERN_RUNTIME_INTERNAL_ROW_STORE_H_
#define QUERN_RUNTIME_INTERNAL_ROW_STORE_H_

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "quern/runtime/state_store.h"

namespace quern::internal {

struct RowRange {
  std::string part = {};
  std::string from = {};               // the lowest key
  std::optional<std::string> to = {};  // the highest key
  size_t count_max = 1000;
};

struct RowPage {
  std::vector<StoredRow> rows = {};  // at least one if `has_more`
  bool has_more = false;             // the page has ended at `count_max` rows or at a few MiB
};

struct WakeUp {
  WallTime due = {};
  GrainId id = {};

  auto operator<=>(const WakeUp&) const = default;
};

struct WakeUpRange {
  WallTime due_by = {};
  std::optional<WakeUp> after = {};  // the last one of the previous page
  size_t count_max = 1000;
};

class RowStore {
 public:
  virtual ~RowStore() = default;

  // Reads rows of the claimed grain in the order of their keys. No write of the owner may be under way.
  //   ABORTED  The record is not at the revision of the claim (reason stale_epoch).
  virtual void ReadRows(const StateClaim& claim, RowRange range, Duration timeout,
                        std::function<void(StatusOr<RowPage>)> done) = 0;

  // Reads wake-ups in their order, at a cost that does not depend on those that are due later. It returns
  // fewer than `count_max` only at the end.
  virtual void ReadWakeUps(WakeUpRange range, Duration timeout,
                           std::function<void(StatusOr<std::vector<WakeUp>>)> done) = 0;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_ROW_STORE_H_
