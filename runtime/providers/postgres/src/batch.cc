#include "batch.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "quern/runtime/internal/state_row.h"

namespace quern::postgres {
namespace {

// The ids of the types: src/include/catalog/pg_type.dat.
constexpr uint32_t kBytea = 17;
constexpr uint32_t kBigint = 20;
constexpr uint32_t kText = 25;

// The columns of apply().
enum Column : uint8_t { kNumber, kOk, kRevision, kEpoch };

constexpr size_t kEpochBytes = 32;

void AppendBig(uint64_t number, int bytes, std::string& out) {
  char digits[sizeof number];
  for (int i = 0; i < bytes; ++i) digits[i] = static_cast<char>(number >> (8 * (bytes - 1 - i)));
  out.append(digits, static_cast<size_t>(bytes));
}

// An array of one dimension in the binary format: array_recv() in src/backend/utils/adt/arrayfuncs.c.
class Array {
 public:
  Array(uint32_t type, size_t count) {
    for (const uint64_t word : {size_t{1}, size_t{0}, size_t{type}, count, size_t{1}}) {
      AppendBig(word, 4, bytes_);  // dimensions, has nulls, type, length, first index
    }
  }

  void Add(std::string_view element) {
    AppendBig(element.size(), 4, bytes_);
    bytes_.append(element);
  }
  void Add(uint64_t number) {
    AppendBig(sizeof number, 4, bytes_);
    AppendBig(number, sizeof number, bytes_);
  }
  // The bytes of two epochs compare as the epochs do.
  void Add(const Epoch& epoch) {
    AppendBig(kEpochBytes, 4, bytes_);
    for (const uint64_t part :
         {epoch.home_term, epoch.incarnation, epoch.view_version, epoch.counter}) {
      AppendBig(part, sizeof part, bytes_);
    }
  }

  std::string Take() { return std::move(bytes_); }

 private:
  std::string bytes_;
};

Epoch DecodeEpoch(std::string_view bytes) {
  uint64_t parts[4] = {};
  for (size_t i = 0; i < std::min(bytes.size(), kEpochBytes); ++i) {
    parts[i / 8] = parts[i / 8] << 8 | static_cast<uint8_t>(bytes[i]);
  }
  return {parts[0], parts[1], parts[2], parts[3]};
}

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

}  // namespace

Calls OrderBatch(Calls& calls) {
  std::ranges::stable_sort(calls,
                           [](const auto& a, const auto& b) { return a->claim.id < b->claim.id; });
  Calls later;
  for (std::unique_ptr<Call>& call : std::exchange(calls, {})) {
    const bool repeats = !calls.empty() && calls.back()->claim.id == call->claim.id;
    (repeats ? later : calls).push_back(std::move(call));
  }
  return later;
}

std::vector<std::string> EncodeBatch(const std::string& cluster, const Calls& calls) {
  std::vector<std::string> arguments = {cluster, ""};
  AppendBig(static_cast<uint64_t>(calls.front()->operation), sizeof(uint64_t), arguments.back());
  const auto add = [&](uint32_t type, const auto& element_of) {
    Array array(type, calls.size());
    for (const auto& call : calls) array.Add(element_of(*call));
    arguments.push_back(array.Take());
  };
  using View = std::string_view;
  add(kText, [](const Call& call) { return View(call.claim.id.kind); });
  add(kText, [](const Call& call) { return View(call.claim.id.key); });
  add(kBytea, [](const Call& call) { return call.claim.epoch; });
  add(kBigint, [](const Call& call) { return call.claim.revision; });
  add(kBigint, [](const Call& call) { return call.nonce; });
  add(kBigint, [](const Call& call) {
    return call.schema_version.has_value() ? uint64_t{*call.schema_version} : UINT64_MAX;
  });
  add(kBytea, [](const Call& call) { return View(call.marks); });
  add(kBytea, [](const Call& call) { return View(call.data); });
  return arguments;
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
    if (index < calls.size()) results[index] = ResultOf(*calls[index], rows, row);
  }
  return results;
}

StatusOr<StoredState> DecodeState(GrainId id, const Rows& rows, int row, int column) {
  auto marks = internal::DecodeMarks(rows.Bytes(row, column + 2));
  if (!marks.has_value() || rows.Bytes(row, column).size() != kEpochBytes) {
    return absl::DataLossError("the row of " + id.ToString() + " in PostgreSQL is malformed");
  }
  return StoredState{
      .id = std::move(id),
      .epoch = DecodeEpoch(rows.Bytes(row, column)),
      .exists = !rows.IsNull(row, column + 1),
      .snapshot = {.data = std::string(rows.Bytes(row, column + 3)),
                   .schema_version = static_cast<uint32_t>(rows.Number(row, column + 1)),
                   .marks = *std::move(marks)}};
}

}  // namespace quern::postgres
