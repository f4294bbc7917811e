// A message on a topic with its value encoded, or the notice that such messages were lost.

#ifndef QUERN_CHANNEL_SRC_TOPIC_PUBLICATION_H_
#define QUERN_CHANNEL_SRC_TOPIC_PUBLICATION_H_

#include <cstdint>
#include <string_view>

#include "quern/runtime/internal/sign.h"

namespace quern::topic {

// The fields are those of TopicEntry in topic.proto. The views are valid during a call.
struct Publication {
  // Returns the number of messages that it stands for.
  uint64_t count() const { return lost > 0 ? lost : 1; }

  std::string_view topic{};
  std::string_view type{};
  std::string_view value{};
  uint64_t log_sequence = 0;
  uint64_t lost = 0;
  std::string_view node{};  // the publisher's; empty for this process
  uint64_t origin = 0;
  uint64_t number = 0;
  bool outbound = false;
  std::string_view publisher{};
  bool interrupted = false;
  internal::Sign sign{};
  bool stays = false;             // in this datacenter; it is not sent
  const void* decoded = nullptr;  // a message of the subscription's type to copy; it is not sent
};

}  // namespace quern::topic

#endif  // QUERN_CHANNEL_SRC_TOPIC_PUBLICATION_H_
