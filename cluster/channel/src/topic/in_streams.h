// The receiving sides of the streams from other members. They pass on each entry once and in order,
// and hold those that a blocking subscriber cannot take yet.
//
// A stream is known by its random id and not by its sender, so a hub that returns as a new member
// continues without duplicates.
//
// Owner only.

#ifndef QUERN_CHANNEL_SRC_TOPIC_IN_STREAMS_H_
#define QUERN_CHANNEL_SRC_TOPIC_IN_STREAMS_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include <absl/functional/function_ref.h>

#include "quern/channel/v1/topic.pb.h"
#include "quern/gossip/member.h"
#include "topic/packet_to.h"
#include "topic/publication.h"

namespace quern::topic {

class InStreams {
 public:
  // Returns false if the subscribers cannot take it now.
  using Deliver = absl::FunctionRef<bool(const Publication&)>;

  // Returns true if a packet that is not an ack is well formed.
  static bool IsValid(const channel::v1::TopicPacket& packet);

  // Takes the entries out of a valid packet, and returns its acknowledgement.
  PacketTo OnPacket(const gossip::MemberId& from, channel::v1::TopicPacket& packet,
                    Deliver deliver);

  // Tries the entries that are held, and appends the acknowledgements of those that have moved.
  void Resume(Deliver deliver, std::vector<PacketTo>* out);

  bool HasStreamFrom(const gossip::MemberId& member) const;

 private:
  struct Stream {
    gossip::MemberId from{};
    std::string node{};
    uint64_t received = 0;
    uint64_t used = 0;  // the value of uses_ at its last packet
    std::deque<channel::v1::TopicEntry> held{};
    size_t held_bytes = 0;
  };

  Stream& Open(uint64_t id);
  // Returns true if an entry was delivered.
  static bool Drain(Stream& stream, Deliver deliver);
  static PacketTo AckOf(uint64_t id, const Stream& stream, uint64_t round, bool missing);

  // A stream is known by its id alone, so it continues when its hub returns as another member.
  std::map<uint64_t, Stream> streams_;
  std::set<uint64_t> blocked_;
  uint64_t uses_ = 0;
};

}  // namespace quern::topic

#endif  // QUERN_CHANNEL_SRC_TOPIC_IN_STREAMS_H_
