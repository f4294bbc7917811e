#include "record/source_marks.h"

#include <absl/strings/escaping.h>

#include "record/row_formats.h"

namespace quern::internal {

constexpr size_t kMarksInRecordMax = 32;

uint64_t SourceMarks::Get(std::string_view source) const {
  const auto found = marks_.find(source);
  return found == marks_.end() ? 0 : found->second;
}

void SourceMarks::Set(std::string_view source, uint64_t sequence) {
  const auto found = marks_.find(source);
  const uint64_t former = found == marks_.end() ? 0 : found->second;
  if (former == sequence) return;
  NoteUnsaved();
  if (!undo_from_.empty()) undo_.emplace_back(source, former);
  changes_.try_emplace(std::string(source), Change{former != 0}).first->second.sequence = sequence;
  if (former == 0) {
    marks_.emplace(source, sequence);
  } else if (sequence != 0) {
    found->second = sequence;
  } else {
    marks_.erase(found);
  }
}

void SourceMarks::EndUpdate(bool undo) {
  std::vector<size_t> from = std::exchange(undo_from_, {});  // so that Set() notes nothing
  for (; undo && undo_.size() > from.back(); undo_.pop_back())
    Set(undo_.back().first, undo_.back().second);
  from.pop_back();
  if (from.empty()) undo_.clear();
  undo_from_ = std::move(from);
}

Status SourceMarks::Load() {
  // Older programs have stored marks of 0, too.
  std::erase_if(content().marks, [](const auto& mark) { return mark.second == 0; });
  std::map<std::string, uint64_t> stored = content().marks;
  const StatusOr<std::vector<StoredRow>> rows = ReadAllRows();
  if (!rows.ok()) return rows.status();
  if (Status added = AddMarkRows(*rows, stored); !added.ok()) return added;
  marks_.insert(stored.begin(), stored.end());
  // The grain's constructor may have set marks.
  for (auto& [source, change] : changes_) change = {stored.contains(source), Get(source)};
  return absl::OkStatus();
}

StatusOr<PartChange> SourceMarks::Collect(bool clears) {
  if (clears) {
    marks_.clear();
    changes_.clear();
    return PartChange{[this] {
      content().marks.clear();
      EraseAllRows();
    }};
  }
  const bool has_grown = content().marks.size() > kMarksInRecordMax && keeps_rows();
  if (changes_.empty() && !has_grown) return PartChange();
  for (const auto& [source, change] : changes_) {
    if (change.sequence == 0 || !IsReservedMark(source)) continue;
    return absl::InvalidArgumentError("the source \"" + absl::CHexEscape(source.substr(0, 64)) +
                                      "\" of a mark is reserved: give it another name");
  }
  return PartChange{[this, changes = std::exchange(changes_, {})] { Apply(changes); }};
}

void SourceMarks::Apply(const Changes& changes) {
  std::map<std::string, uint64_t>& in_record = content().marks;
  for (const auto& [source, change] : changes) {
    const bool is_row = change.was_saved && row_count() != 0 && !in_record.contains(source);
    if (is_row && change.sequence != 0) {
      PutRow(source, std::to_string(change.sequence), /*is_new=*/false);
    } else if (is_row) {
      EraseRow(source);
    } else if (change.sequence != 0) {
      in_record[source] = change.sequence;
    } else {
      in_record.erase(source);
    }
  }
  if (in_record.size() <= kMarksInRecordMax || !keeps_rows()) return;
  std::erase_if(in_record, [this](const auto& mark) {
    if (mark.first.size() > kRowKeyBytesMax || IsReservedMark(mark.first)) return false;
    PutRow(mark.first, std::to_string(mark.second), /*is_new=*/true);
    return true;
  });
}

}  // namespace quern::internal
