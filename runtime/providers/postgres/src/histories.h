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
#include "replays.h"
#include "sender.h"

namespace quern::postgres {

// The most connections of each lane.
inline constexpr size_t kReplayConnectionsMax = 2;
inline constexpr size_t kProjectionConnectionsMax = 8;
inline constexpr size_t kQueryConnectionsMax = 4;

class Histories final : public internal::HistoryTables, public internal::HistoryArchive {
 public:
  // `database` must outlive this object.
  explicit Histories(const Database& database) : database_(database) {}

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

  Status KeepsHistory() const override { return database_.batches.facts().history.usable; }
  Status ExportAll(std::string_view kind, Duration timeout,
                   const StateCatalog::Visitor& visit) override;
  Status ImportParts(const std::vector<internal::HistoryPart>& parts, Duration timeout) override;

 private:
  const Database& database_;
  Replays replays_{database_.cluster};
  Lane events_{database_.address, kReplayConnectionsMax};
  Lane projections_{database_.address, kProjectionConnectionsMax};
  Lane queries_{database_.address, kQueryConnectionsMax};
  // It starts with the first kind or projection that uses the tables.
  mutable EventCleaner cleaner_{database_, events_};
  mutable std::atomic<bool> has_warned_ = false;
};

}  // namespace quern::postgres

#endif  // QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_HISTORIES_H_
