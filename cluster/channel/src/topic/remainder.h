// A Remainder is what the former feed of a stored subscription has received and not delivered. These
// structs travel between nodes. The fields are numbered by their order, so new ones go to the end.

#ifndef QUERN_CHANNEL_SRC_TOPIC_REMAINDER_H_
#define QUERN_CHANNEL_SRC_TOPIC_REMAINDER_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "quern/channel/topic_limits.h"
#include "quern/runtime/internal/sign.h"

namespace quern::topic {

// A Publication that owns its bytes.
struct SpooledMessage {
  size_t bytes() const {
    return topic.size() + node.size() + value.size() + topic_limits::kEntryOverheadBytes;
  }

  std::string topic{};
  std::string node{};
  std::string value{};
  internal::Sign sign{};
  uint64_t log_sequence = 0;
  uint64_t origin = 0;  // 0: it is not checked for duplicates, or has passed that check
  uint64_t number = 0;
};

struct Remainder {
  uint64_t id = 0;
  std::vector<SpooledMessage> messages{};
  std::map<uint64_t, uint64_t> cut{};  // the last number of each origin that has passed the check
  uint64_t lost = 0;
  uint64_t interruptions = 0;  // beyond those in the record
  bool is_complete = false;    // false in all pages but the last
};

}  // namespace quern::topic

#endif  // QUERN_CHANNEL_SRC_TOPIC_REMAINDER_H_
