// The RowStore of a PostgresStateStore. Its calls share the queue and the connections of saves. Thread-safe.

#ifndef QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_POSTGRES_ROWS_H_
#define QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_POSTGRES_ROWS_H_

#include <functional>
#include <vector>

#include "postgres_probe.h"
#include "quern/runtime/internal/row_store.h"
#include "sender.h"

namespace quern::postgres {

class PostgresRows final : public internal::RowStore, public PostgresProbe {
 public:
  // `database` must outlive this object, and its senders must end first.
  explicit PostgresRows(Database& database) : PostgresProbe(database), database_(database) {}

  void ReadRows(const StateClaim& claim, internal::RowRange range, Duration timeout,
                std::function<void(StatusOr<internal::RowPage>)> done) override;
  void ReadWakeUps(internal::WakeUpRange range, Duration timeout,
                   std::function<void(StatusOr<std::vector<internal::WakeUp>>)> done) override;

 private:
  Database& database_;
};

}  // namespace quern::postgres

#endif  // QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_POSTGRES_ROWS_H_
