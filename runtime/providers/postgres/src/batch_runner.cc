#include "batch_runner.h"

#include <algorithm>
#include <utility>

#include <absl/strings/str_cat.h>

#include "batch.h"
#include "row_sql.h"
#include "tables.h"
#include "write_lists.h"

namespace quern::postgres {
namespace {

// The server compresses the values of a row of about 2,000 bytes, and jsonb can be larger than its text.
constexpr size_t kCompressedFromBytes = 1000;
// This takes the place of the first argument, so that it runs before the function.
constexpr char kClusterWithLz4[] =
    "CASE WHEN set_config('default_toast_compression', 'lz4', true) <> '' THEN $1::text END";

// TRUNCATE and a restore give the table another file, and leave all connections open. The subquery runs after the
// function, which has waited for their locks.
constexpr char kWithTableFile[] =
    "*, (SELECT pg_relation_filenode(to_regclass('{schema}.grain_state'))::bigint)";

BatchResult ResultsOf(const Calls& calls, Answer answer) {
  BatchResult result{std::move(answer)};
  if (result.is_committed()) result.rows = DecodeBatch(calls, result.answer.rows);
  return result;
}

}  // namespace

BatchResult BatchRunner::Run(Connection& connection, const Calls& calls,
                             Connection::Patience patience) {
  const Batch batch{connection, calls, patience};
  const Operation operation = calls.front()->operation;
  if (operation == Operation::kWrite) return Write(batch);
  if (operation == Operation::kWriteAll) return WriteAll(batch);
  if (operation == Operation::kClaim) return Claim(batch);
  if (operation == Operation::kReadRows) return ReadRows(batch);
  if (operation != Operation::kRetire) return Apply(batch);
  Columns<kText, kText, kBigint> records;
  for (const auto& call : calls) {
    records.Add(call->claim.id.kind, call->claim.id.key, call->claim.revision);
  }
  Arguments arguments = {cluster_};
  records.MoveTo(arguments);
  return ResultsOf(calls, Invoke(batch, "apply_retirements", arguments));
}

// A grain that turns out to have no JSON need not delete any, so its save passes a locked grain_json.
StatusOr<std::vector<LockSight>> BatchRunner::FindLocks(Connection& connection, const Calls& calls,
                                                        Connection::Patience patience) {
  std::vector<bool> uses_json;
  for (const auto& call : calls) {
    const bool has_none =
        call->json.empty() &&
        known_.Find(call->claim).value_or(KnownRecord()).json == KnownRecord::kNoJson;
    uses_json.push_back(call->operation == Operation::kWrite && has_history_ &&
                        !call->is_of_store() && !has_none);
  }
  auto sights = LookForLocks(connection, schema_, cluster_, calls, uses_json, patience);
  for (size_t i = 0; sights.ok() && i < calls.size(); ++i) {
    std::optional<KnownRecord> record = known_.Find(calls[i]->claim);
    if (!(*sights)[i].lacks_json || !record.has_value()) continue;
    record->json = KnownRecord::kNoJson;
    known_.Note(calls[i]->claim.id, *record);
  }
  return sights;
}

Status BatchRunner::UseHistory() {
  if (facts_.history.usable.ok()) has_history_ = true;
  return facts_.history.usable;
}

Answer BatchRunner::Invoke(const Batch& batch, const char* function, const Arguments& arguments) {
  const bool compresses = facts_.has_lz4 && std::ranges::any_of(batch.calls, [](const auto& call) {
                            return call->bytes() >= kCompressedFromBytes;
                          });
  const bool claims = batch.calls.front()->operation == Operation::kClaim;
  // The functions return only the refused writes. Plain SQL has no RAISE, but this cast fails for any row.
  const std::string columns = batch.is_atomic ? absl::StrCat("('", kStaleMember, ": ' || ok)::int")
                              : claims        ? InSchema(kWithTableFile, schema_)
                                              : "*";
  std::string sql = absl::StrCat("SELECT ", columns, " FROM \"", schema_, "\".", function, "(",
                                 compresses ? kClusterWithLz4 : "$1");
  for (size_t i = 2; i <= arguments.size(); ++i) absl::StrAppend(&sql, ",$", i);
  if (!claims) return batch.connection.RunOften(sql + ")", arguments, batch.patience);
  // Only the answer of a claim can exceed the buffers of a socket while rows are locked.
  Answer answer = batch.connection.CommitThenRead(sql + ")", arguments, batch.patience);
  if (answer.rows.size() == 0) return answer;
  // The number rises first, because another sender that finds the same file answers at once.
  if (const uint64_t file = answer.rows.Number(0, answer.rows.columns() - 1); file != table_file_) {
    ++tables_seen_;
    table_file_ = file;
  }
  return answer;
}

BatchResult BatchRunner::Apply(const Batch& batch) {
  Arguments arguments = {cluster_};
  arguments.emplace_back(Bigint(static_cast<uint64_t>(batch.calls.front()->operation)));
  AppendRecords(batch.calls, arguments);
  return ResultsOf(batch.calls, Invoke(batch, "apply", arguments));
}

BatchResult BatchRunner::Claim(const Batch& batch) {
  Columns<kText, kText, kBytea, kBigint> claims;
  for (const auto& call : batch.calls) {
    claims.Add(call->claim.id.kind, call->claim.id.key, call->claim.epoch, call->nonce);
  }
  Arguments arguments = {cluster_};
  claims.MoveTo(arguments);
  arguments.emplace_back(Boolean(probes_history()));
  BatchResult result = ResultsOf(batch.calls, Invoke(batch, "apply_claims", arguments));
  if (!result.is_committed()) return result;
  std::vector<KnownRecord> records(batch.calls.size());
  const Rows& rows = result.answer.rows;
  for (int row = 0; row < rows.size(); ++row) {
    if (!rows.IsNull(row, kOk)) continue;
    const uint64_t number = rows.Number(row, kNumber);
    if (number == 0) {
      has_history_ = true;
    } else if (number <= records.size()) {
      records[number - 1] = {.wake_at = TimeAt(rows, row, kWakeAt),
                             .may_have_rows = rows.Number(row, kHasRows) != 0};
    }
  }
  Note(batch, result, std::move(records));
  return result;
}

// All groups share one statement. If it fails, the Sender divides the batch, but never a group.
BatchResult BatchRunner::WriteAll(const Batch& groups) {
  std::vector<std::unique_ptr<Call>*> places;
  for (const auto& group : groups.calls) {
    for (std::unique_ptr<Call>& member : group->members) places.push_back(&member);
  }
  std::ranges::sort(places,
                    [](const auto* a, const auto* b) { return (*a)->claim.id < (*b)->claim.id; });
  Calls writes;
  for (std::unique_ptr<Call>* place : places) writes.push_back(std::move(*place));
  BatchResult result = Write({groups.connection, writes, groups.patience, /*is_atomic=*/true});
  for (size_t i = 0; i < places.size(); ++i) *places[i] = std::move(writes[i]);
  if (!result.is_committed()) return result;
  for (size_t i = 0; i < places.size(); ++i)
    (*places[i])->claim.revision = result.rows[i]->revision;
  result.rows.assign(groups.calls.size(), Row());
  for (size_t i = 0; i < groups.calls.size(); ++i) {
    for (const auto& member : groups.calls[i]->members)
      result.rows[i]->claims.push_back(std::move(member->claim));
  }
  return result;
}

BatchResult BatchRunner::Write(const Batch& batch) {
  // A transaction also writes grains that other processes have claimed, and only a claim shows a history.
  const auto is_foreign = [&](const auto& call) { return !known_.Find(call->claim).has_value(); };
  const bool may_have_history = has_history_ || (batch.is_atomic && probes_history() &&
                                                 std::ranges::any_of(batch.calls, is_foreign));
  WriteLists lists(may_have_history && !std::ranges::all_of(batch.calls, &Call::is_of_store),
                   seed_);
  std::vector<KnownRecord> records;
  records.reserve(batch.calls.size());
  for (const auto& call : batch.calls)
    records.push_back(lists.Add(*call, known_.Find(call->claim)));
  BatchResult result;
  const bool patches = std::ranges::any_of(batch.calls, &Call::is_patch);
  if (lists.empty() && !patches) {
    result = Apply(batch);
  } else {
    Arguments arguments = {cluster_};
    AppendRecords(batch.calls, arguments);
    lists.MoveTo(arguments);
    result =
        ResultsOf(batch.calls, Invoke(batch, patches ? "patch_writes" : "apply_writes", arguments));
  }
  Note(batch, result, std::move(records));
  return result;
}

BatchResult BatchRunner::ReadRows(const Batch& batch) {
  Arguments arguments = {cluster_};
  AppendRanges(batch.calls, arguments);
  BatchResult result{Invoke(batch, "read_rows", arguments)};
  if (result.is_committed()) result.rows = DecodePages(batch.calls, result.answer.rows);
  return result;
}

void BatchRunner::Note(const Batch& batch, const BatchResult& result,
                       std::vector<KnownRecord> records) {
  for (size_t i = 0; i < result.rows.size(); ++i) {
    if (!result.rows[i].ok()) continue;
    records[i].revision = result.rows[i]->revision;
    known_.Note(batch.calls[i]->claim.id, records[i]);
    if (facts_.has_patches) bases_.Note(*batch.calls[i], records[i].revision);
  }
}

}  // namespace quern::postgres
