#include "quern/cluster/internal/state_page.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_split.h>

#include "grain_state_record.h"
#include "quern/cluster/internal/blocking_calls.h"
#include "quern/runtime/internal/kind_tables.h"

namespace quern::cluster::internal {
namespace {

using quern::internal::BlockFor;
using quern::internal::KindTables;
using quern::internal::StoredRevision;

constexpr size_t kUnseekablePageStates = 4096;
constexpr size_t kUnseekablePageBytes = 16 << 20;

Status NoPageCursor() {
  return absl::InvalidArgumentError("`after` is not from an earlier answer");
}

// A store of the program may pass on the tables of another one, and yet change its records.
KindTables* SeekableTablesOf(StateStore& store) {
  const std::vector<KindTables*> tables = KindTables::Of(store);
  return store.row_store() != nullptr && tables.size() == 1 ? tables.front() : nullptr;
}

StatusOr<StatePage> SeekStatePage(KindTables& tables, const std::string& kind,
                                  const std::string& after, size_t count, Duration timeout) {
  auto rows = BlockFor<std::vector<StoredRevision>>(
      timeout, [&](auto done) { tables.ReadStates(kind, after, count, timeout, done); });
  if (!rows.ok()) return rows.status();
  StatePage page{.cursor = rows->empty() ? "" : rows->back().key};
  for (StoredRevision& row : *rows) {
    page.entries.push_back(
        {{.id = GrainId(kind, row.key), .exists = true, .snapshot = std::move(row.state)},
         row.key});
  }
  return page;
}

// A scan can begin only at one of its own pages, so a place also names the last record that was taken from that page.
struct ScanPlace {
  static StatusOr<ScanPlace> Parse(const std::string& cursor) {
    if (cursor.empty()) return ScanPlace();
    const std::vector<std::string> parts = absl::StrSplit(cursor, absl::MaxSplits(' ', 2));
    uint64_t revision = 0;
    if (parts.size() != 3 || !absl::SimpleAtoi(parts[0], &revision)) return NoPageCursor();
    return ScanPlace{.page = parts[2], .key = parts[1], .revision = revision};
  }
  std::string ToString() const { return absl::StrCat(revision, " ", key, " ", page); }

  std::string page = {};
  std::string key = {};  // it has no blanks
  uint64_t revision = 0;
};

// NATS scans in the order of the revisions, and etcd in that of the keys. A page that has both orders does not show
// which one counts, so a record is dropped only if it precedes the place in both.
void DropRecordsUpTo(const ScanPlace& place, std::vector<Record>& records) {
  const bool by_revision = std::ranges::is_sorted(records, {}, &Record::revision);
  if (!by_revision) std::ranges::sort(records, {}, &Record::key);
  const bool by_key = std::ranges::is_sorted(records, {}, &Record::key);
  std::erase_if(records, [&](const Record& record) {
    return (!by_revision || record.revision <= place.revision) &&
           (!by_key || record.key <= place.key);
  });
}

}  // namespace

StatusOr<StatePage> ReadStatePage(StateCatalog& catalog, const std::string& kind,
                                  const std::string& cursor, size_t count, Duration timeout) {
  if (!cursor.empty() && !GrainId(kind, cursor).Validate().ok()) return NoPageCursor();
  if (KindTables* const tables = SeekableTablesOf(catalog.store())) {
    StatusOr<StatePage> page = SeekStatePage(*tables, kind, cursor, count, timeout);
    // The query also needs the tables of histories, which a user of PostgreSQL may not be allowed to create.
    if (!absl::IsFailedPrecondition(page.status())) return page;
  }
  StatePage page;
  size_t bytes = 0;
  const Status listed = catalog.ForEach(kind, timeout, [&](const StoredState& state) {
    if (state.id.key <= cursor) return absl::OkStatus();
    page.entries.push_back({state, state.id.key});
    bytes += state.snapshot.data.size();
    if (page.entries.size() < kUnseekablePageStates && bytes < kUnseekablePageBytes)
      return absl::OkStatus();
    page.cursor = state.id.key;
    return absl::CancelledError("the page is full");
  });
  if (!listed.ok() && page.cursor.empty()) return listed;
  return page;
}

StatusOr<StatePage> ReadStatePage(ControlPlane& plane, const std::string& cluster,
                                  const std::string& cursor, Duration timeout) {
  const StatusOr<ScanPlace> place = ScanPlace::Parse(cursor);
  if (!place.ok()) return place.status();
  StatusOr<RecordPage> scanned = BlockFor<RecordPage>(
      timeout, [&](auto done) { plane.Scan(Table::kState, place->page, timeout, done); });
  if (!scanned.ok()) return scanned.status();
  DropRecordsUpTo(*place, scanned->records);
  StatePage page;
  if (!scanned->cursor.empty()) page.cursor = ScanPlace{.page = scanned->cursor}.ToString();
  for (const Record& record : scanned->records) {
    StatusOr<GrainId> id = IdOfStateKey(cluster, record.key);
    if (!id.ok()) continue;
    const auto state = GrainStateRecord::Parse(record.value, record.revision);
    if (!state.ok() || !state->exists()) continue;
    page.entries.push_back({{.id = *std::move(id), .exists = true, .snapshot = state->snapshot()},
                            ScanPlace{place->page, record.key, record.revision}.ToString()});
  }
  return page;
}

}  // namespace quern::cluster::internal
