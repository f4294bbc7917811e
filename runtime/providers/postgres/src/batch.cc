#include "batch.h"

#include <algorithm>
#include <optional>
#include <unordered_set>
#include <utility>

#include "array.h"
#include "patch.h"
#include "quern/runtime/internal/state_row.h"

namespace quern::postgres {

Epoch DecodeEpoch(std::string_view bytes) {
  uint64_t parts[4] = {};
  for (size_t i = 0; i < std::min(bytes.size(), kEpochBytes); ++i) {
    parts[i / 8] = parts[i / 8] << 8 | static_cast<uint8_t>(bytes[i]);
  }
  return {parts[0], parts[1], parts[2], parts[3]};
}

namespace {

// The revision must rise, and should not be used again after the database has gone back in time.
uint64_t RevisionAfter(const Call& write) {
  return write.claim.revision + 1 + (write.nonce & 65535);
}

StatusOr<Row> ResultOf(const Call& call, const Rows& rows, int row) {
  if (rows.Number(row, kOk) != 0) {
    if (call.operation == Operation::kBeginRun) return Row{rows.Number(row, kRevision)};
    StatusOr<StoredState> state = DecodeState(call.claim.id, rows, row, kEpoch);
    if (!state.ok()) return state.status();
    return Row{rows.Number(row, kRevision), *std::move(state)};
  }
  const bool writes = call.operation == Operation::kWrite;
  const char* const verb = !writes ? "claim" : call.schema_version.has_value() ? "save" : "clear";
  const Status refusal =
      rows.IsNull(row, kEpoch)
          ? WithReason(absl::AbortedError(verb + (" " + call.claim.id.ToString()) +
                                          ": its record has been deleted"),
                       Reason::kStaleEpoch)
          : internal::Refusal(verb, call.claim.id, call.claim.epoch,
                              DecodeEpoch(rows.Bytes(row, kEpoch)));
  if (!writes || !call.may_have_run) return refusal;
  // The new owner may have claimed the record after the first attempt was applied.
  return absl::DeadlineExceededError("the outcome is unknown: " + std::string(refusal.message()));
}

// BatchRunner::WriteAll() sorts the members.
Calls TakeOverlappingGroups(Calls& groups) {
  std::unordered_set<uint64_t> grains;
  const auto is_new = [&](const auto& member) {
    return grains.insert(StableHash(member->claim.id, 0)).second;
  };
  Calls later;
  for (std::unique_ptr<Call>& group : std::exchange(groups, {})) {
    const bool is_apart = std::ranges::all_of(group->members, is_new) || groups.empty();
    (is_apart ? groups : later).push_back(std::move(group));
  }
  return later;
}

}  // namespace

Calls OrderBatch(Calls& calls) {
  if (calls.front()->operation == Operation::kReadRows) return {};
  if (calls.front()->operation == Operation::kWriteAll) return TakeOverlappingGroups(calls);
  std::ranges::stable_sort(calls,
                           [](const auto& a, const auto& b) { return a->claim.id < b->claim.id; });
  Calls later;
  for (std::unique_ptr<Call>& call : std::exchange(calls, {})) {
    const bool repeats = !calls.empty() && calls.back()->claim.id == call->claim.id;
    (repeats ? later : calls).push_back(std::move(call));
  }
  return later;
}

void AppendRecords(const Calls& calls, Arguments& arguments) {
  Columns<kText, kText, kBytea, kBigint, kBigint, kBigint, kBytea, kBytea> records;
  for (const auto& call : calls) {
    const StateClaim& claim = call->claim;
    const std::optional<uint64_t> version = call->schema_version;
    records.Add(claim.id.kind, claim.id.key, claim.epoch, claim.revision, call->nonce,
                version.value_or(UINT64_MAX), call->marks, call->is_patch ? nullptr : &call->data);
  }
  records.MoveTo(arguments);
}

std::vector<StatusOr<Row>> DecodeBatch(const Calls& calls, const Rows& rows) {
  std::vector<StatusOr<Row>> results;
  results.reserve(calls.size());
  for (const auto& call : calls) {
    if (call->operation == Operation::kWrite || call->operation == Operation::kRetire) {
      results.emplace_back(Row{RevisionAfter(*call)});
    } else if (call->operation == Operation::kFind) {
      results.emplace_back(Row{.state = {.id = call->claim.id}});
    } else {
      results.emplace_back(
          absl::DataLossError("PostgreSQL has given no row for " + call->claim.id.ToString()));
    }
  }
  for (int row = 0; row < rows.size(); ++row) {
    const uint64_t index = rows.Number(row, kNumber) - 1;
    if (index >= calls.size() || rows.IsNull(row, kOk)) continue;
    results[index] = ResultOf(*calls[index], rows, row);
  }
  return results;
}

StatusOr<StoredState> DecodeState(GrainId id, const Rows& rows, int row, int column) {
  std::string_view mark_bytes = rows.Bytes(row, column + 2);
  std::optional<std::string> data = ApplyPatch(rows.Bytes(row, column + 3), mark_bytes);
  auto marks = internal::DecodeMarks(mark_bytes);
  if (!data.has_value() || !marks.has_value() || rows.Bytes(row, column).size() != kEpochBytes) {
    return absl::DataLossError("the row of " + id.ToString() + " in PostgreSQL is malformed");
  }
  return StoredState{
      .id = std::move(id),
      .epoch = DecodeEpoch(rows.Bytes(row, column)),
      .exists = !rows.IsNull(row, column + 1),
      .snapshot = {.data = *std::move(data),
                   .schema_version = static_cast<uint32_t>(rows.Number(row, column + 1)),
                   .marks = *std::move(marks)}};
}

}  // namespace quern::postgres
