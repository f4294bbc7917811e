#include "histories.h"

#include <chrono>
#include <functional>
#include <utility>

#include "history_sql.h"
#include "json_indexes.h"
#include "json_sql.h"

namespace quern::postgres {

Status Histories::Admits(const GrainPlacement& /*placement*/) const {
  if (!KeepsHistory().ok()) return KeepsHistory();
  const Status& amended = database_.batches.facts().history.amended;
  if (!amended.ok() && !has_warned_.exchange(true)) {
    database_.logger.Log(LogLevel::kWarn,
                         "cannot update the tables for fast deletions and logical replication: "
                         "start a node once as their owner",
                         {{"store", database_.name}, {"why", std::string(amended.message())}});
  }
  return cleaner_.Start();
}

void Histories::ReadEvents(const StateClaim& claim, EventRange range, Duration timeout,
                           std::function<void(StatusOr<std::vector<StoredEvent>>)> done) {
  replays_.Read(events_, {claim.id, range}, timeout, std::move(done));
}

std::vector<internal::HistoryTables*> Histories::Tables() {
  if (!KeepsHistory().ok()) return {};
  return {this};
}

void Histories::ReadFeed(internal::ProjectionId id, size_t count_max, Duration timeout,
                         std::function<void(StatusOr<internal::FeedPage>)> done) {
  projections_.Add(timeout,
                   std::bind_back(&postgres::ReadFeed, database_.cluster, std::move(id), count_max),
                   std::move(done));
}

void Histories::MoveOffset(internal::OffsetChange change, Duration timeout,
                           std::function<void(StatusOr<bool>)> done) {
  if (Status started = cleaner_.Start(); !started.ok()) return done(started);
  projections_.Add(timeout,
                   std::bind_back(&postgres::MoveOffset, database_.cluster, std::move(change)),
                   std::move(done));
}

void Histories::FindStates(internal::JsonQuery query, Duration timeout,
                           std::function<void(StatusOr<internal::JsonRows>)> done) {
  queries_.Add(timeout, std::bind_back(&postgres::FindStates, database_.cluster, std::move(query)),
               std::move(done));
}

void Histories::ReadStates(
    std::string kind, std::string after, size_t count_max, Duration timeout,
    std::function<void(StatusOr<std::vector<internal::StoredRevision>>)> done) {
  events_.Add(
      timeout,
      std::bind_back(&postgres::ReadStates, database_.cluster, GrainId(kind, after), count_max),
      std::move(done));
}

void Histories::ReplaceJson(std::string kind, std::vector<internal::NewJson> rows, Duration timeout,
                            std::function<void(StatusOr<std::vector<std::string>>)> done) {
  if (Status usable = database_.batches.UseHistory(); !usable.ok()) return done(usable);
  events_.Add(
      timeout,
      std::bind_back(&postgres::ReplaceJson, database_.cluster, std::move(kind), std::move(rows)),
      std::move(done));
}

void Histories::BuildIndexes(internal::IndexPlan plan, std::function<void(StatusOr<bool>)> done) {
  indexes_.Add(std::chrono::hours(24),
               std::bind_back(&postgres::BuildIndexes, std::cref(database_), std::move(plan)),
               std::move(done));
}

void Histories::CountLostEvents(const std::string& kind, Duration timeout,
                                const std::function<void(StatusOr<uint64_t>)>& done) {
  const auto count = [this, kind](Session& session) -> StatusOr<uint64_t> {
    const StatusOr<Rows> rows = session.Run(
        "SELECT last - (SELECT count(position) FROM {schema}.grain_event WHERE cluster = $1 AND "
        "kind = $2) FROM "
        "{schema}.event_feed WHERE cluster = $1 AND kind = $2",
        {database_.cluster, kind});
    if (!rows.ok()) return rows.status();
    return rows->size() == 0 ? 0 : rows->Number(0, 0);
  };
  queries_.Add(timeout, count, done);
}

void Histories::Select(SqlStatement statement, size_t rows_max, Duration timeout,
                       std::function<void(StatusOr<internal::SqlRows>)> done) {
  const auto select = [statement = std::move(statement),
                       rows_max](Session& session) -> StatusOr<internal::SqlRows> {
    const StatusOr<Rows> rows = session.Select(statement, rows_max);
    if (absl::IsFailedPrecondition(rows.status()))
      return absl::InvalidArgumentError(std::string(rows.status().message()) +
                                        "; write one query that only reads");
    if (!rows.ok()) return rows.status();
    internal::SqlRows texts(static_cast<size_t>(rows->size()));
    for (int row = 0; row < rows->size(); ++row) {
      for (int column = 0; column < rows->columns(); ++column) {
        std::optional<std::string>& text = texts[static_cast<size_t>(row)].emplace_back();
        if (!rows->IsNull(row, column)) text.emplace(rows->Bytes(row, column));
      }
    }
    return texts;
  };
  queries_.Add(timeout, select, std::move(done));
}

Status Histories::ExportAll(std::string_view kind, Duration timeout,
                            const StateCatalog::Visitor& visit) {
  if (database_.batches.facts().history.exist && !KeepsHistory().ok()) return KeepsHistory();
  return database_.Alone(timeout, [&](Session& session) {
    return postgres::ExportAll(session, database_.cluster, kind, visit);
  });
}

Status Histories::ImportParts(const std::vector<internal::HistoryPart>& parts, Duration timeout) {
  return database_.Alone(timeout, [&](Session& session) {
    const Status begun = session.Begin();
    return session.End(begun.ok() ? postgres::ImportParts(session, database_.cluster, parts)
                                  : begun);
  });
}

}  // namespace quern::postgres
