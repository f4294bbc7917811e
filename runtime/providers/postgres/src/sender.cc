#include "sender.h"

#include <algorithm>
#include <vector>

#include "amendments.h"
#include "batch.h"
#include "durability.h"
#include "json_indexes.h"
#include "quern/runtime/check.h"

namespace quern::postgres {
namespace {

// A statement that takes longer counts as lost, whatever the timeouts of its calls are.
constexpr Duration kStatementMax = std::chrono::seconds(30);
constexpr Duration kStatementMaxPerRowByte = std::chrono::microseconds(2);  // in addition
constexpr int kLatenciesOfSilence = 4;
constexpr Duration kCloseCheckEvery = std::chrono::milliseconds(100);

// The classes of errors are in appendix A of PostgreSQL's manual.
bool IsReadOnly(const Answer& answer) { return answer.state == "25006"; }
// A serialization failure or a deadlock.
bool IsConflict(const Answer& answer) { return answer.state.starts_with("40"); }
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

void Database::Add(Call call, Duration timeout) {
  call.nonce = SystemRandom().Next() >> 1;
  const Time now = SystemClock().Now();
  call.deadline = TimeAfter(now, timeout);
  if (call.operation == Operation::kJob) call.batch_max = 1;
  batches.Shorten(call);
  for (const auto& member : call.members) {
    member->nonce = SystemRandom().Next() >> 1;
    batches.Shorten(*member);
  }
  auto queued = std::make_unique<Call>(std::move(call));
  if (!locks.are_likely(now)) return queue.Add(std::move(queued));
  if (queued->is_of_store() || locks.IsSuspect(queued->claim.id)) queued->batch_max = 1;
  if (!queued->is_of_store()) return queue.Add(std::move(queued));
  Calls first;
  first.push_back(std::move(queued));
  queue.PutBack(std::move(first));
}

Status Database::Alone(Duration timeout, const std::function<Status(Session&)>& work) const {
  const Time deadline = TimeAfter(SystemClock().Now(), timeout);
  const StatusOr<std::unique_ptr<Connection>> connection =
      Connection::Open(address, [&] { return deadline - SystemClock().Now(); });
  if (!connection.ok()) return At(name, connection.status());
  Session session(**connection, address, timeout);
  return work(session);
}

// It connects before it takes calls, so that they can time out, or take another connection.
void Sender::Run() {
  while (database_.queue.AwaitTurn(number_, std::exchange(gathers_, false))) {
    if (Connect()) Send(database_.queue.Take());
  }
}

bool Sender::Connect() {
  if (connection_ != nullptr && losses_before_ == database_.losses && connection_->IsOpen())
    return true;
  connection_.reset();
  losses_before_ = database_.losses;
  const auto patience = [this] {
    return database_.queue.is_closed() ? Duration::zero() : kCloseCheckEvery;
  };
  StatusOr<std::unique_ptr<Connection>> opened = Connection::Open(database_.address, patience);
  if (opened.ok()) {
    if (Status durable = CheckDurability(**opened, database_.address); !durable.ok())
      opened = durable;
  }
  if (opened.ok() && !RaiseEventIds(**opened, database_.address, patience)) {
    opened = absl::UnavailableError("the connection is lost");
  }
  if (opened.ok()) {
    connection_ = *std::move(opened);
    ++database_.connections_opened;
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
  if (connection_->has_pooler()) database_.has_pooler = true;
  if (calls.front()->operation == Operation::kJob) return RunJob(std::move(calls));
  if (Calls later = OrderBatch(calls); !later.empty()) database_.queue.PutBack(std::move(later));
  const Time began = SystemClock().Now();
  const bool takes_locks = calls.front()->operation <= Operation::kRetire;
  if (takes_locks && database_.locks.are_likely(began))
    return SendAroundLocks(std::move(calls), began);
  RunBatch(std::move(calls), began, /*has_looked=*/false);
}

// The calls of a row that stays locked fail soon, because each takes a place in the StorePacer. A repeated call
// keeps waiting: the lock may be that of its own first attempt.
void Sender::SendAroundLocks(Calls calls, Time began) {
  LockedRecords& locks = database_.locks;
  const auto sights = database_.batches.FindLocks(
      *connection_, calls, [&] { return PatienceFor(calls, began, /*are_sent=*/false); });
  if (!sights.ok()) {
    OnLost();
    return Retry(std::move(calls), std::string(sights.status().message()));
  }
  const Time now = SystemClock().Now();
  for (size_t i = 0; i < calls.size(); ++i) {
    const Obstacle obstacle = (*sights)[i].obstacle;
    if (obstacle == Obstacle::kNone) continue;
    Call& call = *calls[i];
    if (locks.NoteLocked(call.claim.id, now) && obstacle == Obstacle::kRow && !call.may_have_run &&
        !call.is_of_store()) {
      call.Fail(database_.name + ": " + call.LockedText() + SilenceHint());
    }
    database_.queue.Defer(std::move(calls[i]));
  }
  std::erase_if(calls, [](const auto& call) { return call == nullptr || call->done == nullptr; });
  if (calls.empty()) return;
  const bool is_suspect = calls.size() == 1 && locks.IsSuspect(calls.front()->claim.id);
  if (is_suspect && !locks.TryToBeginSuspect())
    return database_.queue.Defer(std::move(calls.front()));
  RunBatch(std::move(calls), now, /*has_looked=*/true);
  if (is_suspect) locks.EndSuspect();
}

void Sender::RunBatch(Calls calls, Time began, bool has_looked) {
  const auto patience = [&] { return PatienceFor(calls, began, /*are_sent=*/true); };
  BatchResult result = database_.batches.Run(*connection_, calls, patience);
  latency_ = result.is_committed() ? SystemClock().Now() - began : Duration::zero();
  if (result.is_committed() && has_looked) database_.locks.NoteFree(calls);
  if (result.is_committed()) return OnCommitted(calls, std::move(result.rows));
  const Answer& answer = result.answer;
  if (answer.outcome == Answer::Outcome::kRolledBack && !IsReadOnly(answer)) {
    if (answer.is_lock_timeout()) return OnLockTimeout(std::move(calls), has_looked);
    return OnRolledBack(std::move(calls), answer);
  }
  OnLost();
  for (const auto& call : calls) call->may_have_run |= answer.outcome == Answer::Outcome::kUnknown;
  Retry(std::move(calls), answer.error);
}

void Sender::RunJob(Calls calls) {
  QUERN_DCHECK(calls.size() == 1);
  Call& call = *calls.front();
  const Time began = SystemClock().Now();
  const Duration left = call.deadline - began;
  if (left <= Duration::zero()) return call.Fail(database_.name + " has not answered");
  Session session(*connection_, database_.address, std::min(left, kStatementMax));
  StatusOr<Row> result = call.job(session);
  if (!session.is_lost()) return call.Answer(std::move(result));
  database_.queue.PutBack(std::move(calls));
  if (connection_->Recover([&] { return Overtime(began); })) return;
  OnLost();
  Retry({}, "the connection is lost");
}

Duration Sender::PatienceFor(const Calls& calls, Time began, bool are_sent) const {
  const Time now = SystemClock().Now();
  Time next = kNever;
  for (const auto& call : calls) {
    if (call->deadline > now) {
      next = std::min(next, call->deadline);
    } else if (call->done != nullptr) {
      call->may_have_run |= are_sent;
      call->Fail(database_.name + " has not answered" + SilenceHint());
    }
  }
  if (next == kNever) return Overtime(began);
  const Time end = began + kStatementMax +
                   kStatementMaxPerRowByte * static_cast<int64_t>(calls.front()->row_bytes);
  return std::min(next, end) - now;
}

// A new connection costs a slow server more than the rest of this statement.
Duration Sender::Overtime(Time began) const {
  if (database_.queue.is_closed() || losses_before_ != database_.losses ||
      connection_->IsUnreachable()) {
    return Duration::zero();
  }
  const Duration silence = std::clamp(kLatenciesOfSilence * latency_, kSilenceMin, kStatementMax);
  return std::min(began + silence - SystemClock().Now(), kCloseCheckEvery);
}

const char* Sender::SilenceHint() const {
  return database_.address.shared->abandoned.misses_standby()
             ? "; commits wait for a synchronous standby: start it, or change "
               "synchronous_standby_names"
             : "";
}

void Sender::OnLost() {
  connection_.reset();
  if (losses_before_ == database_.losses) ++database_.losses;
}

void Sender::OnCommitted(const Calls& calls, std::vector<StatusOr<Row>> results) {
  QUERN_DCHECK(results.size() == calls.size());
  backoff_.Reset();
  if (!database_.queue.SetTrouble("").empty()) {
    database_.logger.Log(LogLevel::kInfo, "the state store answers again",
                         {{"store", database_.name}});
  }
  gathers_ = !database_.queue.empty();  // before the answers, so that a single caller never waits
  const bool writes = calls.front()->operation != Operation::kReadRows;
  for (size_t i = 0; i < calls.size(); ++i) {
    if (writes && absl::IsAborted(results[i].status())) ++database_.refused_writes;
    calls[i]->Answer(std::move(results[i]));
  }
}

// One row may have failed the batch, so it is halved until that row is alone.
void Sender::OnRolledBack(Calls calls, const Answer& answer) {
  if (ConcernsAll(answer)) return Retry(std::move(calls), answer.error);
  if (calls.size() > 1) {
    // A deadlock shows after a second, so such a batch is divided faster.
    const size_t parts = IsConflict(answer) ? calls.size() : 2;
    for (const auto& call : calls) call->batch_max = calls.size() / parts;
    return database_.queue.PutBack(std::move(calls));
  }
  Call& call = *calls.front();
  const std::string why = database_.name + ": " + call.claim.id.ToString() + ": " + answer.error;
  if (IsConflict(answer) && call.done != nullptr) {
    return database_.queue.Add(std::move(calls.front()));
  }
  // A refused repetition proves nothing: a new owner may have claimed a record after the first attempt.
  if (!call.members.empty() && !call.may_have_run &&
      answer.error.find(kStaleMember) != std::string::npos) {
    ++database_.refused_writes;
    return call.Answer(WithReason(absl::AbortedError(kStaleMember), Reason::kStaleEpoch));
  }
  if (const std::string field = RepeatedFieldIn(answer.error);
      answer.state == "23505" && !field.empty() && !call.may_have_run)
    return call.Answer(
        call.members.empty()
            ? internal::RepeatedValue(call.claim.id, field)
            : absl::AlreadyExistsError(
                  "a grain of the transaction would repeat a value of the unique field " + field));
  BlamesData(answer) && !call.may_have_run ? call.Answer(absl::InvalidArgumentError(why))
                                           : call.Fail(why);
}

// If the search has missed the lock, only single calls can show which grain it concerns.
void Sender::OnLockTimeout(Calls calls, bool has_looked) {
  const Time now = SystemClock().Now();
  database_.locks.NoteLockTimeout(now);
  if (has_looked && calls.size() == 1 && !calls.front()->is_of_store()) {
    database_.locks.NoteSuspect(calls.front()->claim.id, now);
  }
  for (std::unique_ptr<Call>& call : calls) {
    if (has_looked || call->is_of_store() || !call->members.empty()) call->batch_max = 1;
    database_.queue.Defer(std::move(call));
  }
}

void Sender::Retry(Calls calls, const std::string& why) {
  if (database_.queue.SetTrouble(database_.name + ": " + why + SilenceHint()).empty()) {
    database_.logger.Log(LogLevel::kWarn, "the state store is unavailable; calls wait for it",
                         {{"store", database_.name}, {"why", why}});
  }
  database_.queue.PutBack(std::move(calls));
  database_.queue.Pause(support::Jittered(backoff_.Next(), SystemRandom()));
}

}  // namespace quern::postgres
