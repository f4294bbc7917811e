// The events, offsets and JSON in a state file (docs/internals/stores.md). Each operation is one step inside
// a transaction of the caller, which must roll back after an error. The tables are created at their first
// use, so a file without histories stays as it is.
//
// Not thread-safe. The database must outlive this object.

#ifndef QUERN_RUNTIME_PROVIDERS_SQLITE_SRC_HISTORY_ROWS_H_
#define QUERN_RUNTIME_PROVIDERS_SQLITE_SRC_HISTORY_ROWS_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/internal/history_archive.h"
#include "sqlite_database.h"

namespace quern::internal {

class HistoryRows {
 public:
  explicit HistoryRows(SqliteDatabase& database) : database_(database) {}

  // Returns true if the file has the tables.
  StatusOr<bool> Exist();
  Status Create();  // unless it has them
  // Call it after a rollback, which may have removed the tables.
  void OnRollback() { exist_.reset(); }

  // Writes what belongs to a state that has just been saved, or cleared.
  Status OnSaved(const GrainId& id, const StateSnapshot& snapshot);
  Status OnCleared(const GrainId& id);

  // As in HistoryTables and HistoryArchive.
  StatusOr<std::vector<StoredEvent>> ReadEvents(const GrainId& id, EventRange range);
  StatusOr<FeedPage> ReadFeed(const ProjectionId& id, size_t count_max);
  StatusOr<uint64_t> CountLostEvents(const std::string& kind);
  StatusOr<bool> MoveOffset(const OffsetChange& change);
  Status Import(const HistoryPart& part);
  Status ExportFeeds(std::string_view kind, const StateCatalog::Visitor& visit);
  Status ExportOffsetsAndEvents(std::string_view kind, const StateCatalog::Visitor& visit);

  // Leftovers are events that were too many for one call to delete, or to remove after the projections.
  bool has_leftovers() const { return leftover_kind_.has_value(); }
  Status FindLeftovers();  // only reads
  // Removes some of them. Call FindLeftovers() after the commit.
  Status PurgeLeftovers();

  Status Scan(const JsonQuery& query, JsonScan& scan);
  // Returns "" if the state has no JSON.
  StatusOr<std::string> JsonOf(const GrainId& id);

 private:
  using Row = const SqliteStatement&;

  Status Append(const GrainId& id, const std::vector<StoredEvent>& events);
  Status Insert(const std::string& kind, const std::string& key, uint64_t position,
                const StoredEvent& event, bool deleted);
  Status Delete(const GrainId& id, EventRange range);
  Status Trim(const GrainId& id, uint64_t last);
  Status ContinueTrim(const std::string& note);
  Status Purge(const std::string& kind, int64_t count_max);
  // Runs statements of the change. If it ends at a stop, it sets the position in `next`.
  Status RunSlice(const OffsetChange& change, std::optional<ProjectionOffset>& next);
  Status WriteOffset(const ProjectionId& id, const ProjectionOffset& offset);

  // Run a literal. The first calls `visit` for each row until it returns false, and does nothing without
  // the tables.
  template <typename... Values>
  Status Read(const char* sql, const std::function<bool(Row)>& visit, const Values&... values);
  template <typename... Values>
  Status Run(const char* sql, const Values&... values);

  SqliteDatabase& database_;
  std::optional<bool> exist_;
  std::optional<std::string> leftover_kind_;  // one of the kinds that may have some, or a note
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_PROVIDERS_SQLITE_SRC_HISTORY_ROWS_H_
