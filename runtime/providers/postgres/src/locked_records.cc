#include "locked_records.h"

#include <algorithm>
#include <chrono>

#include <absl/strings/str_cat.h>
#include <absl/strings/str_replace.h>

#include "array.h"
#include "tables.h"

namespace quern::postgres {
namespace {

constexpr Duration kLocksLikelyFor = std::chrono::seconds(15);
constexpr Duration kRowLockAwaitedFor = std::chrono::seconds(1);  // as the functions do
constexpr Duration kFurtherRowLockAwaitedFor = std::chrono::milliseconds(100);

// A row lock is a write, whose commit would wait for the disk and the standbys.
constexpr char kLookSettings[] = R"(
SELECT set_config('lock_timeout', '10', true), set_config('synchronous_commit', 'off', true),
       set_config('enable_seqscan', 'off', true), set_config('jit', 'off', true))";

// The first column says whether the table is closed to writers. The second says whether the row is locked, and
// is null if there is none.
constexpr char kLocksInTable[] = R"(
EXISTS (SELECT FROM pg_locks WHERE relation = '{table}'::regclass
  AND database = (SELECT oid FROM pg_database WHERE datname = current_database())
  AND mode IN ('ShareLock', 'ShareRowExclusiveLock') AND locktype = 'relation'),
(SELECT (SELECT true FROM {table} WHERE {grain} FOR NO KEY UPDATE SKIP LOCKED) IS NULL
 FROM {table} WHERE {grain}))";

std::string LocksIn(const char* table) {
  return absl::StrReplaceAll(
      kLocksInTable,
      {{"{table}", table}, {"{grain}", "cluster = $1 AND kind = g.kind AND key = g.key"}});
}

LockSight SightAt(const Rows& rows, int row, const Call& call, bool uses_json) {
  const auto obstacle_at = [&](int column) {
    if (rows.Number(row, column + 1) != 0) return Obstacle::kRow;
    return rows.Number(row, column) != 0 ? Obstacle::kTable : Obstacle::kNone;
  };
  LockSight sight{obstacle_at(0), uses_json && rows.IsNull(row, 3)};
  const bool changes_json = uses_json && !(sight.lacks_json && call.json.empty());
  if (sight.obstacle == Obstacle::kNone && changes_json) sight.obstacle = obstacle_at(2);
  return sight;
}

}  // namespace

// A stronger lock of a table stops this statement, too. Other errors are left to the batch.
StatusOr<std::vector<LockSight>> LookForLocks(Connection& connection, const std::string& schema,
                                              const std::string& cluster, const Calls& calls,
                                              const std::vector<bool>& uses_json,
                                              Connection::Patience patience) {
  const bool with_json = std::ranges::count(uses_json, true) > 0;
  const std::string sql = absl::StrCat(
      "SELECT ", LocksIn("{schema}.grain_state"), ", ",
      with_json ? LocksIn("{schema}.grain_json") : "false",
      " FROM unnest($2::text[], $3::text[]) WITH ORDINALITY AS g (kind, key, i) ORDER BY i");
  Columns<kText, kText> ids;
  for (const auto& call : calls) ids.Add(call->claim.id.kind, call->claim.id.key);
  Arguments arguments = {cluster};
  ids.MoveTo(arguments);
  const Answer answer =
      connection.RunAfter(kLookSettings, InSchema(sql, schema), arguments, patience);
  if (answer.outcome == Answer::Outcome::kUnknown) return absl::UnavailableError(answer.error);
  std::vector<LockSight> sights(calls.size());
  for (size_t i = 0; i < calls.size(); ++i) {
    if (answer.outcome == Answer::Outcome::kCommitted) {
      sights[i] = SightAt(answer.rows, static_cast<int>(i), *calls[i], uses_json[i]);
    } else if (answer.is_lock_timeout() && uses_json[i] == with_json) {
      sights[i].obstacle = Obstacle::kTable;
    }
  }
  return sights;
}

void LockedRecords::NoteLockTimeout(Time now) {
  const absl::MutexLock lock(&mutex_);
  if (!are_likely(now)) records_.clear();
  likely_until_ = now + kLocksLikelyFor;
}

// The short locks of other nodes' commits do not prolong the search.
bool LockedRecords::NoteLocked(const GrainId& id, Time now) {
  const absl::MutexLock lock(&mutex_);
  const Duration locked_for = now - See(id, now).first_seen;
  if (locked_for < kRowLockAwaitedFor)
    return now < lasting_until_ && locked_for >= kFurtherRowLockAwaitedFor;
  lasting_until_ = now + kRowLockAwaitedFor;
  likely_until_ = now + kLocksLikelyFor;
  return true;
}

void LockedRecords::NoteFree(const Calls& calls) {
  const absl::MutexLock lock(&mutex_);
  for (const auto& call : calls) records_.erase(call->claim.id);
}

void LockedRecords::NoteSuspect(const GrainId& id, Time now) {
  const absl::MutexLock lock(&mutex_);
  See(id, now).is_suspect = true;
}

bool LockedRecords::IsSuspect(const GrainId& id) const {
  const absl::MutexLock lock(&mutex_);
  const auto found = records_.find(id);
  return found != records_.end() && found->second.is_suspect;
}

LockedRecords::Record& LockedRecords::See(const GrainId& id, Time now) {
  if (records_.size() >= kLockedRecordsMax) records_.clear();
  Record& record = records_.try_emplace(id, Record{now, now}).first->second;
  if (now - record.last_seen > kLocksLikelyFor) record.first_seen = now;
  record.last_seen = now;
  return record;
}

}  // namespace quern::postgres
