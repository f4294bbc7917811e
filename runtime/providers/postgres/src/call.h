// A Call is one operation of the store, from its start until its callback. It may be sent several times:
// the row keeps the nonce of its last write, so a repetition writes the same again instead of failing.
//
// One thread uses it at a time.
//
// Only reading the nonce would prove nothing: the first attempt may still land, or be visible
// without being on a standby. The commit of the repetition waits for the standby, and so covers
// both.

#ifndef QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_CALL_H_
#define QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_CALL_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "quern/runtime/internal/history_tables.h"
#include "quern/runtime/internal/outside_scope.h"
#include "quern/runtime/internal/record_format.h"
#include "quern/runtime/internal/row_archive.h"
#include "quern/runtime/internal/row_store.h"
#include "quern/runtime/internal/state_row.h"
#include "quern/runtime/state_catalog.h"
#include "session.h"

namespace quern::postgres {

inline constexpr size_t kBatchCallsMax = 512;
inline constexpr size_t kBatchBytesMax = 4 << 20;  // a larger state travels alone
// The rows of one save. The server takes no message of 1 GiB.
inline constexpr size_t kSaveRowBytesMax = 512 << 20;

// The function apply() has the first five numbers, too.
enum class Operation : uint8_t {
  kWrite = 1,
  kClaim = 2,
  kRetire = 3,
  kFind = 4,
  kBeginRun = 5,
  kReadRows = 6,
  kJob = 7,
  kWriteAll = 8
};

// The record after a call. A write has only its revision, and a run has its number there.
struct Row {
  uint64_t revision = 0;
  StoredState state = {};
  internal::RowPage page = {};
  std::vector<internal::WakeUp> wake_ups = {};
  std::vector<StateClaim> claims = {};  // of the members
};

// Returns a callback that passes one field of the row, or the error, to `done`.
template <typename T>
auto Passing(T Row::* field, std::function<void(StatusOr<T>)> done) {
  return [field, done = std::move(done)](StatusOr<Row> row) {
    row.ok() ? done(std::move((*row).*field)) : done(row.status());
  };
}

struct Call {
  // Calls the callback, unless that has happened.
  void Answer(StatusOr<Row> result) {
    const internal::OutsideScope scope(outside);
    if (done != nullptr) std::exchange(done, nullptr)(std::move(result));
  }

  // Answers with the code that says whether it may have been applied.
  void Fail(const std::string& why) {
    Answer(may_have_run && operation != Operation::kReadRows
               ? absl::DeadlineExceededError("the outcome is unknown: " + why)
               : WithReason(absl::UnavailableError(why), Reason::kStorageUnavailable));
  }

  size_t state_bytes() const { return (is_patch ? 0 : data.size()) + marks.size() + history_bytes; }
  size_t bytes() const { return state_bytes() + row_bytes; }
  // Returns true for the store's own records, such as its lease. They have no JSON.
  bool is_of_store() const { return claim.id.kind == internal::kStoreKind; }
  std::string LockedText() const {
    return "another session of PostgreSQL has locked a row or table of " + claim.id.ToString() +
           ": pg_stat_activity shows whether it is an open transaction or waits for a standby";
  }

  Operation operation = Operation::kFind;
  StateClaim claim = {};
  std::optional<uint32_t> schema_version = {};  // none: the write clears the state
  std::string data = {};
  std::string marks = {};
  uint64_t last_erasure = 0;  // as LastErasureOf()
  std::string json = {};
  std::vector<StoredEvent> events = {};
  uint64_t delete_events_to = 0;
  size_t history_bytes = 0;
  std::optional<internal::RowWrite> rows = {};
  size_t row_bytes = 0;
  std::optional<WallTime> wake_at = {};
  std::unique_ptr<internal::RowRange> range = nullptr;
  // The writes of a kWriteAll, whose `row_bytes` count all their bytes. They have no callbacks.
  std::vector<std::unique_ptr<Call>> members = {};
  // A job runs by itself, and again if it loses its connection.
  std::function<StatusOr<Row>(Session&)> job = nullptr;
  std::function<void(StatusOr<Row>)> done = nullptr;

  uint64_t nonce = 0;  // below 2^63
  Time deadline = {};
  bool may_have_run = false;
  bool is_patch = false;  // the server has `data` already, and `marks` begin with a patch
  size_t batch_max = kBatchCallsMax;  // it falls while a failing batch is divided
  int deferrals = 0;                  // because of locks
  Time deferred_until = {};
  OutsideWork outside = {};
};

inline size_t BytesOf(const internal::RowWrite& rows) {
  size_t bytes = rows.sweeps.size() * internal::kBytesPerRow;
  for (const internal::StoredRow& row : rows.changes) {
    bytes += row.part.size() + internal::BytesOfRow(row);
  }
  return bytes;
}

// Returns the write of a state.
inline Call WriteOf(StateClaim claim, StateSnapshot snapshot) {
  const size_t history_bytes = internal::HistoryBytes(snapshot);
  const size_t row_bytes = snapshot.rows.has_value() ? BytesOf(*snapshot.rows) : 0;
  return {.claim = std::move(claim),
          .schema_version = snapshot.schema_version,
          .data = std::move(snapshot.data),
          .marks = internal::EncodeMarks(snapshot.marks),
          .last_erasure = internal::LastErasureOf(snapshot),
          .json = std::move(snapshot.json),
          .events = std::move(snapshot.events),
          .delete_events_to = std::min(snapshot.delete_events_to, internal::kEventNumberMax),
          .history_bytes = history_bytes,
          .rows = std::move(snapshot.rows),
          .row_bytes = row_bytes,
          .wake_at = snapshot.wake_at};
}

using Calls = std::vector<std::unique_ptr<Call>>;

}  // namespace quern::postgres

#endif  // QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_CALL_H_
