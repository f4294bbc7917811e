#include "record/merged_saves.h"

#include <algorithm>
#include <iterator>
#include <tuple>
#include <utility>
#include <vector>

namespace quern::internal {
namespace {

template <typename T>
void MoveInFront(std::vector<T>& earlier, std::vector<T>& later) {
  if (earlier.empty()) return;
  std::ranges::move(later, std::back_inserter(earlier));
  later = std::move(earlier);
}

}  // namespace

void MergeSaves(StateSnapshot& earlier, StateSnapshot& later) {
  MoveInFront(earlier.events, later.events);
  later.delete_events_to = std::max(later.delete_events_to, earlier.delete_events_to);
  if (!later.rows.has_value()) return;  // it deletes all rows
  if (!earlier.rows.has_value()) earlier.rows = RowWrite{.sweeps = {RowSweep()}};
  for (const RowSweep& sweep : later.rows->sweeps) {
    if (sweep.due_before.has_value()) continue;  // a later sweep finds those rows
    std::erase_if(earlier.rows->changes, [&](const StoredRow& row) {
      return sweep.part.empty() || row.part == sweep.part;
    });
  }
  MoveInFront(earlier.rows->sweeps, later.rows->sweeps);
  MoveInFront(earlier.rows->changes, later.rows->changes);
}

void KeepLastChanges(RowWrite& write) {
  const auto place = [](const StoredRow& row) { return std::tie(row.part, row.key); };
  std::ranges::reverse(write.changes);
  std::ranges::stable_sort(write.changes, {}, place);
  write.changes.erase(std::ranges::unique(write.changes, {}, place).begin(), write.changes.end());
}

}  // namespace quern::internal
