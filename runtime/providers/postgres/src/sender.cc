#include "sender.h"

#include <algorithm>
#include <vector>

#include "batch.h"

namespace quern::postgres {
namespace {

// A statement that takes longer counts as lost, whatever the timeouts of its calls are.
constexpr Duration kStatementMax = std::chrono::seconds(30);

// The classes of errors are in appendix A of PostgreSQL's manual.
bool IsReadOnly(const Answer& answer) { return answer.state == "25006"; }
// A serialization failure, a deadlock, or a row that another program has locked.
bool IsConflict(const Answer& answer) {
  return answer.state.starts_with("40") || answer.state == "55P03";
}
// Invalid data, or a limit.
bool BlamesData(const Answer& answer) {
  return answer.state.starts_with("22") || answer.state.starts_with("54");
}
// A full disk, a missing table or privilege, a shutdown: other rows would fail, too.
bool ConcernsAll(const Answer& answer) {
  return answer.state.starts_with("53") || answer.state.starts_with("42") ||
         answer.state.starts_with("3F");
}

}  // namespace

// It connects before it takes calls, so that they can time out, or take another connection.
void Sender::Run() {
  while (database_.queue.AwaitTurn(number_)) {
    if (Connect()) Send(database_.queue.Take());
  }
}

bool Sender::Connect() {
  if (connection_ != nullptr && losses_before_ == database_.losses && connection_->IsOpen())
    return true;
  connection_.reset();
  losses_before_ = database_.losses;
  StatusOr<std::unique_ptr<Connection>> opened = Connection::Open(database_.address);
  if (opened.ok()) {
    connection_ = *std::move(opened);
  } else if (number_ == 0) {
    Retry({}, std::string(opened.status().message()));
  } else {
    // The server may only lack room for one more connection, and the first sender reports an outage.
    database_.queue.Pause(std::chrono::seconds(1));
  }
  return connection_ != nullptr;
}

void Sender::Send(Calls calls) {
  if (calls.empty()) return;
  if (Calls later = OrderBatch(calls); !later.empty()) database_.queue.PutBack(std::move(later));
  const Time end = SystemClock().Now() + kStatementMax;
  const auto patience = [&] {
    const Time now = SystemClock().Now();
    Time next = kNever;
    for (const auto& call : calls) {
      if (call->deadline > now) {
        next = std::min(next, call->deadline);
      } else if (call->done != nullptr) {
        call->may_have_run = true;
        call->Fail(database_.name + " has not answered");
      }
    }
    return next == kNever ? Duration::zero() : std::min(next, end) - now;
  };
  const Answer answer = Apply(calls, patience);
  if (answer.outcome == Answer::Outcome::kCommitted) return OnCommitted(calls, answer.rows);
  if (answer.outcome == Answer::Outcome::kRolledBack && !IsReadOnly(answer)) {
    return OnRolledBack(std::move(calls), answer);
  }
  connection_.reset();
  if (losses_before_ == database_.losses) ++database_.losses;
  for (const auto& call : calls) call->may_have_run |= answer.outcome == Answer::Outcome::kUnknown;
  Retry(std::move(calls), answer.error);
}

// A write follows a claim of this process, which shows whether another one has left JSON to remove.
Answer Sender::Apply(const Calls& calls, Connection::Patience patience) {
  std::vector<std::string> arguments = EncodeBatch(database_.cluster, calls);
  const Operation operation = calls.front()->operation;
  if (operation == Operation::kWrite && database_.has_history) {
    AppendHistories(calls, arguments);
    return connection_->Run(database_.write_all, arguments, patience);
  }
  if (operation != Operation::kClaim || database_.has_history || !database_.history.usable.ok()) {
    return connection_->Run(database_.apply, arguments, patience);
  }
  Answer answer = connection_->Run(database_.apply_and_probe, arguments, patience);
  if (answer.rows.size() > 0 && answer.rows.Number(0, kProbeColumn) != 0)
    database_.has_history = true;
  return answer;
}

void Sender::OnCommitted(const Calls& calls, const Rows& rows) {
  backoff_.Reset();
  if (!database_.queue.SetTrouble("").empty()) {
    database_.logger.Log(LogLevel::kInfo, "the state store answers again",
                         {{"store", database_.name}});
  }
  std::vector<StatusOr<Row>> results = DecodeBatch(calls, rows);
  for (size_t i = 0; i < calls.size(); ++i) {
    if (absl::IsAborted(results[i].status())) ++database_.refused_writes;
    calls[i]->Answer(std::move(results[i]));
  }
}

// One row may have failed the batch, so it is halved until that row is alone.
void Sender::OnRolledBack(Calls calls, const Answer& answer) {
  if (ConcernsAll(answer)) return Retry(std::move(calls), answer.error);
  if (calls.size() > 1) {
    // A wait for a lock takes a second, so such a batch is divided faster.
    const size_t parts = IsConflict(answer) ? calls.size() : 2;
    for (const auto& call : calls) call->batch_max = calls.size() / parts;
    return database_.queue.PutBack(std::move(calls));
  }
  Call& call = *calls.front();
  const std::string why = database_.name + ": " + call.claim.id.ToString() + ": " + answer.error;
  // The lock may be that of its own first attempt.
  if ((answer.state.starts_with("40") || (IsConflict(answer) && call.may_have_run)) &&
      call.done != nullptr) {
    return database_.queue.Add(std::move(calls.front()));
  }
  BlamesData(answer) && !call.may_have_run ? call.Answer(absl::InvalidArgumentError(why))
                                           : call.Fail(why);
}

void Sender::Retry(Calls calls, const std::string& why) {
  if (database_.queue.SetTrouble(database_.name + ": " + why).empty()) {
    database_.logger.Log(LogLevel::kWarn, "the state store is unavailable; calls wait for it",
                         {{"store", database_.name}, {"why", why}});
  }
  database_.queue.PutBack(std::move(calls));
  database_.queue.Pause(support::Jittered(backoff_.Next(), SystemRandom()));
}

}  // namespace quern::postgres
