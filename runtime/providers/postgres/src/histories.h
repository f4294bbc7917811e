// The events, offsets and JSON of a PostgresStateStore. Replays, projections and queries each have a Lane, so
// that none waits for the others, and no save waits for them. Thread-safe.

#ifndef QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_HISTORIES_H_
#define QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_HISTORIES_H_

#include <atomic>
#include <cstddef>
#include <functional>
#include <string_view>
#include <vector>

#include "event_cleaner.h"
#include "lane.h"
#include "quern/runtime/internal/history_archive.h"
#include "quern/runtime/internal/kind_tables.h"
#include "replays.h"
#include "sender.h"

namespace quern::postgres {

// The most connections of each lane.
inline constexpr size_t kReplayConnectionsMax = 2;
inline constexpr size_t kProjectionConnectionsMax = 8;
inline constexpr size_t kQueryConnectionsMax = 4;

class Histories final : public internal::HistoryTables,
                        public internal::HistoryArchive,
                        public internal::KindTables {
 public:
  // Both must outlive this object.
  Histories(Database& database, StateCatalog& catalog) : database_(database), catalog_(catalog) {}

  Status Admits(const GrainPlacement& placement) const override;
  void ReadEvents(const StateClaim& claim, EventRange range, Duration timeout,
                  std::function<void(StatusOr<std::vector<StoredEvent>>)> done) override;

  std::vector<HistoryTables*> Tables() override;
  bool runs_sql() const override { return true; }
  void ReadFeed(internal::ProjectionId id, size_t count_max, Duration timeout,
                std::function<void(StatusOr<internal::FeedPage>)> done) override;
  void MoveOffset(internal::OffsetChange change, Duration timeout,
                  std::function<void(StatusOr<bool>)> done) override;
  void FindStates(internal::JsonQuery query, Duration timeout,
                  std::function<void(StatusOr<internal::JsonRows>)> done) override;

  internal::DescriptionPlace descriptions() override {
    return internal::DescriptionPlace::In(catalog_);
  }
  bool is_shared() const override { return true; }
  void ReadStates(
      std::string kind, std::string after, size_t count_max, Duration timeout,
      std::function<void(StatusOr<std::vector<internal::StoredRevision>>)> done) override;
  void ReplaceJson(std::string kind, std::vector<internal::NewJson> rows, Duration timeout,
                   std::function<void(StatusOr<std::vector<std::string>>)> done) override;
  void BuildIndexes(internal::IndexPlan plan, std::function<void(StatusOr<bool>)> done) override;
  void CountLostEvents(const std::string& kind, Duration timeout,
                       const std::function<void(StatusOr<uint64_t>)>& done) override;
  void Select(SqlStatement statement, size_t rows_max, Duration timeout,
              std::function<void(StatusOr<internal::SqlRows>)> done) override;

  Status KeepsHistory() const override { return database_.batches.facts().history.usable; }
  Status ExportAll(std::string_view kind, Duration timeout,
                   const StateCatalog::Visitor& visit) override;
  Status ImportParts(const std::vector<internal::HistoryPart>& parts, Duration timeout) override;

 private:
  Database& database_;
  StateCatalog& catalog_;
  Replays replays_{database_.cluster};
  Lane events_{database_.address, kReplayConnectionsMax};
  Lane projections_{database_.address, kProjectionConnectionsMax};
  Lane queries_{database_.address, kQueryConnectionsMax};
  Lane indexes_{database_.address, 2};  // one build may wait for a long transaction
  // It starts with the first kind or projection that uses the tables.
  mutable EventCleaner cleaner_{database_, events_};
  mutable std::atomic<bool> has_warned_ = false;
};

}  // namespace quern::postgres

#endif  // QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_HISTORIES_H_
