// A Session runs the statements of one job on a connection, and turns their failures into statuses.

#ifndef QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_SESSION_H_
#define QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_SESSION_H_

#include <atomic>
#include <cstdint>
#include <string>
#include <vector>

#include <absl/functional/function_ref.h>

#include "connection.h"
#include "quern/runtime/sql.h"

namespace quern::postgres {

// Lifts the server's limit on the length of this transaction. PostgreSQL has that setting since 17.
inline constexpr char kNoTransactionTimeout[] =
    "SELECT set_config('transaction_timeout', '0', true) WHERE "
    "current_setting('transaction_timeout', true) IS NOT NULL";

inline constexpr char kUniqueViolation[] = "23505";  // an SQLSTATE

// For a single thread, which all methods block. Each {schema} in a statement is replaced. They fail with:
//   FAILED_PRECONDITION  The server has refused the statement.
//   UNAVAILABLE          The connection has failed, or the time is over. The outcome is unknown.
class Session {
 public:
  // `timeout` is for all statements together. A wait also ends soon after `stops` is set.
  Session(Connection& connection, const Address& address, Duration timeout,
          const std::atomic<bool>* stops = nullptr)
      : connection_(connection), address_(address), timeout_(timeout), stops_(stops) {}

  // The parameters are in the binary format.
  StatusOr<Rows> Run(const std::string& sql, const std::vector<std::string>& parameters);
  // Returns the first error of `visit`, too. The timeout begins again with each row.
  Status Stream(const std::string& sql, const std::vector<std::string>& parameters,
                absl::FunctionRef<Status(const Rows&)> visit);
  Status RunScript(const std::string& sql);
  // As Run() and RunScript(), for a caller that decides by the code of an error.
  Answer Try(const std::string& sql, const std::vector<std::string>& parameters);
  // It calls `meanwhile` several times a second until the server has answered.
  Answer TryScript(const std::string& sql, absl::FunctionRef<void()> meanwhile = [] {});
  Status ErrorOf(const Answer& answer);

  // Begins a transaction that the server ends by itself if this process is silent for the timeout.
  Status Begin(const char* isolation = "READ COMMITTED");
  // Commits it if `status` is OK. Otherwise rolls back, and returns `status`.
  Status End(const Status& status);

  // These three take one round trip each, and roll back after an error. Transact() is a whole transaction,
  // in which the planner avoids sorts.
  StatusOr<Rows> Transact(std::vector<Command> commands);
  StatusOr<Rows> BeginWith(std::vector<Command> commands);
  // Runs the statements of a projection as they are, then `last`, and commits.
  Status CommitWith(const std::vector<SqlStatement>& statements, Command last);
  // Runs a query of a program in a transaction that only reads. The values of its rows are texts.
  StatusOr<Rows> Select(const SqlStatement& statement, size_t rows_max);

  void RenewTimeout() { deadline_ = TimeAfter(SystemClock().Now(), timeout_); }

  const std::string& schema() const { return address_.schema; }
  bool has_pooler() const { return connection_.has_pooler(); }
  const std::string& failed_with() const { return failed_with_; }  // the last error's SQLSTATE
  bool is_lost() const { return is_lost_; }  // then the connection must be closed

 private:
  Duration Left() const;
  int64_t TimeoutMillis() const;
  // Returns the statement that sets the server's limits for a transaction.
  std::string Limits() const;
  StatusOr<Rows> RunAll(const std::vector<Command>& commands);

  Connection& connection_;
  const Address& address_;
  const Duration timeout_;
  const std::atomic<bool>* const stops_;
  Time deadline_ = TimeAfter(SystemClock().Now(), timeout_);
  bool is_lost_ = false;
  std::string failed_with_;
};

}  // namespace quern::postgres

#endif  // QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_SESSION_H_
