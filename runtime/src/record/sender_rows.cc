#include "record/sender_rows.h"

#include <algorithm>
#include <set>

namespace quern::internal {

constexpr size_t kSendersInValueMax = 16;

void SenderRows::KeepLarge(std::vector<MarkField>& fields) {
  std::erase_if(fields, [](const MarkField& field) {
    return field.table->entries.size() <= kSendersInValueMax;
  });
}

Status SenderRows::Load() {
  const StatusOr<std::vector<StoredRow>> rows = ReadAllRows();
  if (!rows.ok()) return rows.status();
  StatusOr<SendersByPath> senders = ReadSenderRows(*rows);
  if (!senders.ok()) return senders.status();
  saved_ = *std::move(senders);
  return absl::OkStatus();
}

// Marks remove entries anywhere, and append new and touched ones. So the entries that keep their order are
// found in one pass. After any other change more rows are written, and the result is still right.
void SenderRows::Compare(const std::string& path, const std::vector<MarkEntry>& entries,
                         std::vector<SenderRow>& saved, std::vector<Change>& changes) {
  std::set<uint64_t> removed;
  size_t kept = 0;
  for (SenderRow& row : saved) {
    if (kept == entries.size() || row.entry.stream != entries[kept].stream) {
      removed.insert(row.entry.stream);
      continue;
    }
    if (const MarkEntry& entry = entries[kept]; entry.mark != row.entry.mark ||
                                                entry.ticket != row.entry.ticket ||
                                                entry.life != row.entry.life) {
      row.entry = entry;
      changes.push_back({SenderKey(path, entry.stream), SenderData(row)});
    }
    saved[kept++] = row;
  }
  saved.resize(kept);
  for (; kept < entries.size(); ++kept) {
    const uint64_t stream = entries[kept].stream;
    saved.push_back({saved.empty() ? 0 : saved.back().order + 1, entries[kept]});
    changes.push_back(
        {SenderKey(path, stream), SenderData(saved.back()), /*is_new=*/removed.erase(stream) == 0});
  }
  for (const uint64_t stream : removed) changes.push_back({SenderKey(path, stream)});
}

StatusOr<PartChange> SenderRows::Collect(bool /*clears*/) {
  const std::vector<MarkField> fields = std::exchange(fields_, {});
  for (const MarkField& field : fields) saved_.try_emplace(field.path);
  const std::vector<MarkEntry> none;
  std::vector<Change> changes;
  for (auto& [path, saved] : saved_) {
    const auto field = std::ranges::find(fields, path, &MarkField::path);
    Compare(path, field == fields.end() ? none : field->table->entries, saved, changes);
  }
  if (changes.empty()) return PartChange();
  return PartChange{[this, rows = std::move(changes)]() mutable {
    for (Change& row : rows) {
      if (row.data.has_value()) {
        PutRow(std::move(row.key), *std::move(row.data), row.is_new);
      } else {
        EraseRow(std::move(row.key));
      }
    }
  }};
}

}  // namespace quern::internal
