#include "event_cleaner.h"

#include <chrono>
#include <string>
#include <utility>

#include "amendments.h"
#include "array.h"
#include "quern/runtime/internal/start_thread.h"

namespace quern::postgres {
namespace {

constexpr Duration kCleaningTimeout = std::chrono::seconds(30);
constexpr Duration kCleaningBusyPause = std::chrono::milliseconds(20);
constexpr Duration kCleaningIdlePause = std::chrono::seconds(5);

constexpr char kKindsToClean[] = R"(
SELECT kind FROM {schema}.event_feed f WHERE cluster = $1 AND
  (SELECT coalesce(position, 9223372036854775807) FROM {schema}.grain_event
   WHERE cluster = $1 AND kind = f.kind AND deleted ORDER BY position LIMIT 1) <=
  (SELECT coalesce(min(position), 9223372036854775807) FROM {schema}.projection_offset
   WHERE cluster = $1 AND kind = f.kind))";

constexpr char kRemoveNumbered[] = R"(
DELETE FROM {schema}.grain_event WHERE id = ANY (ARRAY(
  SELECT id FROM {schema}.grain_event WHERE cluster = $1 AND kind = $2 AND deleted AND position <= (
    SELECT coalesce(min(position), 9223372036854775807) FROM {schema}.projection_offset
    WHERE cluster = $1 AND kind = $2)
  ORDER BY position LIMIT 2000 FOR UPDATE SKIP LOCKED)))";

// These two follow the rules of delete_events() in amendments.cc.
constexpr char kLockFeed[] =
    "SELECT FROM {schema}.event_feed WHERE cluster = $1 AND kind = $2 FOR UPDATE";
constexpr char kRemoveUnnumbered[] = R"(
WITH removed AS (
  DELETE FROM {schema}.grain_event WHERE id = ANY (ARRAY(
    SELECT id FROM {schema}.grain_event WHERE cluster = $1 AND kind = $2 AND deleted AND position IS NULL
      AND NOT EXISTS (SELECT FROM {schema}.projection_offset WHERE cluster = $1 AND kind = $2)
    ORDER BY position LIMIT 2000)) RETURNING 1)
UPDATE {schema}.event_feed SET last = last + (SELECT count(*) FROM removed)
WHERE cluster = $1 AND kind = $2 AND EXISTS (SELECT FROM removed))";

// Removes some events of each kind. Returns false if there were none. It also checks the sequence, because
// behind a pooler the server can change without a new connection.
StatusOr<bool> CleanSome(Session& session, const std::string& cluster) {
  session.TryScript(kRaiseEventIds);
  if (session.is_lost()) return absl::UnavailableError("the connection is lost");
  const StatusOr<Rows> kinds = session.Transact(
      {Command{.sql = kKindsToClean, .parameters = {cluster}, .gives_rows = true}});
  if (!kinds.ok()) return kinds.status();
  Status status;
  for (int row = 0; row < kinds->size() && !session.is_lost(); ++row) {
    const Arguments feed = {cluster, std::string(kinds->Bytes(row, 0))};
    session.RenewTimeout();
    status.Update(session
                      .Transact({{"SET LOCAL lock_timeout = '1s'"},
                                 {kRemoveNumbered, feed},
                                 {kLockFeed, feed},
                                 {kRemoveUnnumbered, feed}})
                      .status());
  }
  if (!status.ok()) return status;
  return kinds->size() != 0;
}

}  // namespace

EventCleaner::~EventCleaner() {
  {
    const absl::MutexLock lock(&signals_->mutex);
    signals_->stops = true;
    signals_->stopped.SignalAll();
  }
  if (thread_.joinable()) thread_.join();
}

Status EventCleaner::Start() {
  const absl::MutexLock lock(&signals_->mutex);
  if (thread_.joinable()) return absl::OkStatus();
  return internal::StartThread("the state store", thread_, [this] { Run(); });
}

// The senders report an outage, so only a refusal is logged here.
void EventCleaner::Run() {
  Signals& signals = *signals_;
  const auto clean = [cluster = database_.cluster](Session& session) {
    return CleanSome(session, cluster);
  };
  const auto note = [shared = signals_](StatusOr<bool> has_found) {
    const absl::MutexLock lock(&shared->mutex);
    shared->has_found = std::move(has_found);
  };
  const auto has_ended = [&signals]() ABSL_NO_THREAD_SAFETY_ANALYSIS {
    return signals.stops || signals.has_found.has_value();
  };
  for (bool has_warned = false;;) {
    lane_.Add<bool>(kCleaningTimeout, clean, note);
    const absl::MutexLock lock(&signals.mutex, absl::Condition(&has_ended));
    if (signals.stops) return;
    const StatusOr<bool> has_found = *std::exchange(signals.has_found, std::nullopt);
    if (absl::IsFailedPrecondition(has_found.status()) && !std::exchange(has_warned, true)) {
      database_.logger.Log(LogLevel::kWarn, "cannot remove deleted events, and keeps trying",
                           {{"why", std::string(has_found.status().message())}});
    }
    const Duration pause = has_found.value_or(false) ? kCleaningBusyPause : kCleaningIdlePause;
    const Time next = TimeAfter(SystemClock().Now(), pause);
    while (!signals.stops && signals.stopped.WaitUntil(signals.mutex, next)) continue;
    if (signals.stops) return;
  }
}

}  // namespace quern::postgres
