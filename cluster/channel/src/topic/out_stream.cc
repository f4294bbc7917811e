#include "topic/out_stream.h"

#include <algorithm>

#include "quern/channel/v1/topic.pb.h"

namespace quern::topic {
namespace {

size_t CostOf(const Entry& entry) { return entry->size() + topic_limits::kEntryOverheadBytes; }

}  // namespace

// An entry is a packet with nothing else in it, because protobuf merges concatenated messages.
Entry EncodeEntry(const Publication& publication) {
  channel::v1::TopicPacket packet;
  channel::v1::TopicEntry& entry = *packet.add_entries();
  entry.set_topic(std::string(publication.topic));
  entry.set_type(std::string(publication.type));
  entry.set_value(std::string(publication.value));
  entry.set_log_sequence(publication.log_sequence);
  entry.set_lost(publication.lost);
  entry.set_origin(publication.origin);
  entry.set_number(publication.number);
  entry.set_outbound(publication.outbound);
  if (!publication.publisher.empty()) entry.set_publisher(std::string(publication.publisher));
  entry.set_interrupted(publication.interrupted);
  entry.set_sign(publication.sign.value_or(0));
  return std::make_shared<const std::string>(packet.SerializeAsString());
}

void OutStream::Push(Entry entry) {
  PushNotices();
  Append(std::move(entry));
}

void OutStream::Lose(const Publication& publication) {
  decltype(lost_)::key_type key(publication.topic, publication.type, publication.outbound);
  if (lost_.size() >= topic_limits::kLostTopicsMax && !lost_.contains(key))
    key = {"", "", publication.outbound};
  lost_[key] += publication.count();
}

void OutStream::PushNotices() {
  for (const auto& [key, count] : lost_) {
    const auto& [topic, type, outbound] = key;
    Append(EncodeEntry({.topic = topic, .type = type, .lost = count, .outbound = outbound}));
  }
  lost_.clear();
  if (std::exchange(interrupted_, false))
    Append(EncodeEntry({.topic = "quern", .interrupted = true}));
}

void OutStream::Append(Entry entry) {
  bytes_ += CostOf(entry);
  entries_.push_back(std::move(entry));
}

std::optional<std::string> OutStream::NextPacket(const std::string& node, size_t bytes_max) {
  if (!full()) PushNotices();
  const auto may_send = [this] {
    return sent_ < entries_.size() && sent_bytes_ < topic_limits::kWindowBytesMax;
  };
  if (!may_send()) return std::nullopt;
  std::string packet = Probe(node);
  do {
    packet += *entries_[sent_];
    sent_bytes_ += CostOf(entries_[sent_++]);
  } while (may_send() && packet.size() + entries_[sent_]->size() <= bytes_max);
  return packet;
}

std::string OutStream::Probe(const std::string& node) const {
  channel::v1::TopicPacket header;
  header.set_stream(id_);
  header.set_round(round_);
  header.set_base(base_);
  header.set_first(base_ + sent_);
  header.set_node(node);
  return header.SerializeAsString();
}

std::optional<uint64_t> OutStream::OnAck(const channel::v1::TopicPacket& packet) {
  const channel::v1::TopicAck& ack = packet.ack();
  if (packet.stream() != id_ || ack.delivered() > ack.received() ||
      ack.received() >= base_ + size()) {
    return std::nullopt;
  }
  for (; base_ <= ack.delivered(); ++base_) {
    const size_t cost = CostOf(entries_.front());
    entries_.pop_front();
    bytes_ -= cost;
    if (sent_ == 0) continue;
    --sent_;
    sent_bytes_ -= cost;
  }
  // All packets behind a lost one are answered as missing. The round makes only the first count.
  if (!ack.missing() || packet.round() != round_) return 0;
  ++round_;
  const size_t arrived = std::max(ack.received() + 1, base_) - base_;
  uint64_t again = 0;
  for (; sent_ > arrived; ++again) sent_bytes_ -= CostOf(entries_[--sent_]);
  return again;
}

}  // namespace quern::topic
