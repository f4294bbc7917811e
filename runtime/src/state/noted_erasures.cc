#include "state/noted_erasures.h"

#include <optional>
#include <string_view>
#include <utility>

#include "quern/runtime/internal/named_kind.h"
#include "quern/runtime/internal/record_format.h"
#include "quern/runtime/internal/state_row.h"
#include "state/export_format.h"

namespace quern::internal {
namespace {

// The module of datacenters writes these kinds and marks (docs/internals/datacenters.md).
constexpr std::string_view kWorkingCopyKinds = "quern.mirror.";
constexpr std::string_view kErasureNoteKinds = "quern.mirror.erased.";
constexpr std::string_view kMarkOfCopy = "quern.home.id:";
constexpr char kMarkOfMoved[] = "quern.home.moved";
constexpr char kMarkOfEmpty[] = "quern.home.empty";
constexpr uint64_t kEmptyAsCleared = 2;

// An import may leave a note without its data, which only matter if a hash stands for the kind.
GrainId GrainOfNote(const StoredState& note) {
  const std::string& data = note.snapshot.data;
  return {data.empty() ? note.id.kind.substr(kErasureNoteKinds.size()) : data, note.id.key};
}

// The kind and the key follow the prefix of the mark. Its number is the length of the kind.
std::optional<GrainId> GrainOfCopy(const StateSnapshot& snapshot) {
  const auto mark = snapshot.marks.lower_bound(std::string(kMarkOfCopy));
  if (mark == snapshot.marks.end() || !mark->first.starts_with(kMarkOfCopy)) return std::nullopt;
  const std::string_view name = std::string_view(mark->first).substr(kMarkOfCopy.size());
  if (mark->second > name.size()) return std::nullopt;
  return GrainId(name.substr(0, mark->second), name.substr(mark->second));
}

}  // namespace

std::string NotedErasures::KindOfNotes(const std::string& kind) {
  return DerivedKind(kErasureNoteKinds, kind);
}

// The mark of a working copy is not needed, and would leave a record that its grain refuses. The notes before any
// damage still count.
StatusOr<NotedErasures> NotedErasures::In(const Source& target, const Source& whole_export) {
  NotedErasures found;
  StatusOr<ErasedStates> erased = ErasedStates::In([&](const StateCatalog::Visitor& visit) {
    const auto mark = [&](const StoredState& state) {
      found.marks_[state.id] = LastErasureOf(state.snapshot);
      return visit(state);
    };
    const Status read = target([&](const StoredState& state) {
      const std::string& kind = state.id.kind;
      const bool is_note = kind.starts_with(kErasureNoteKinds);
      if (LastErasureOf(state.snapshot) == 0 || kind == kStoreKind ||
          kind.starts_with(kPartPrefix) || (!is_note && kind.starts_with(kWorkingCopyKinds)))
        return absl::OkStatus();
      if (is_note)
        found.notes_[state.id] = {.id = state.id, .exists = true, .snapshot = state.snapshot};
      return mark(state);
    });
    const Status compared = found.Compare(whole_export, mark);
    return compared.ok() ? read : compared;
  });
  if (!erased.ok()) return erased.status();
  found.erased_ = *std::move(erased);
  return found;
}

// Forgets the notes that the export has seen. Then each other grain gets a mark that outdates all its records, unless it
// has one of its own.
Status NotedErasures::Compare(const Source& whole_export, const StateCatalog::Visitor& mark) {
  if (notes_.empty()) return absl::OkStatus();
  Status status = whole_export([this](const StoredState& record) {
    const auto note = notes_.find(record.id);
    if (note != notes_.end() && LastErasureOf(record.snapshot) >= marks_.at(record.id))
      notes_.erase(note);
    return absl::OkStatus();
  });
  const StateSnapshot outdating = EncodeRecord({.erased = UINT64_MAX});
  for (const auto& [id, note] : notes_) {
    const GrainId grain = GrainOfNote(note);
    noted_.insert(grain);
    if (!status.ok() || marks_.contains(grain)) continue;
    outdated_.insert(grain);
    status = mark({.id = grain, .exists = true, .snapshot = outdating});
  }
  return status;
}

Status NotedErasures::Filter(const Source& source, bool adds_missing,
                             const StateCatalog::Visitor& visit) const {
  return erased_.Filter(source, adds_missing,
                        [&](const StoredState& record) { return Pass(record, visit); });
}

// The rows of a working copy have its marks.
Status NotedErasures::Pass(const StoredState& record, const StateCatalog::Visitor& visit) const {
  if (notes_.empty()) return visit(record);
  const std::optional<GrainId> copied = GrainOfCopy(record.snapshot);
  if (copied.has_value() && noted_.contains(*copied)) return absl::OkStatus();
  if (const auto note = notes_.find(record.id); note != notes_.end()) return visit(note->second);
  if (!outdated_.contains(record.id)) return visit(record);
  if (!record.snapshot.marks.contains(kMarkOfMoved)) return absl::OkStatus();
  StoredState former{.id = record.id, .exists = true};
  former.snapshot.marks = {{kMarkOfEmpty, kEmptyAsCleared}, {kMarkOfMoved, 1}};
  return visit(former);
}

}  // namespace quern::internal
