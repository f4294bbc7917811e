#include "quern/runtime/internal/erased_states.h"

#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "quern/runtime/codec.h"
#include "quern/runtime/internal/history_archive.h"
#include "quern/runtime/internal/record_format.h"
#include "quern/runtime/internal/row_archive.h"
#include "state/export_format.h"

namespace quern::internal {

// These have the first fields of a page of schedules and of its entries.
struct PageOfSchedules {
  std::vector<std::string> entries = {};
  int64_t latest_sent = 0;
};
struct ReceiverOfSchedule {
  std::string kind = {};
  std::string key = {};
};
struct HeadOfSchedule {
  ReceiverOfSchedule receiver = {};
};

namespace {

// Returns the record that an erasure would have left of this one, without what deduplicates.
StoredState ErasedForm(const StoredState& state, uint64_t erasure) {
  const uint64_t last = DecodeRecord(state.snapshot).value_or(RecordContent()).events.last;
  StoredState erased{.id = state.id, .exists = true};
  erased.snapshot = EncodeRecord({.events = {.last = last, .deleted = last}, .erased = erasure});
  for (const auto& mark : state.snapshot.marks) {
    if (mark.first.starts_with("quern.home.")) erased.snapshot.marks.insert(mark);
  }
  return erased;
}

// One pass over an export. It has the states of a kind before their events.
class ErasureFilter {
 public:
  ErasureFilter(const std::map<GrainId, uint64_t>& erasures, const StateCatalog::Visitor& visit)
      : outdated_(erasures), visit_(visit) {}

  Status Add(const StoredState& record) {
    if (record.id.kind == kRowsPart) return AddRows(record);
    if (record.id.kind == kEventPart) return AddEvent(record);
    if (record.id.kind == "quern.schedules.page" && record.snapshot.schema_version == 1) {
      pages_.push_back(record);
      return absl::OkStatus();
    }
    if (!IsOlder(record.id, record.snapshot)) {
      outdated_.erase(record.id);
      return visit_(record);
    }
    written_.insert(record.id);
    return visit_(ErasedForm(record, outdated_.at(record.id)));
  }

  Status Finish(bool adds_missing) {
    Status status;
    for (const auto& [id, erasure] : outdated_) {
      if (status.ok() && adds_missing && !written_.contains(id)) {
        status = visit_(ErasedForm({.id = id}, erasure));
      }
    }
    for (StoredState& page : pages_) {
      DropSchedules(page.snapshot.data);
      if (status.ok()) status = visit_(page);
    }
    return status;
  }

 private:
  bool IsOlder(const GrainId& grain, const StateSnapshot& snapshot) const {
    const auto erasure = outdated_.find(grain);
    return erasure != outdated_.end() && LastErasureOf(snapshot) < erasure->second;
  }

  // The part has the marks of its state.
  Status AddRows(const StoredState& record) const {
    std::vector<StoredRow> rows;
    const StatusOr<GrainId> grain = AppendRowsOfRecord(record, rows);
    return grain.ok() && IsOlder(*grain, record.snapshot) ? absl::OkStatus() : visit_(record);
  }

  Status AddEvent(const StoredState& record) const {
    const StatusOr<HistoryPart> part = PartOfRecord(record);
    const auto* const event = part.ok() ? std::get_if<ArchivedEvent>(&part->content) : nullptr;
    const bool is_erased = event != nullptr && outdated_.contains({part->kind, event->entry.key});
    return is_erased ? absl::OkStatus() : visit_(record);
  }

  // A page that does not parse stays, and its shard reports it.
  void DropSchedules(std::string& bytes) const {
    PageOfSchedules page;
    if (!DerivedCodec<PageOfSchedules>::Decode(bytes, &page).ok()) return;
    const auto is_erased = [this](const std::string& entry) {
      HeadOfSchedule head;
      return DerivedCodec<HeadOfSchedule>::Decode(entry, &head).ok() &&
             outdated_.contains({head.receiver.kind, head.receiver.key});
    };
    if (std::erase_if(page.entries, is_erased) == 0) return;
    bytes.clear();
    DerivedCodec<PageOfSchedules>::Encode(page, &bytes);
  }

  std::map<GrainId, uint64_t> outdated_;  // the erasures that the export has not shown so far
  const StateCatalog::Visitor& visit_;
  std::set<GrainId> written_;
  std::vector<StoredState> pages_;
};

}  // namespace

StatusOr<ErasedStates> ErasedStates::In(const Source& target) {
  ErasedStates erased;
  const Status read = target([&erased](const StoredState& state) {
    const uint64_t erasure = LastErasureOf(state.snapshot);
    if (erasure != 0 && !state.id.kind.starts_with(kPartPrefix))
      erased.erasures_[state.id] = erasure;
    return absl::OkStatus();
  });
  if (read.ok() || absl::IsDataLoss(read) || absl::IsUnimplemented(read)) return erased;
  return read;
}

Status ErasedStates::Filter(const Source& source, bool adds_missing,
                            const StateCatalog::Visitor& visit) const {
  if (erasures_.empty()) return source(visit);
  ErasureFilter filter(erasures_, visit);
  const Status read = source([&filter](const StoredState& record) { return filter.Add(record); });
  return read.ok() ? filter.Finish(adds_missing) : read;
}

}  // namespace quern::internal
