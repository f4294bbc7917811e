// The rows and wake-ups in a state file whose format has them (quern/runtime/internal/row_store.h). The
// caller checks the fence, and rolls its transaction back after a write has failed.
//
// Not thread-safe. The database must outlive this object.

#ifndef QUERN_RUNTIME_PROVIDERS_SQLITE_SRC_GRAIN_ROWS_H_
#define QUERN_RUNTIME_PROVIDERS_SQLITE_SRC_GRAIN_ROWS_H_

#include <vector>

#include "quern/runtime/internal/row_archive.h"
#include "quern/runtime/internal/row_store.h"
#include "sqlite_database.h"

namespace quern::internal {

class GrainRows {
 public:
  explicit GrainRows(SqliteDatabase& database) : database_(database) {}

  Status Write(const GrainId& id, const RowWrite& write);
  Status Sweep(const GrainId& id, const RowSweep& sweep);

  // As in RowStore.
  StatusOr<RowPage> Read(const GrainId& id, const RowRange& range);
  StatusOr<std::vector<WakeUp>> ReadWakeUps(const WakeUpRange& range);

  // `id` must outlive the result.
  RowSource SourceOf(const GrainId& id);

 private:
  Status Change(const GrainId& id, const StoredRow& row);

  SqliteDatabase& database_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_PROVIDERS_SQLITE_SRC_GRAIN_ROWS_H_
