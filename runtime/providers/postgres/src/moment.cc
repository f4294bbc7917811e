#include "moment.h"

#include <vector>

#include <absl/strings/str_cat.h>

#include "batch.h"
#include "row_sql.h"

namespace quern::postgres {
namespace {

// The first row of a listing must not wait for a sort of all others. The reader may be slow, so only
// keepalives end the snapshot of a lost host.
constexpr char kBeginMoment[] =
    "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SET LOCAL statement_timeout = 0; SET LOCAL "
    "idle_in_transaction_session_timeout = 0; SET LOCAL jit = off; SET LOCAL enable_sort = off; "
    "SET LOCAL tcp_keepalives_idle = 10; SET LOCAL tcp_keepalives_interval = 5; SET LOCAL "
    "tcp_keepalives_count = 4; "
    "SET LOCAL tcp_user_timeout = 0; ";  // it would also end the session of a slow reader

constexpr char kJsonOfState[] = R"((SELECT json::text FROM {schema}.grain_json j
  WHERE j.cluster = s.cluster AND j.kind = s.kind AND j.key = s.key))";

// A page leaves larger states out, and each of those is read by itself.
constexpr char kIfSmall[] = ", CASE WHEN length(marks) + length(data) <= 8192 THEN ";
constexpr char kFetchStates[] = "FETCH 500 FROM states";

// The last column is true if more rows follow.
constexpr char kReadRowsOfGrain[] = R"(
SELECT part, row_key, data, due_ns, has_more FROM (
  SELECT *, lead(true) OVER w AS has_more,
         sum(length(row_key) + length(data)) OVER w - length(row_key) - length(data) AS earlier
  FROM {schema}.grain_row WHERE cluster = $1 AND kind = $2 AND key = $3 AND (part, row_key) >= ($4, $5)
  WINDOW w AS (ORDER BY part, row_key ROWS UNBOUNDED PRECEDING) ORDER BY part, row_key LIMIT 2000) r
WHERE earlier < 4194304)";

// The columns are the epoch, schema version, marks, data and JSON.
StatusOr<StoredState> StateAt(const GrainId& id, const Rows& rows, int row) {
  StatusOr<StoredState> state = DecodeState(id, rows, row, 0);
  if (state.ok()) state->snapshot.json = rows.Bytes(row, 4);
  return state;
}

}  // namespace

Status Moment::Begin() {
  return session_.RunScript(absl::StrCat(kBeginMoment, kNoTransactionTimeout));
}

Status Moment::End(const Status& status) {
  session_.RenewTimeout();
  return session_.End(status);
}

StatusOr<StoredState> Moment::Find(const GrainId& id, bool with_json) {
  session_.RenewTimeout();
  const StatusOr<Rows> rows = session_.Run(
      absl::StrCat("SELECT epoch, schema_version, marks, data, ", with_json ? kJsonOfState : "''",
                   " FROM {schema}.grain_state s WHERE cluster = $1 AND kind = $2 AND key = $3"),
      {cluster_, id.kind, id.key});
  if (!rows.ok()) return rows.status();
  return rows->size() == 0 ? StoredState{.id = id} : StateAt(id, *rows, 0);
}

// A cursor leaves the connection free for the rows of each state.
Status Moment::ForEach(std::string_view kind, bool with_json,
                       absl::FunctionRef<Status(StoredState)> visit) {
  const std::string declare = absl::StrCat(
      "DECLARE states NO SCROLL CURSOR FOR SELECT epoch, schema_version", kIfSmall, "marks END",
      kIfSmall, "data END", kIfSmall, with_json ? kJsonOfState : "''",
      " END, kind, key FROM {schema}.grain_state s WHERE cluster = $1 AND schema_version IS NOT "
      "NULL AND (kind, key) <> ('quern.store', 'rows') AND ($2 = '' OR kind = $2) ORDER BY kind, "
      "key");
  Status status = session_.Run(declare, {cluster_, std::string(kind)}).status();
  while (status.ok()) {
    session_.RenewTimeout();
    const StatusOr<Rows> page = session_.Run(kFetchStates, {});
    if (!page.ok() || page->size() == 0) return page.status();
    for (int row = 0; status.ok() && row < page->size(); ++row) {
      const GrainId id(page->Bytes(row, 5), page->Bytes(row, 6));
      StatusOr<StoredState> state =
          page->IsNull(row, 3) ? Find(id, with_json) : StateAt(id, *page, row);
      status = state.ok() ? visit(*state) : state.status();
    }
  }
  return status;
}

internal::RowSource Moment::RowsOf(const GrainId& id) {
  return [this, id](const auto& take) { return ReadRows(id, take); };
}

Status Moment::ReadRows(const GrainId& id, const std::function<bool(internal::StoredRow)>& take) {
  if (!keeps_rows_) {
    session_.RenewTimeout();
    const StatusOr<bool> keeps_rows = KeepsRows(session_, cluster_);
    keeps_rows_ = keeps_rows.value_or(false);
    if (!keeps_rows_) return keeps_rows.status();
  }
  for (std::string part, from;;) {
    session_.RenewTimeout();
    const StatusOr<Rows> page =
        session_.Run(kReadRowsOfGrain, {cluster_, id.kind, id.key, part, from});
    if (!page.ok() || page->size() == 0) return page.status();
    for (int row = 0; row < page->size(); ++row) {
      part = page->Bytes(row, 0);
      from = page->Bytes(row, 1);
      const bool wants_more =
          take({part, from, std::string(page->Bytes(row, 2)), TimeAt(*page, row, 3)});
      if (!wants_more || page->IsNull(row, 4)) return absl::OkStatus();
    }
    from += '\0';  // the next possible key
  }
}

}  // namespace quern::postgres
