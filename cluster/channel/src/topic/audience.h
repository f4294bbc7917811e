// The subscribers of one message, in this process or on other members.

#ifndef QUERN_CHANNEL_SRC_TOPIC_AUDIENCE_H_
#define QUERN_CHANNEL_SRC_TOPIC_AUDIENCE_H_

#include <cstddef>
#include <string_view>
#include <vector>

namespace quern::topic {

// It is valid until its table changes.
template <typename Listener>
struct Audience {
  std::vector<Listener*> listeners;
  size_t other_types = 0;  // patterns that match, and want another type
  // The type and the member of a subscription to exactly this topic that wants another type.
  std::string_view conflict_type;
  std::string_view conflict_node;

  void Clear() {
    listeners.clear();
    other_types = 0;
    conflict_type = conflict_node = {};
  }
};

}  // namespace quern::topic

#endif  // QUERN_CHANNEL_SRC_TOPIC_AUDIENCE_H_
