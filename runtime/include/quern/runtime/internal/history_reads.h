// The message with which the HTTP port follows the history of a grain. Every grain
// takes it, like WakeState. These structs are the format on the wire. Users never include this header.

#ifndef QUERN_RUNTIME_INTERNAL_HISTORY_READS_H_
#define QUERN_RUNTIME_INTERNAL_HISTORY_READS_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/clock.h"

namespace quern::internal {

// A page ends with the event that exceeds this size.
inline constexpr size_t kFollowedPageBytes = 128 << 10;

struct ReadHistory {
  static constexpr std::string_view kQuernName = "quern.ReadHistory";
  uint64_t after = 0;
  bool waits =
      false;  // the answer is empty, and comes once the last number may differ from `after`
};

struct PastEvent {
  uint64_t number = 0;
  WallTime time = {};
  std::string type = {};
  std::string data = {};
};

struct HistoryPage {
  static constexpr std::string_view kQuernName = "quern.HistoryPage";
  uint64_t last = 0;                   // of the stored events, even if it is deleted
  std::vector<PastEvent> events = {};  // without the deleted ones
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_HISTORY_READS_H_
