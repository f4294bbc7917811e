#include "histories.h"

#include <utility>

#include "history_sql.h"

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
  projections_.Add(
      timeout,
      [this, id = std::move(id), count_max](Session& session) {
        return postgres::ReadFeed(session, database_.cluster, id, count_max);
      },
      std::move(done));
}

void Histories::MoveOffset(internal::OffsetChange change, Duration timeout,
                           std::function<void(StatusOr<bool>)> done) {
  if (Status started = cleaner_.Start(); !started.ok()) return done(started);
  projections_.Add(
      timeout,
      [this, change = std::move(change)](Session& session) {
        return postgres::MoveOffset(session, database_.cluster, change);
      },
      std::move(done));
}

void Histories::FindStates(internal::JsonQuery query, Duration timeout,
                           std::function<void(StatusOr<internal::JsonRows>)> done) {
  queries_.Add(
      timeout,
      [this, query = std::move(query)](Session& session) {
        return postgres::FindStates(session, database_.cluster, query);
      },
      std::move(done));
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
