// A packet of topics with its recipient.

#ifndef QUERN_CHANNEL_SRC_TOPIC_PACKET_TO_H_
#define QUERN_CHANNEL_SRC_TOPIC_PACKET_TO_H_

#include <string>

#include "quern/gossip/member.h"

namespace quern::topic {

struct PacketTo {
  gossip::MemberId to;
  std::string bytes;
};

}  // namespace quern::topic

#endif  // QUERN_CHANNEL_SRC_TOPIC_PACKET_TO_H_
