#include "row_sql.h"

#include <algorithm>
#include <utility>

#include "migrations.h"

namespace quern::postgres {
namespace {

constexpr size_t kRowPageBytesMax = 4 << 20;
constexpr size_t kRowBatchBytesMax = 64 << 20;  // the pages of a large batch are smaller

}  // namespace

std::optional<WallTime> TimeAt(const Rows& rows, int row, int column) {
  if (rows.IsNull(row, column)) return std::nullopt;
  return WallTime(Duration(static_cast<int64_t>(rows.Number(row, column))));
}

void AppendRanges(const Calls& reads, Arguments& arguments) {
  const bool are_points = std::ranges::all_of(
      reads, [](const auto& read) { return read->range->to == read->range->from; });
  const size_t page_bytes = std::min(kRowPageBytesMax, kRowBatchBytesMax / reads.size());
  const std::string above_all(internal::kRowKeyBytesMax + 1, '\xff');
  Columns<kText, kText, kBigint, kText, kBytea> starts;
  Columns<kBytea, kBigint> ends;
  for (const auto& read : reads) {
    const internal::RowRange& range = *read->range;
    starts.Add(read->claim.id.kind, read->claim.id.key, read->claim.revision, range.part,
               range.from);
    if (are_points) continue;
    ends.Add(range.to.has_value() ? *range.to : above_all,
             std::clamp<uint64_t>(range.count_max, 1, page_bytes / internal::kBytesPerRow));
  }
  starts.MoveTo(arguments);
  ends.MoveTo(arguments);
  arguments.emplace_back(Bigint(page_bytes));
}

std::vector<StatusOr<Row>> DecodePages(const Calls& reads, const Rows& rows) {
  std::vector<StatusOr<Row>> results(reads.size());
  for (int row = 0; row < rows.size(); ++row) {
    const uint64_t index = rows.Number(row, 0) - 1;
    if (index >= reads.size()) continue;
    if (!results[index].ok()) results[index] = Row{};
    if (rows.IsNull(row, 1)) continue;
    internal::RowPage& page = results[index]->page;
    page.rows.push_back({reads[index]->range->part, std::string(rows.Bytes(row, 1)),
                         std::string(rows.Bytes(row, 3)), TimeAt(rows, row, 2)});
    page.has_more = rows.Number(row, 4) != 0;
  }
  for (size_t i = 0; i < reads.size(); ++i) {
    if (results[i].ok()) continue;
    results[i] = WithReason(absl::AbortedError("read the rows of " + reads[i]->claim.id.ToString() +
                                               ": another owner has claimed or deleted its record"),
                            Reason::kStaleEpoch);
  }
  return results;
}

StatusOr<bool> KeepsRows(Session& session, const std::string& cluster) {
  const StatusOr<Rows> rows = session.Run(std::string("SELECT ") + kKeepsRows, {cluster});
  if (!rows.ok()) return rows.status();
  return rows->Number(0, 0) != 0;
}

StatusOr<std::vector<internal::WakeUp>> ReadWakeUps(Session& session, const std::string& cluster,
                                                    const internal::WakeUpRange& range) {
  const internal::WakeUp after = range.after.value_or(internal::WakeUp{WallTime::min()});
  const StatusOr<Rows> rows = session.Run(
      "SELECT * FROM {schema}.read_wake_ups($1,$2,$3,$4,$5,$6)",
      {cluster, Bigint(NanosOf(range.due_by)), Bigint(NanosOf(after.due)), after.id.kind,
       after.id.key, Bigint(std::min<uint64_t>(range.count_max, INT64_MAX))});
  if (!rows.ok()) return rows.status();
  std::vector<internal::WakeUp> wake_ups;
  wake_ups.reserve(static_cast<size_t>(rows->size()));
  for (int row = 0; row < rows->size(); ++row) {
    wake_ups.push_back(
        {TimeAt(*rows, row, 0).value_or(WallTime()), {rows->Bytes(row, 1), rows->Bytes(row, 2)}});
  }
  return wake_ups;
}

}  // namespace quern::postgres
