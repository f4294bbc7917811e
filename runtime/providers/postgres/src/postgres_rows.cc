#include "postgres_rows.h"

#include <memory>
#include <utility>

#include "row_sql.h"

namespace quern::postgres {

void PostgresRows::ReadRows(const StateClaim& claim, internal::RowRange range, Duration timeout,
                            std::function<void(StatusOr<internal::RowPage>)> done) {
  const auto answer = Passing(&Row::page, std::move(done));
  database_.Add({.operation = Operation::kReadRows,
                 .claim = claim,
                 .range = std::make_unique<internal::RowRange>(std::move(range)),
                 .done = answer},
                timeout);
}

void PostgresRows::ReadWakeUps(internal::WakeUpRange range, Duration timeout,
                               std::function<void(StatusOr<std::vector<internal::WakeUp>>)> done) {
  const auto read = [this, range = std::move(range)](Session& session) -> StatusOr<Row> {
    if (!database_.batches.facts().keeps_rows) return Row{};
    auto wake_ups = postgres::ReadWakeUps(session, database_.cluster, range);
    if (!wake_ups.ok()) return wake_ups.status();
    return Row{.wake_ups = *std::move(wake_ups)};
  };
  const auto answer = Passing(&Row::wake_ups, std::move(done));
  database_.Add({.operation = Operation::kJob, .job = read, .done = answer}, timeout);
}

}  // namespace quern::postgres
