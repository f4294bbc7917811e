#include "record/record_image.h"

#include <algorithm>
#include <chrono>

#include <absl/strings/str_cat.h>

#include "quern/runtime/check.h"
#include "quern/runtime/internal/scrub.h"
#include "quern/runtime/stored_map.h"

namespace quern::internal {
namespace {

constexpr size_t kRecentRowsBytesMax = 512;
constexpr size_t kInlineRowBytes = 32;  // beside its key and data

size_t RecentBytesOf(const StoredPart& part) {
  size_t bytes = 0;
  for (const auto& [key, row] : part.recent) {
    bytes += kInlineRowBytes + key.size() + (row.data.has_value() ? row.data->size() : 0);
  }
  return bytes;
}

}  // namespace

RecordImage::Additions& RecordImage::additions() {
  if (additions_ == nullptr) additions_ = std::make_unique<Additions>();
  return *additions_;
}

void RecordImage::SetNewEvents(std::vector<StoredEvent> events, uint64_t delete_to) {
  Additions& next = additions();
  QUERN_DCHECK(next.events.empty());
  next.events = std::move(events);
  next.delete_events_to = delete_to;
}

// The time orders two erasures even if the record was deleted between them.
void RecordImage::NoteErasure(WallTime now) {
  const int64_t seconds = now.time_since_epoch() / std::chrono::seconds(1);
  content_.erased =
      std::max(content_.erased + 1, static_cast<uint64_t>(std::max<int64_t>(seconds, 0)));
}

const StoredPart& RecordImage::part(std::string_view name) const {
  static const auto* const none = new StoredPart();
  const auto found = content_.parts.find(name);
  return found == content_.parts.end() ? *none : found->second;
}

void RecordImage::PutRow(StoredRow row, bool is_new) {
  QUERN_CHECK(row.key.size() <= kRowKeyBytesMax);
  StoredPart& part = content_.parts[row.part];
  InlineRow& recent =
      part.recent.try_emplace(std::move(row.key), InlineRow{.shadows = !is_new}).first->second;
  QUERN_DCHECK(row.due.has_value() || !is_new || !recent.data.has_value());
  recent.data = std::move(row.data);
  recent.due = row.due;
  part.last_due = std::max(part.last_due, row.due);
  if (is_new) ++part.count;
}

void RecordImage::EraseRow(const std::string& name, std::string key) {
  StoredPart& part = content_.parts[name];
  QUERN_CHECK(part.count != 0);
  if (--part.count == 0) return EraseAllRows(name);
  const auto recent = part.recent.try_emplace(std::move(key), InlineRow{.shadows = true}).first;
  recent->second.data.reset();
  if (!recent->second.shadows) part.recent.erase(recent);
}

void RecordImage::EraseAllRows(const std::string& name) {
  const auto found = content_.parts.find(name);
  if (found == content_.parts.end()) return;
  if (found->second.has_rows) additions().sweeps.push_back({name});
  found->second = {.head = std::move(found->second.head)};
}

// The store does not say how many rows a sweep has deleted, so the count falls only once all have expired.
void RecordImage::ExpireRows(const std::string& name, WallTime now) {
  StoredPart& part = content_.parts[name];
  std::erase_if(part.recent, [&](const auto& row) { return row.second.due < now; });
  if (part.last_due < now) {
    if (!part.has_rows || part.count <= kRowsPerSweep) return EraseAllRows(name);
    part.count -= kRowsPerSweep;
  }
  if (part.has_rows) additions().sweeps.push_back({name, now});
}

RowPage RecordImage::WithRecentChanges(const RowRange& range, RowPage stored) const {
  const auto& recent = part(range.part).recent;
  const std::optional<std::string> to = stored.has_more ? stored.rows.back().key : range.to;
  std::erase_if(stored.rows, [&](const StoredRow& row) { return recent.contains(row.key); });
  size_t added = 0;
  for (auto row = recent.lower_bound(range.from);
       row != recent.end() && (!to.has_value() || row->first <= *to) && added <= range.count_max;
       ++row) {
    if (!row->second.data.has_value()) continue;
    stored.rows.push_back({range.part, row->first, row->second.data, row->second.due});
    ++added;
  }
  if (added != 0) std::ranges::sort(stored.rows, {}, &StoredRow::key);
  if (stored.rows.size() > range.count_max) {
    stored.rows.resize(range.count_max);
    stored.has_more = true;
  }
  return stored;
}

StatusOr<std::optional<RowWrite>> RecordImage::TakeRows() {
  std::erase_if(content_.parts, [](const auto& named) {
    return named.second.count == 0 && named.second.head.empty();
  });
  RowWrite write;
  if (additions_ != nullptr) write.sweeps.swap(additions_->sweeps);
  bool has_rows = false;
  size_t inline_bytes = 0;
  for (auto& [name, part] : content_.parts) {
    const size_t bytes = RecentBytesOf(part);
    if (keeps_rows_ && (bytes > kRecentRowsBytesMax || (scrubs_ && part.has_rows))) {
      for (auto& [key, row] : std::exchange(part.recent, {})) {
        write.changes.push_back({name, key, std::move(row.data), row.due});
      }
      part.has_rows = true;
    } else {
      inline_bytes += bytes;
    }
    has_rows |= part.has_rows;
  }
  if (inline_bytes > kStoredMapsInRecordBytesMax) {
    return absl::InvalidArgumentError(absl::StrCat(
        "its maps take ", inline_bytes, " bytes, and a store without rows holds at most ",
        kStoredMapsInRecordBytesMax, ": use SQLite or PostgreSQL"));
  }
  return has_rows ? std::optional(std::move(write)) : std::nullopt;
}

StatusOr<bool> RecordImage::TakeWrite(bool keeps_value, StateSnapshot& snapshot) {
  std::optional<RowWrite> rows;
  if (!content_.parts.empty()) {
    StatusOr<std::optional<RowWrite>> taken = TakeRows();
    if (!taken.ok()) return taken.status();
    rows = *std::move(taken);
  }
  if (std::exchange(scrubs_, false) && keeps_rows_) {
    if (!rows.has_value()) rows = RowWrite{.sweeps = {RowSweep()}};  // which says the same
    rows->sweeps.push_back({std::string(kScrubPart)});
  }
  const bool is_empty = content_.empty();
  snapshot =
      EncodeRecord(content_, keeps_value ? content_.value : std::exchange(content_.value, {}));
  if (!json_.empty()) snapshot.json = keeps_value ? json_ : std::exchange(json_, {});
  if (additions_ != nullptr) {
    snapshot.events.swap(additions_->events);
    snapshot.delete_events_to = std::exchange(additions_->delete_events_to, 0);
  }
  snapshot.rows = std::move(rows);
  if (keeps_rows_) snapshot.wake_at = content_.wake_at;
  return is_empty;
}

}  // namespace quern::internal
