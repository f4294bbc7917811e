#include "quern/runtime/internal/postgres_transaction.h"

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "batch.h"
#include "batch_runner.h"
#include "history_sql.h"
#include "json_indexes.h"
#include "quern/runtime/internal/row_archive.h"
#include "quern/runtime/internal/state_row.h"
#include "quern/runtime/random.h"

namespace quern::postgres {
namespace {

// Writes states in batches, with the same steps as an import. The server rolls back if the connection
// closes before Commit().
class StateTransaction {
 public:
  StateTransaction(Connection& connection, const Address& address, std::string cluster,
                   const DatabaseFacts& facts, Duration timeout)
      : connection_(connection),
        address_(address),
        batches_(address.schema, cluster, facts),
        has_history_(batches_.UseHistory()),
        name_(address.ToString()),
        cluster_(std::move(cluster)),
        timeout_(timeout) {}

  Status Begin() { return ErrorOf(RunScript(std::string("BEGIN; ") + kNoTransactionTimeout)); }

  Status Add(const StoredState& state) {
    if (internal::IsHistoryPart(state)) return AddPart(state);
    if (!state.snapshot.json.empty() && !has_history_.ok()) return has_history_;
    auto write = std::make_unique<Call>(Call{.claim = {state.id, {}}});
    if (state.exists) {
      StateSnapshot snapshot = state.snapshot;
      Status prepared = internal::PrepareImport(state.id, /*keeps_rows=*/true, snapshot);
      if (!prepared.ok()) return prepared;
      *write = WriteOf({state.id, {}}, std::move(snapshot));
    }
    bytes_ += write->bytes();
    writes_.push_back(std::move(write));
    return writes_.size() < kBatchCallsMax && bytes_ < kBatchBytesMax ? absl::OkStatus() : Flush();
  }

  Status Commit() {
    if (Status flushed = Flush(); !flushed.ok()) return flushed;
    const Answer answer = RunScript("COMMIT");
    if (answer.outcome != Answer::Outcome::kUnknown) return ErrorOf(answer);
    return absl::DeadlineExceededError(name_ + ": " + answer.error);
  }

 private:
  Status AddPart(const StoredState& record) {
    StatusOr<internal::HistoryPart> part = internal::PartOfRecord(record);
    if (!part.ok()) return part.status();
    if (!has_history_.ok()) return part->kind.empty() ? absl::OkStatus() : has_history_;
    bytes_ += record.snapshot.data.size();
    parts_.push_back(*std::move(part));
    return parts_.size() < kBatchCallsMax && bytes_ < kBatchBytesMax ? absl::OkStatus() : Flush();
  }

  // The writes touch no events, so they may overtake the parts.
  Status Flush() {
    bytes_ = 0;
    while (!writes_.empty()) {
      Calls later = OrderBatch(writes_);
      for (const Operation step : {Operation::kFind, Operation::kClaim, Operation::kWrite}) {
        if (Status applied = Apply(step); !applied.ok()) return applied;
      }
      writes_ = std::move(later);
    }
    Session session(connection_, address_, timeout_);
    return ImportParts(session, cluster_, std::exchange(parts_, {}));
  }

  // Runs one step for all writes, and notes the epochs and revisions for the next step.
  Status Apply(Operation step) {
    Calls calls;
    for (const std::unique_ptr<Call>& write : writes_) {
      calls.push_back(std::make_unique<Call>(
          step == Operation::kWrite ? std::move(*write) : Call{.claim = write->claim}));
      calls.back()->operation = step;
      calls.back()->nonce = SystemRandom().Next() >> 1;
    }
    const Time deadline = TimeAfter(SystemClock().Now(), timeout_);
    const auto [answer, rows] =
        batches_.Run(connection_, calls, [&] { return deadline - SystemClock().Now(); });
    if (Status failed = ErrorOf(answer); !failed.ok()) return failed;
    for (size_t i = 0; i < rows.size(); ++i) {
      if (!rows[i].ok()) return rows[i].status();
      writes_[i]->claim.epoch = rows[i]->state.epoch;
      writes_[i]->claim.revision = rows[i]->revision;
    }
    return absl::OkStatus();
  }

  Answer RunScript(const std::string& sql) {
    const Time deadline = TimeAfter(SystemClock().Now(), timeout_);
    return connection_.RunScript(sql, [&] { return deadline - SystemClock().Now(); });
  }

  Status ErrorOf(const Answer& answer) const {
    if (answer.outcome == Answer::Outcome::kCommitted) return absl::OkStatus();
    std::string text = name_ + ": " + answer.error;
    if (answer.state == kUniqueViolation && !RepeatedFieldIn(answer.error).empty())
      text +=
          ": the states come from before that field was unique, so remove this index with DROP "
          "INDEX, and try again";
    return answer.outcome == Answer::Outcome::kRolledBack ? absl::FailedPreconditionError(text)
                                                          : absl::UnavailableError(text);
  }

  Connection& connection_;
  const Address& address_;
  BatchRunner batches_;
  const Status has_history_;
  const std::string name_;
  const std::string cluster_;
  const Duration timeout_;
  Calls writes_;
  std::vector<internal::HistoryPart> parts_;
  size_t bytes_ = 0;
};

}  // namespace
}  // namespace quern::postgres

namespace quern::internal {

Status WritePostgresStates(const PostgresStateStoreOptions& options, Duration timeout,
                           const std::function<Status(const StateCatalog::Visitor&)>& source) {
  const StatusOr<postgres::Address> address = postgres::Address::Parse(options);
  if (!address.ok()) return address.status();
  const auto connection = postgres::Connection::Open(*address);
  if (!connection.ok()) return connection.status();
  postgres::Session session(**connection, *address, timeout);
  const auto facts = PrepareTables(session, options.cluster, /*creates=*/false);
  if (!facts.ok()) return facts.status();
  if (facts->history.exist && !facts->history.usable.ok()) return facts->history.usable;
  postgres::StateTransaction transaction(**connection, *address, options.cluster, *facts, timeout);
  Status status = transaction.Begin();
  if (status.ok())
    status = source([&](const StoredState& state) { return transaction.Add(state); });
  return status.ok() ? transaction.Commit() : status;
}

}  // namespace quern::internal
