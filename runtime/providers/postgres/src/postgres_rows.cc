#include "postgres_rows.h"

#include <memory>
#include <utility>

#include "migrations.h"
#include "row_sql.h"

namespace quern::postgres {

void PostgresRows::ReadRows(const StateClaim& claim, internal::RowRange range, Duration timeout,
                            std::function<void(StatusOr<internal::RowPage>)> done) {
  const auto answer = [done = std::move(done)](StatusOr<Row> row) {
    row.ok() ? done(std::move(row->page)) : done(row.status());
  };
  database_.Add({.operation = Operation::kReadRows,
                 .claim = claim,
                 .range = std::make_unique<internal::RowRange>(std::move(range)),
                 .done = answer},
                timeout);
}

void PostgresRows::ReadWakeUps(internal::WakeUpRange range, Duration timeout,
                               std::function<void(StatusOr<std::vector<internal::WakeUp>>)> done) {
  const auto read = [this, range = std::move(range)](Session& session) -> StatusOr<Row> {
    if (has_older_format()) {
      const StatusOr<bool> keeps_rows = KeepsRows(session, database_.cluster);
      if (!keeps_rows.ok()) return keeps_rows.status();
      if (!*keeps_rows) return Row{};
      database_.batches.UseRows();
    }
    auto wake_ups = postgres::ReadWakeUps(session, database_.cluster, range);
    if (!wake_ups.ok()) return wake_ups.status();
    return Row{.wake_ups = *std::move(wake_ups)};
  };
  const auto answer = [done = std::move(done)](StatusOr<Row> row) {
    row.ok() ? done(std::move(row->wake_ups)) : done(row.status());
  };
  database_.Add({.operation = Operation::kJob, .job = read, .done = answer}, timeout);
}

void PostgresRows::BeginRows(Duration timeout, std::function<void(Status)> done) {
  const auto begin = [this](Session& session) -> StatusOr<Row> {
    if (const Status begun = postgres::BeginRows(session, database_.cluster); !begun.ok()) {
      return At(database_.name, begun);
    }
    database_.batches.UseRows();
    return Row{};
  };
  const auto answer = [done = std::move(done)](const StatusOr<Row>& row) { done(row.status()); };
  database_.Add({.operation = Operation::kJob, .job = begin, .done = answer}, timeout);
}

}  // namespace quern::postgres
