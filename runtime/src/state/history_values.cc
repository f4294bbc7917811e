// The functions of the values in sql.h, history_tables.h and history_archive.h that need no store.

#include "quern/runtime/internal/history_archive.h"
#include "quern/runtime/internal/json_writer.h"

namespace quern {

std::string Sql::TextOf(WallTime time) { return internal::FarTime::Of(time).Text(); }

namespace internal {

std::string FarTime::Text() const {
  std::string quoted;
  AppendJsonTime(seconds, nanos, JsonStyle::kStored, &quoted);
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
