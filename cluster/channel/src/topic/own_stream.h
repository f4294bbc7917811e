// The stream from a bridge to the subscribers in its own process. It gives them the same backlog that those
// on other members have, so a full one holds up nothing else that arrives from other datacenters.
//
// Owner only.

#ifndef QUERN_CHANNEL_SRC_TOPIC_OWN_STREAM_H_
#define QUERN_CHANNEL_SRC_TOPIC_OWN_STREAM_H_

#include <cstdint>
#include <string>
#include <vector>

#include "topic/in_streams.h"
#include "topic/out_stream.h"

namespace quern::topic {

class OwnStream {
 public:
  bool idle() const { return out_.idle(); }

  // Queues a message or a notice, or counts it as lost.
  void Push(const Publication& publication) {
    if (publication.interrupted) return out_.Interrupt();
    out_.full() ? out_.Lose(publication) : out_.Push(EncodeEntry(publication));
  }

  // Delivers as much as the subscribers take. `node` is the own name.
  void Pump(const std::string& node, InStreams::Deliver deliver) {
    std::vector<PacketTo> acks;
    in_.Resume(deliver, &acks);
    for (const PacketTo& ack : acks) OnAck(ack);
    while (const auto bytes = out_.NextPacket(node, topic_limits::kPacketBytes)) {
      channel::v1::TopicPacket packet;
      if (packet.ParseFromString(*bytes)) OnAck(in_.OnPacket({}, packet, deliver));
    }
  }

 private:
  void OnAck(const PacketTo& ack) {
    channel::v1::TopicPacket packet;
    if (packet.ParseFromString(ack.bytes)) out_.OnAck(packet);
  }

  OutStream out_{1};
  InStreams in_;
};

}  // namespace quern::topic

#endif  // QUERN_CHANNEL_SRC_TOPIC_OWN_STREAM_H_
