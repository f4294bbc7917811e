#include "grain/record_parts.h"

#include <utility>

#include "quern/runtime/internal/json_writer.h"
#include "quern/runtime/internal/record_marks.h"

namespace quern::internal {

bool RecordParts::AreNeeded(const GrainOptions& options, const StateSnapshot& stored) {
  if (options.keep_replies != Duration::zero() || options.keep_events || options.keep_json) {
    return true;
  }
  if (stored.marks.empty()) return false;
  const auto replies = stored.marks.lower_bound(std::string(kRepliesMarkPrefix));
  return stored.marks.contains(std::string(kLastEventMark)) ||
         (replies != stored.marks.end() && replies->first.starts_with(kRepliesMarkPrefix));
}

void RecordParts::Load(const GrainOptions& options, bool exists, StateSnapshot& stored) {
  options_ = &options;
  replies_.Load(stored);
  if (options.keep_replies != Duration::zero()) {
    last_ = stored;
    if (!exists) MarkAsCleared(last_);
  }
  events_.Load(stored);
  events_.AddMarks(changes_);
}

StatusOr<std::string> RecordParts::JsonOf(const Schema* schema, std::string_view bytes) const {
  std::string json;
  if (schema == nullptr || options_ == nullptr || !options_->keep_json) return json;
  const Status written = AppendJson(JsonShape::Of(*schema), bytes, JsonStyle::kStored, &json);
  if (!written.ok()) return absl::InvalidArgumentError(written.message());
  return json;
}

StatusOr<std::string> RecordParts::JsonOfValue(const Schema* schema, const void* value) const {
  if (schema == nullptr || options_ == nullptr || !options_->keep_json) return std::string();
  std::string bytes;
  if (!WriteValue(*schema, value, &bytes)) return CannotStore("its state", NestedTooDeeply());
  return JsonOf(schema, bytes);
}

StatusOr<StateSnapshot> RecordParts::TakeChanges(const Schema* schema, const void* value) {
  StatusOr<std::string> json = JsonOfValue(schema, value);
  if (!json.ok()) return json.status();
  StateSnapshot changes;
  changes.json = *std::move(json);
  if (Status moved = events_.MoveTo(changes); !moved.ok()) return moved;
  return changes;
}

void RecordParts::AddTo(StateSnapshot& snapshot) {
  snapshot.marks.insert(changes_.marks.begin(), changes_.marks.end());
  if (options_->keep_replies != Duration::zero()) last_ = snapshot;
  AddJsonTo(snapshot);
  snapshot.events = std::exchange(changes_.events, {});
  snapshot.delete_events_to = std::exchange(changes_.delete_events_to, 0);
  replies_.AddTo(snapshot);
}

StateSnapshot RecordParts::Repeat() {
  StateSnapshot snapshot = last_;
  AddJsonTo(snapshot);
  replies_.AddTo(snapshot);
  return snapshot;
}

}  // namespace quern::internal
