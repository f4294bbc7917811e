#include "json_indexes.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

#include "json_sql.h"
#include "tables.h"

namespace quern::postgres {
namespace {

using internal::IndexPlan;
using internal::JsonIndex;
using IndexState = IndexList::State;

constexpr Duration kTurnTimeout = std::chrono::seconds(10);
constexpr Duration kBuildLookEvery = std::chrono::milliseconds(400);
constexpr char kQueryCanceled[] = "57014";

// Two concurrent builds on one table deadlock. The lock is that of an idle transaction on another connection, because
// a pooler keeps no lock of a session. It has no snapshot, for which a build would wait.
constexpr char kTakeTurn[] = R"(
SELECT set_config('idle_in_transaction_session_timeout', '0', true);
SELECT 1 WHERE pg_try_advisory_xact_lock(1366454894, '{schema}.grain_json'::regclass::oid::int))";
constexpr char kAwaitTurn[] = R"(
SET LOCAL lock_timeout = '2s';
SELECT pg_advisory_xact_lock(1366454894, '{schema}.grain_json'::regclass::oid::int))";

// A statement that begins so holds up no save. While it waits for another transaction, it gives way to one that does.
constexpr char kGivesWay[] = "/* quern: gives way */ ";
constexpr char kDisplace[] = R"(
SELECT pg_cancel_backend(a.pid) FROM pg_stat_activity a
WHERE a.datname = current_database() AND a.wait_event = 'virtualxid' AND starts_with(a.query, $1::text)
  AND a.pid IN (SELECT pid FROM pg_locks WHERE relation = '{schema}.grain_json'::regclass))";

// In this phase a unique index has all rows, and is enforced ("Building Indexes Concurrently" in the manual of
// CREATE INDEX; "CREATE INDEX Progress Reporting").
constexpr char kBuildBehindSnapshots[] = R"(
FROM pg_stat_progress_create_index WHERE datname = current_database() AND phase = 'waiting for old snapshots'
  AND index_relid = to_regclass(format('{schema}.%I', $1::text)))";

// An index of an earlier version refuses the JSON of such a state, so the refresh could never end.
constexpr char kLongStateWithoutJson[] = R"(
SELECT 1 FROM {schema}.grain_state s
WHERE cluster = $1 AND kind = $2 AND schema_version IS NOT NULL AND octet_length(data) > 2000
  AND NOT EXISTS (SELECT FROM {schema}.grain_json j WHERE j.cluster = $1 AND j.kind = $2 AND j.key = s.key)
LIMIT 1)";

class IndexBuild {
 public:
  IndexBuild(Session& session, const std::string& cluster, const IndexPlan& plan)
      : session_(session), cluster_(cluster), plan_(plan) {}

  // Returns true if there is nothing to do.
  StatusOr<bool> Look() {
    if (Status read = list_.Read(session_); !read.ok()) return read;
    const auto is = [this](IndexState state) {
      return [this, state](const JsonIndex& index) { return list_.StateOf(index) == state; };
    };
    if (only_enforces_ && std::ranges::any_of(plan_.indexes, is(IndexState::kOutdated))) {
      const StatusOr<Rows> stuck = session_.Run(kLongStateWithoutJson, {cluster_, plan_.kind});
      if (!stuck.ok()) return stuck.status();
      only_enforces_ = stuck->size() == 0;
    }
    if (only_enforces_) return !IsUrgent();
    return list_.Unwanted().empty() && std::ranges::all_of(plan_.indexes, is(IndexState::kGood));
  }

  // Returns true if saves wait for the build.
  bool IsUrgent() const {
    return std::ranges::any_of(plan_.indexes, std::bind_front(&IndexBuild::HoldsUpSaves, this));
  }

  // `turn` is idle, and holds the lock.
  Status Run(Session& turn) {
    if (const StatusOr<bool> is_done = Look(); is_done.value_or(true)) return is_done.status();
    Status status = session_.has_pooler()
                        ? Status()
                        : session_.RunScript("SET statement_timeout = 0; SET lock_timeout = 0");
    for (const JsonIndex& index : plan_.indexes) {
      if (status.ok() && HoldsUpSaves(index)) status = Enforce(index, turn);
    }
    // Duplicates that prevent a unique index must not hold up the other indexes.
    const bool may_continue = status.ok() || absl::IsFailedPrecondition(status);
    if (may_continue && !only_enforces_) status.Update(Complete());
    return status.ok() ? Change("ANALYZE {schema}.grain_json") : status;
  }

 private:
  bool HoldsUpSaves(const JsonIndex& index) const {
    return index.is_unique && list_.StateOf(index) < IndexState::kEnforced;
  }

