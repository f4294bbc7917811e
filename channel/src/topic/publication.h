// A message on a topic with its value encoded, or the notice that such messages were lost.

#ifndef QUERN_CHANNEL_SRC_TOPIC_PUBLICATION_H_
#define QUERN_CHANNEL_SRC_TOPIC_PUBLICATION_H_

#include <cstdint>
#include <string_view>

namespace quern::topic {

// The fields are those of TopicEntry in topic.proto. The views are valid during a call.
struct Publication {
  std::string_view topic{};
  std::string_view type{};
  std::string_view value{};
  uint64_t log_sequence = 0;
  uint64_t lost = 0;
  std::string_view node{};  // the publisher's; empty for this process
};

}  // namespace quern::topic

#endif  // QUERN_CHANNEL_SRC_TOPIC_PUBLICATION_H_
