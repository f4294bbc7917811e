// The marks in the record of a grain that belong to the runtime (docs/internals/record-parts.md). Every store
// keeps marks, and so does an older program, so these need no new format.
//
// Users never include this header. Pure functions.

#ifndef QUERN_RUNTIME_INTERNAL_RECORD_MARKS_H_
#define QUERN_RUNTIME_INTERNAL_RECORD_MARKS_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "quern/runtime/internal/layout.h"
#include "quern/runtime/state_store.h"

namespace quern::internal {

// Says that the data are empty, or only the Marks of a cleared value. An older program keeps it while it
// saves other data, so its number is their checksum.
inline constexpr std::string_view kClearedMark = "quern.cleared";

inline constexpr std::string_view kLastEventMark = "quern.events.last";
inline constexpr std::string_view kDeletedEventsMark = "quern.events.deleted";
// The number of the last events that the data do not reflect.
inline constexpr std::string_view kReplayMark = "quern.events.replay";

// The name of this mark continues with the stored replies.
inline constexpr std::string_view kRepliesMarkPrefix = "quern.replies,";

inline void MarkAsCleared(StateSnapshot& snapshot) {
  snapshot.marks[std::string(kClearedMark)] = uint64_t{ChecksumOfValue(snapshot.data)} + 1;
}

inline bool IsClearedValue(const StateSnapshot& snapshot) {
  const auto mark = snapshot.marks.find(std::string(kClearedMark));
  return mark != snapshot.marks.end() &&
         mark->second == uint64_t{ChecksumOfValue(snapshot.data)} + 1;
}

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_RECORD_MARKS_H_
