// The records of a state store in memory. Thread-safe.

#ifndef QUERN_RUNTIME_SRC_STATE_MEMORY_RECORDS_H_
#define QUERN_RUNTIME_SRC_STATE_MEMORY_RECORDS_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/memory_state_catalog.h"
#include "state/memory_history.h"
#include "state/memory_json.h"
#include "state/memory_rows.h"

namespace quern::internal {

class MemoryRecords : public HistoryTables,
                      public HistoryArchive,
                      public KindTables,
                      public RowStore {
 public:
  StatusOr<ClaimedState> Claim(const GrainId& id, const Epoch& epoch, bool keeps_rows);
  // Writes `snapshot`. If it is null, leaves a tombstone that keeps the epoch, so that stale owners
  // are still rejected.
  StatusOr<StateClaim> Write(const StateClaim& claim, StateSnapshot* snapshot);
  StatusOr<std::vector<StateClaim>> WriteAll(std::vector<StateWrite> writes);
  // The latest retired records stay, because programs count them with MemoryStateStore::size().
  void Retire(const StateClaim& claim);
  uint64_t NextRun();

  StoredState Find(const GrainId& id) const;
  // Returns the sorted ids of all records of a kind, or of all kinds if it is empty.
  std::vector<GrainId> Ids(std::string_view kind) const;
  uint64_t refused() const;
  size_t size() const;

  // These call back before they return.
  void ReadEvents(const StateClaim& claim, EventRange range, Duration timeout,
                  std::function<void(StatusOr<std::vector<StoredEvent>>)> done) override;
  bool runs_sql() const override { return false; }
  void ReadFeed(ProjectionId id, size_t count_max, Duration timeout,
                std::function<void(StatusOr<FeedPage>)> done) override;
  void MoveOffset(OffsetChange change, Duration timeout,
                  std::function<void(StatusOr<bool>)> done) override;
  void FindStates(JsonQuery query, Duration timeout,
                  std::function<void(StatusOr<JsonRows>)> done) override;
  void ReadRows(const StateClaim& claim, RowRange range, Duration timeout,
                std::function<void(StatusOr<RowPage>)> done) override;
  void ReadWakeUps(WakeUpRange range, Duration timeout,
                   std::function<void(StatusOr<std::vector<WakeUp>>)> done) override;

  void ReadStates(std::string kind, std::string after, size_t count_max, Duration timeout,
                  std::function<void(StatusOr<std::vector<StoredRevision>>)> done) override;
  void ReplaceJson(std::string kind, std::vector<NewJson> rows, Duration timeout,
                   std::function<void(StatusOr<std::vector<std::string>>)> done) override;
  void BuildIndexes(IndexPlan plan, std::function<void(StatusOr<bool>)> done) override;
  void Select(SqlStatement statement, size_t rows_max, Duration timeout,
              std::function<void(StatusOr<SqlRows>)> done) override;
  // They are kept apart, so that size() counts only grains.
  DescriptionPlace descriptions() override;

  Status ExportAll(std::string_view kind, Duration timeout,
                   const StateCatalog::Visitor& visit) override;
  Status ImportParts(const std::vector<HistoryPart>& parts, Duration timeout) override;

 private:
  struct Record {
    Epoch epoch;
    uint64_t revision = 0;  // the last write; 0: never written
    bool exists = false;    // false with a revision: cleared, or claimed and never saved
    StateSnapshot snapshot;
  };

  StatusOr<Record*> Owned(const char* verb, const StateClaim& claim)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  StatusOr<StateClaim> WriteOwned(Record& record, const StateClaim& claim, StateSnapshot* snapshot)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Returns ALREADY_EXISTS if the writes would repeat a unique value. It changes nothing.
  Status CheckUnique(const std::vector<StateWrite>& writes) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Moves the JSON and the events out of a new value, which is null for a clear.
  Status WriteHistory(const GrainId& id, StateSnapshot* snapshot)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  StatusOr<JsonRows> Scan(const JsonQuery& query) const;
  StatusOr<RowPage> RowsOf(const StateClaim& claim, const RowRange& range) const;

  mutable absl::Mutex mutex_;
  MemoryHistory history_ ABSL_GUARDED_BY(mutex_);
  MemoryRows rows_ ABSL_GUARDED_BY(mutex_);
  std::map<std::string, MemoryJson> json_ ABSL_GUARDED_BY(mutex_);  // by kind
  std::unique_ptr<MemoryStateCatalog> descriptions_ ABSL_GUARDED_BY(mutex_);
  std::unordered_map<GrainId, Record, GrainIdHash> by_id_ ABSL_GUARDED_BY(mutex_);
  std::deque<StateClaim> retired_ ABSL_GUARDED_BY(mutex_);
  uint64_t last_revision_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t last_run_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t refused_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_STATE_MEMORY_RECORDS_H_