  // Builds a unique index, but does not wait for the old snapshots of reports and backups.
  Status Enforce(const JsonIndex& index, Session& turn) {
    const std::string name = list_.NewName(index);
    const std::string sql = CreateText(index, name);
    int waits = 0;
    Time look_at = SystemClock().Now() + kBuildLookEvery;
    const Answer answer = session_.TryScript(sql, [&] {
      if (SystemClock().Now() < look_at) return;
      turn.RenewTimeout();
      turn.TryScript("SELECT pg_stat_clear_snapshot()");
      const char* const select = waits == 0 ? "SELECT 1" : "SELECT pg_cancel_backend(pid)";
      waits += turn.Try(absl::StrCat(select, kBuildBehindSnapshots), {name}).rows.size();
      look_at = SystemClock().Now() + kBuildLookEvery;
    });
    const Status built = waits != 0 && answer.state == kQueryCanceled
                             ? Change(absl::StrCat("COMMENT ON INDEX {schema}.\"", name, "\" IS '",
                                                   kEnforcedIndexComment, "'"))
                             : EndBuild(index, name, answer);
    return built.ok() ? list_.Read(session_) : built;
  }

  // An index is dropped only after its replacement is valid, so a unique field is enforced all the time.
  Status Complete() {
    Status status = DropUnwanted();
    for (const JsonIndex& index : plan_.indexes) {
      if (!status.ok() || list_.StateOf(index) == IndexState::kGood || HoldsUpSaves(index))
        continue;
      const std::string name = list_.NewName(index);
      status = EndBuild(index, name, session_.TryScript(kGivesWay + CreateText(index, name)));
      if (status.ok()) status = list_.Read(session_);
      if (status.ok()) status = DropUnwanted();
    }
    return status;
  }

  // A failed build leaves an invalid index. After a cancellation the turn must end at once.
  Status EndBuild(const JsonIndex& index, const std::string& name, const Answer& answer) {
    Status status = ErrorOf(answer, CreateText(index, name));
    if (!status.ok() && !session_.is_lost() && answer.state != kQueryCanceled)
      session_.TryScript(DropText(name));
    return answer.state == kUniqueViolation ? internal::RepeatedValues(index) : status;
  }

  Status DropUnwanted() {
    for (const std::string& name : list_.Unwanted()) {
      if (Status dropped = Change(DropText(name)); !dropped.ok()) return dropped;
    }
    return list_.Read(session_);
  }

  static std::string DropText(const std::string& name) {
    return absl::StrCat(kGivesWay, "DROP INDEX CONCURRENTLY IF EXISTS {schema}.\"", name, "\"");
  }

  std::string CreateText(const JsonIndex& index, const std::string& name) const {
    std::vector<std::string> columns;
    for (const internal::JsonField& field : index.fields) {
      columns.push_back(IndexedText(field) + " NULLS FIRST");
      if (index.is_unique && field.is_unbounded) columns.push_back(LongTextHash(field));
    }
    if (!index.is_unique) columns.emplace_back("key");
    return absl::StrCat("CREATE ", index.is_unique ? "UNIQUE " : "", "INDEX CONCURRENTLY \"", name,
                        "\" ON {schema}.grain_json (", absl::StrJoin(columns, ", "),
                        ") WHERE cluster = ", TextLiteral(cluster_),
                        " AND kind = ", TextLiteral(plan_.kind));
  }

  Status Change(const std::string& sql) { return ErrorOf(session_.TryScript(sql), sql); }

  Status ErrorOf(const Answer& answer, const std::string& sql) {
    if (answer.state != "42501") return session_.ErrorOf(answer);  // insufficient_privilege
    return absl::FailedPreconditionError(absl::StrCat(
        answer.error, ": start a node once as the owner of the tables, or let that role run: ",
        InSchema(sql, session_.schema())));
  }

  Session& session_;
  const std::string& cluster_;
  const IndexPlan& plan_;
  IndexList list_{cluster_, plan_};
  // Saves wait for a plan that only has unique fields, so all else is left to the next one.
  bool only_enforces_ =
      !plan_.drops_others && std::ranges::all_of(plan_.indexes, &JsonIndex::is_unique);
};

StatusOr<bool> TakeTurn(Session& turn, bool is_urgent) {
  const Answer taken = turn.TryScript(absl::StrCat(kNoTransactionTimeout, ";", kTakeTurn));
  if (Status failed = turn.ErrorOf(taken); !failed.ok()) return failed;
  if (taken.rows.size() != 0 || !is_urgent) return taken.rows.size() != 0;
  const StatusOr<Rows> displaced = turn.Run(kDisplace, {kGivesWay});
  if (!displaced.ok()) return displaced.status();
  if (displaced->size() == 0) return false;
  if (Status failed = turn.ErrorOf(turn.TryScript(kAwaitTurn)); !failed.ok()) return failed;
  return true;
}

}  // namespace

StatusOr<bool> BuildIndexes(Session& session, const Database& database, const IndexPlan& plan) {
  IndexBuild build(session, database.cluster, plan);
  if (StatusOr<bool> is_done = build.Look(); is_done.value_or(true)) return is_done;
  StatusOr<bool> has_turn = false;
  const Status built = database.Alone(kTurnTimeout, [&](Session& turn) {
    if (Status begun = turn.Begin(); !begun.ok()) return begun;
    has_turn = TakeTurn(turn, build.IsUrgent());
    const Status status = has_turn.value_or(false) ? build.Run(turn) : has_turn.status();
    turn.RenewTimeout();
    return turn.End(status);
  });
  if (!built.ok()) return built;
  return has_turn;
}

}  // namespace quern::postgres
