#include "quern/runtime/internal/record_part.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "record/record.h"
#include "record/row_formats.h"

namespace quern::internal {
namespace {

constexpr size_t kRowsPerLoad = 10'000;

// Reads a page of the store, and moves `range` behind it. Call it at the front of the queue.
StatusOr<RowPage> ReadStoredPage(Record& record, RowRange& range) {
  if (!record.image().part(range.part).has_rows) return RowPage();
  RecordHost& host = *record.host();
  if (Status saved = host.AwaitHeldSaves(); !saved.ok()) return saved;
  StatusOr<RowPage> page = host.ReadRows(record.queue().claim(), range);
  if (absl::IsAborted(page.status())) host.LoseState(page.status());
  if (page.ok() && page->has_more) range.from = page->rows.back().key + '\0';
  return page;
}

}  // namespace

RecordPart::RecordPart(GrainBase* grain, std::string_view name)
    : record_(Record::Of(*grain)), name_(name), is_member_(true) {
  record_.parts().AddMember(*this);
}

RecordPart::~RecordPart() {
  if (is_member_) record_.parts().RemoveMember(*this);
}

StatusOr<bool> RecordPart::ArrangeWakeUp(bool /*in_commit*/) {
  return absl::InternalError("the part " + name_ + " has work, and arranges no wake-up");
}

void RecordPart::NoteUnsaved() { record_.unsaved().NotePartChange(); }

bool RecordPart::keeps_rows() const { return record_.image().keeps_rows(); }
std::string_view RecordPart::head() const { return record_.image().part(name_).head; }
uint64_t RecordPart::row_count() const { return record_.image().part(name_).count; }
RecordContent& RecordPart::content() { return record_.image().content(); }

StatusOr<std::optional<StoredRow>> RecordPart::FindRow(const std::string& key) {
  StatusOr<RowPage> page = ReadRows({.from = key, .to = key});
  if (!page.ok()) return page.status();
  return page->rows.empty() ? std::nullopt : std::optional(std::move(page->rows.front()));
}

StatusOr<RowPage> RecordPart::ReadRows(RowRange range) {
  range.part = name_;
  const RecordImage& image = record_.image();
  const StoredPart& part = image.part(name_);
  if (!part.has_rows || (range.to == range.from && part.recent.contains(range.from))) {
    return image.WithRecentChanges(range, {});
  }
  const WriteQueue::Front front(record_.queue());
  for (;;) {
    const RowRange asked = range;
    StatusOr<RowPage> stored = ReadStoredPage(record_, range);
    if (!stored.ok()) return stored;
    RowPage page = image.WithRecentChanges(asked, *std::move(stored));
    if (!page.rows.empty() || !page.has_more) return page;
  }
}

StatusOr<std::vector<StoredRow>> RecordPart::ReadAllRows() {
  std::vector<StoredRow> rows;
  if (row_count() == 0) return rows;
  // The check of a release loads a record with all its rows outside a System.
  if (record_.host() == nullptr) return WithRecentRows(name_, record_.image().part(name_), {});
  const WriteQueue::Front front(record_.queue());
  RowRange range{.part = name_, .count_max = kRowsPerLoad};
  for (bool has_more = true; has_more;) {
    StatusOr<RowPage> page = ReadStoredPage(record_, range);
    if (!page.ok()) return page.status();
    std::ranges::move(page->rows, std::back_inserter(rows));
    has_more = page->has_more;
  }
  return WithRecentRows(name_, record_.image().part(name_), std::move(rows));
}

void RecordPart::set_head(std::string head) { content().parts[name_].head = std::move(head); }

void RecordPart::PutRow(std::string key, std::string data, bool is_new) {
  record_.image().PutRow({name_, std::move(key), std::move(data)}, is_new);
}

void RecordPart::EraseRow(std::string key) { record_.image().EraseRow(name_, std::move(key)); }

void RecordPart::EraseAllRows() { record_.image().EraseAllRows(name_); }

Status RecordPart::Commit(PartChange change) {
  return record_.Commit(*this, std::move(change), WriteMode::kWait);
}

Status RecordPart::CommitWhileAdmitting() { return record_.WriteImage(WriteMode::kWait); }

}  // namespace quern::internal
