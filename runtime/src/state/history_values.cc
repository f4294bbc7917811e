// The functions of the values in sql.h, history_tables.h and history_archive.h that need no store.

#include "quern/runtime/internal/history_archive.h"
#include "quern/runtime/internal/json_writer.h"
#include "quern/runtime/internal/utf8.h"

namespace quern {

std::string Sql::TextOf(WallTime time) { return internal::FarTime::Of(time).Text(); }

std::string Sql::ReplaceInvalid(std::string_view text) {
  std::string valid;
  valid.reserve(text.size());
  while (!text.empty()) {
    const size_t length = text.front() == '\0' ? 0 : internal::Utf8Length(text);
    valid += length == 0 ? "\xEF\xBF\xBD" : text.substr(0, length);
    text.remove_prefix(length == 0 ? 1 : length);
  }
  return valid;
}

namespace internal {

std::string FarTime::Text() const {
  constexpr int64_t kEnd = INT64_MAX / 1'000'000;  // of microseconds, and so of all coarser units
  const bool is_end = seconds >= kEnd || seconds <= -kEnd;
  std::string quoted;
  AppendJsonTime(seconds, nanos, is_end ? JsonStyle::kStored : JsonStyle::kExact, &quoted);
  return quoted.substr(1, quoted.size() - 2);
}

size_t HistoryBytes(const StateSnapshot& snapshot) {
  constexpr size_t kBytesPerEvent = 48;  // its numbers, and the lengths of its texts
  size_t bytes = snapshot.json.size();
  for (const StoredEvent& event : snapshot.events) {
    bytes += kBytesPerEvent + event.type.size() + event.data.size() + event.json.size();
  }
  return bytes;
}

bool IsHistoryPart(const StoredState& record) {
  const std::string& kind = record.id.kind;
  return kind == kFeedPart || kind == kOffsetPart || kind == kEventPart;
}

HistoryArchive* HistoryArchive::Of(StateStore& store) {
  auto* const own = dynamic_cast<HistoryArchive*>(&store);
  return own != nullptr ? own : dynamic_cast<HistoryArchive*>(store.history());
}

}  // namespace internal
}  // namespace quern
