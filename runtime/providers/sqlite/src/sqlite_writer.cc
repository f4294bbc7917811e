#include "sqlite_writer.h"

#include <algorithm>
#include <chrono>
#include <iterator>

#include "no_size_signal.h"
#include "quern/runtime/internal/outside_scope.h"
#include "quern/runtime/internal/start_thread.h"

namespace quern::internal {
namespace {

// The maximum number of calls that share a commit. With more, the first of them would wait too
// long.
constexpr size_t kBatchMax = 256;

constexpr Duration kLongCallRestMax = std::chrono::seconds(1);
constexpr Duration kPurgeRetryAfter = std::chrono::seconds(5);

}  // namespace

Status NotStored(const Status& why) {
  if (absl::IsDataLoss(why) || absl::IsDeadlineExceeded(why)) return why;
  return WithReason(absl::UnavailableError(why.message()), Reason::kStorageUnavailable);
}

SqliteWriter::SqliteWriter(std::unique_ptr<StateTable> table, FileLock lock, const Clock& clock)
    : lock_(std::move(lock)),
      table_(std::move(table)),
      path_(table_->path()),
      clock_(clock),
      value_bytes_max_(table_->value_bytes_max()) {}

Status SqliteWriter::Start() {
  table_->history().FindLeftovers().IgnoreError();  // the calls report a damaged file
  return StartThread("the state store", thread_, [this] { Run(); });
}

SqliteWriter::~SqliteWriter() {
  {
    absl::MutexLock lock(&mutex_);
    closed_ = true;
    added_.SignalAll();
  }
  if (thread_.joinable()) thread_.join();
  const Status closed = absl::CancelledError("the state store is closed");
  for (const auto& call : queue_) call->Answer(closed);
  for (const LongCall& waiting : long_queue_) waiting.call->Answer(closed);
}

void SqliteWriter::Run() {
  const NoSizeSignal no_size_signal;
  for (;;) {
    Turn turn = Take();
    if (turn.closes) break;
    AnswerReads(turn.calls);
    if (!turn.calls.empty()) RunBatch(turn.calls);
    if (turn.purges) Purge();
    if (turn.long_call.call != nullptr) RunLong(turn.long_call);
  }
  table_.reset();  // the last checkpoint writes too
}

SqliteWriter::Turn SqliteWriter::Take() {
  absl::MutexLock lock(&mutex_);
  Turn turn;
  AwaitWork(turn);
  turn.closes = closed_;
  if (closed_) return turn;
  if (queue_.size() <= kBatchMax) {
    turn.calls.swap(queue_);
    return turn;
  }
  const auto end = queue_.begin() + kBatchMax;
  turn.calls.assign(std::make_move_iterator(queue_.begin()), std::make_move_iterator(end));
  queue_.erase(queue_.begin(), end);
  return turn;
}

void SqliteWriter::AwaitWork(Turn& turn) {
  const Time purge_at = table_->history().has_leftovers() ? purge_at_ : kNever;
  if (purge_at == kNever) {
    const auto has_work = [this]() ABSL_NO_THREAD_SAFETY_ANALYSIS {
      return closed_ || !queue_.empty() || !long_queue_.empty();
    };
    mutex_.Await(absl::Condition(&has_work));
    if (long_queue_.empty()) return;
  }
  while (!closed_) {
    const Time now = SystemClock().Now();
    const Time long_at = long_queue_.empty() ? kNever : long_at_;
    turn.purges = purge_at <= now;
    if (long_at <= now) {
      turn.long_call = std::move(long_queue_.front());
      return long_queue_.pop_front();
    }
    if (turn.purges || !queue_.empty()) return;
    added_.WaitUntil(mutex_, std::min(purge_at, long_at));
  }
}

void SqliteWriter::RunBatch(Calls& calls) {
  const Status stored = Transact(calls);
  if (stored.ok() || calls.size() == 1) return Answer(calls, stored);
  // One call may have failed the whole batch, for example because its state is too large for a
  // nearly full disk. Run the calls one by one, so that the others succeed.
  for (std::unique_ptr<SqliteCall>& call : calls) {
    const Status alone = Transact({&call, 1});
    // A commit with an unknown outcome may have stored what the repetition has not.
    const bool unknown = absl::IsDeadlineExceeded(stored) && absl::IsUnavailable(alone);
    Answer({&call, 1}, unknown ? stored : alone);
  }
}

void SqliteWriter::RunLong(LongCall& long_call) {
  const Time began = SystemClock().Now();
  Time yield_at = kNever;
  table_->Watch([&] { return CheckLong(long_call, yield_at); });
  const Status stored = Transact({&long_call.call, 1});
  table_->Watch(nullptr);
  {
    absl::MutexLock lock(&mutex_);
    const Time now = SystemClock().Now();
    long_at_ = queue_.empty() ? now : TimeAfter(now, std::min(now - began, kLongCallRestMax));
  }
  Answer({&long_call.call, 1}, stored);
}

Status SqliteWriter::CheckLong(const LongCall& long_call, Time& yield_at) {
  const Time now = clock_.Now();
  const Time real_now = SystemClock().Now();
  const auto note = [&](const SqliteCall& waiting, Duration wait_max) {
    if (waiting.deadline <= now) return;
    yield_at =
        std::min(yield_at, TimeAfter(real_now, std::min((waiting.deadline - now) / 2, wait_max)));
  };
  absl::MutexLock lock(&mutex_);
  if (closed_) return absl::CancelledError("the state store is closed");
  for (const auto& call : std::span(queue_).first(std::min(queue_.size(), kBatchMax))) {
    note(*call, call->durable() ? long_call.hold_max : Duration::max());
  }
  if (!long_queue_.empty()) note(*long_queue_.front().call, Duration::max());
  if (now <= long_call.call->deadline && real_now < yield_at) return absl::OkStatus();
  return absl::UnavailableError(
      "its SQL has held SQLite's only writer for too long: give its table an index, and make long "
      "changes while the program is stopped");
}

void SqliteWriter::Purge() {
  const Time began = SystemClock().Now();
  Status status = table_->Begin(/*durable=*/false);
  if (status.ok()) status = table_->history().PurgeLeftovers();
  if (status.ok()) status = table_->Commit();
  if (status.ok()) status = table_->history().FindLeftovers();
  if (!status.ok()) table_->Rollback();
  const Time now = SystemClock().Now();
  purge_at_ = TimeAfter(now, status.ok() ? now - began : kPurgeRetryAfter);
}

void SqliteWriter::AnswerReads(Calls& calls) {
  for (std::unique_ptr<SqliteCall>& call : calls) {
    if (!call->overtakes()) continue;
    const Status read = call->Run(*table_);
    call->Answer(read.ok() ? read : NotStored(read));
    call.reset();
  }
  std::erase(calls, nullptr);
}

Status SqliteWriter::Transact(std::span<std::unique_ptr<SqliteCall>> calls) {
  const Time now = clock_.Now();
  const bool late = std::ranges::all_of(calls, [now](const auto& c) { return c->deadline < now; });
  if (late)
    return NotStored(absl::UnavailableError(
        "the state store is too slow: the timeout passed before the call could run"));
  const bool durable = std::ranges::any_of(calls, [](const auto& c) { return c->durable(); });
  Status status = table_->Begin(durable);
  for (size_t i = 0; status.ok() && i < calls.size(); ++i) status = calls[i]->Run(*table_);
  if (status.ok()) status = table_->Commit();
  if (status.ok()) return status;
  table_->Rollback();
  return NotStored(status);
}

void SqliteWriter::Answer(std::span<std::unique_ptr<SqliteCall>> calls, const Status& stored) {
  for (const std::unique_ptr<SqliteCall>& call : calls) {
    if (stored.ok() && call->refused()) ++refused_;
    const OutsideWork outside = std::exchange(call->outside, std::nullopt).value_or(OutsideWork());
    const OutsideScope scope(outside);
    call->Answer(stored);
  }
}

}  // namespace quern::internal
