#include "state/memory_rows.h"

#include "quern/runtime/internal/history_tables.h"

namespace quern::internal {

void MemoryRows::Part::Change(StoredRow row) {
  auto at = rows.lower_bound(row.key);
  if (at != rows.end() && at->first == row.key) {
    if (at->second.due.has_value()) keys_by_due.erase({*at->second.due, row.key});
    at = rows.erase(at);
  }
  if (!row.data.has_value()) return;
  if (row.due.has_value()) keys_by_due.emplace(*row.due, row.key);
  rows.emplace_hint(at, std::move(row.key), Row{*std::move(row.data), row.due});
}

void MemoryRows::Part::Sweep(std::optional<WallTime> due_before) {
  if (!due_before.has_value()) {
    *this = {};
    return;
  }
  for (size_t i = 0; i < kRowsPerSweep && !keys_by_due.empty(); ++i) {
    const auto first = keys_by_due.begin();
    if (first->first >= *due_before) return;
    rows.erase(first->second);
    keys_by_due.erase(first);
  }
}

void MemoryRows::Apply(const GrainId& id, std::optional<RowWrite> rows,
                       std::optional<WallTime> wake_at) {
  Entry& entry = by_id_[id];
  if (entry.wake_at != wake_at) {
    if (entry.wake_at.has_value()) wake_ups_.erase({*entry.wake_at, id});
    if (wake_at.has_value()) wake_ups_.insert({*wake_at, id});
    entry.wake_at = wake_at;
  }
  if (rows.has_value()) {
    for (const RowSweep& sweep : rows->sweeps) {
      sweep.part.empty() ? entry.parts.clear() : entry.parts[sweep.part].Sweep(sweep.due_before);
    }
    for (StoredRow& row : rows->changes) {
      Part& part = entry.parts[row.part];
      part.Change(std::move(row));
    }
  }
  std::erase_if(entry.parts, [&](const auto& part) { return !rows || part.second.rows.empty(); });
  if (entry.parts.empty() && !wake_at.has_value()) by_id_.erase(id);
}

RowPage MemoryRows::Read(const GrainId& id, const RowRange& range) const {
  RowPage page;
  const auto entry = by_id_.find(id);
  if (entry == by_id_.end() || !entry->second.parts.contains(range.part)) return page;
  const auto& rows = entry->second.parts.at(range.part).rows;
  size_t bytes = 0;
  for (auto at = rows.lower_bound(range.from); at != rows.end(); ++at) {
    if (range.to.has_value() && at->first > *range.to) break;
    page.has_more =
        !page.rows.empty() && (page.rows.size() >= range.count_max || bytes >= kHistoryPageBytes);
    if (page.has_more) break;
    page.rows.push_back({range.part, at->first, at->second.data, at->second.due});
    bytes += BytesOfRow(page.rows.back());
  }
  return page;
}

std::vector<WakeUp> MemoryRows::ReadWakeUps(const WakeUpRange& range) const {
  std::vector<WakeUp> page;
  auto at = range.after.has_value() ? wake_ups_.upper_bound(*range.after) : wake_ups_.begin();
  while (at != wake_ups_.end() && at->due <= range.due_by && page.size() < range.count_max) {
    page.push_back(*at++);
  }
  return page;
}

RowSource MemoryRows::SourceOf(const GrainId& id) const {
  const auto found = by_id_.find(id);
  const Entry* const entry = found == by_id_.end() ? nullptr : &found->second;
  return [entry](const std::function<bool(StoredRow)>& visit) {
    if (entry == nullptr) return absl::OkStatus();
    for (const auto& [name, part] : entry->parts) {
      for (const auto& [key, row] : part.rows) {
        if (!visit({name, key, row.data, row.due})) return absl::OkStatus();
      }
    }
    return absl::OkStatus();
  };
}

}  // namespace quern::internal
