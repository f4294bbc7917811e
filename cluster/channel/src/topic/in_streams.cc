#include "topic/in_streams.h"

#include <algorithm>
#include <utility>

#include "quern/channel/topic_limits.h"
#include "quern/channel/topic_name.h"
#include "quern/gossip/limits.h"

namespace quern::topic {
namespace {

using channel::v1::TopicEntry;
using channel::v1::TopicPacket;

constexpr uint64_t kNumberMax = uint64_t{1} << 62;  // so that sums cannot overflow

// This is less than the sender counts, so a sender that keeps to its window is never refused.
size_t ReceivedCostOf(const TopicEntry& entry) {
  return entry.topic().size() + entry.type().size() + entry.value().size() +
         topic_limits::kEntryOverheadBytes;
}

}  // namespace

bool InStreams::IsValid(const TopicPacket& packet) {
  return packet.stream() != 0 && packet.base() >= 1 && packet.base() <= packet.first() &&
         packet.first() < kNumberMax && packet.node().size() <= gossip::limits::kNameBytesMax &&
         std::ranges::all_of(
             packet.entries(),
             [](const TopicEntry& entry) {
               if (entry.publisher().size() > topic_limits::kPublisherBytesMax) return false;
               return (entry.topic().empty() && entry.lost() > 0) ||
                      ValidateTopic(entry.topic()).ok();
             });
}

PacketTo InStreams::OnPacket(const gossip::MemberId& from, TopicPacket& packet, Deliver deliver) {
  Stream& stream = Open(packet.stream());
  stream.from = from;
  stream.node = packet.node();
  stream.used = ++uses_;
  // Only a new stream is behind the base, because the base follows the own acknowledgements.
  if (stream.held.empty()) stream.received = std::max(stream.received, packet.base() - 1);
  const bool missing = packet.first() > stream.received + 1;
  uint64_t number = packet.first();
  for (TopicEntry& entry : *packet.mutable_entries()) {
    if (number++ != stream.received + 1) continue;
    if (stream.held_bytes >= topic_limits::kWindowBytesMax) break;
    ++stream.received;
    stream.held_bytes += ReceivedCostOf(entry);
    stream.held.push_back(std::move(entry));
  }
  Drain(stream, deliver);
  if (!stream.held.empty()) blocked_.insert(packet.stream());
  return AckOf(packet.stream(), stream, packet.round(), missing);
}

void InStreams::Resume(Deliver deliver, std::vector<PacketTo>* out) {
  // The stream that has moved least recently goes first, so that none of them starves.
  std::vector<uint64_t> order(blocked_.begin(), blocked_.end());
  std::ranges::sort(order, {}, [this](uint64_t id) { return streams_.at(id).used; });
  for (const uint64_t id : order) {
    Stream& stream = streams_.at(id);
    if (Drain(stream, deliver)) {
      stream.used = ++uses_;
      out->push_back(AckOf(id, stream, 0, /*missing=*/false));
    }
    if (stream.held.empty()) blocked_.erase(id);
  }
}

bool InStreams::HasStreamFrom(const gossip::MemberId& member) const {
  return std::ranges::any_of(streams_, [&](const auto& s) { return s.second.from == member; });
}

InStreams::Stream& InStreams::Open(uint64_t id) {
  if (streams_.size() >= topic_limits::kInboundStreamsMax && !streams_.contains(id)) {
    const auto oldest =
        std::ranges::min_element(streams_, {}, [](const auto& s) { return s.second.used; });
    blocked_.erase(oldest->first);
    streams_.erase(oldest);
  }
  return streams_[id];
}

bool InStreams::Drain(Stream& stream, Deliver deliver) {
  const size_t before = stream.held.size();
  for (; !stream.held.empty(); stream.held.pop_front()) {
    const TopicEntry& entry = stream.held.front();
    if (!deliver({entry.topic(), entry.type(), entry.value(), entry.log_sequence(), entry.lost(),
                  stream.node, entry.origin(), entry.number(), entry.outbound(), entry.publisher(),
                  entry.interrupted(), internal::SignWithNumber(entry.sign())})) {
      break;
    }
    stream.held_bytes -= ReceivedCostOf(entry);
  }
  return stream.held.size() < before;
}

PacketTo InStreams::AckOf(uint64_t id, const Stream& stream, uint64_t round, bool missing) {
  TopicPacket packet;
  packet.set_stream(id);
  packet.set_round(round);
  packet.mutable_ack()->set_received(stream.received);
  packet.mutable_ack()->set_delivered(stream.received - stream.held.size());
  packet.mutable_ack()->set_missing(missing);
  return {stream.from, packet.SerializeAsString()};
}

}  // namespace quern::topic
