// The sending side of the stream to one member: go-back-N with cumulative acknowledgements. An entry
// stays until the member's subscribers have it. Messages that find no place are counted, and a notice
// takes their place in the stream, so the receiver learns of each loss exactly once and in order.
//
// Owner only.

#ifndef QUERN_CHANNEL_SRC_TOPIC_OUT_STREAM_H_
#define QUERN_CHANNEL_SRC_TOPIC_OUT_STREAM_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <utility>

#include "quern/channel/topic_limits.h"
#include "topic/publication.h"

namespace quern::channel::v1 {
class TopicPacket;
}

namespace quern::topic {

// An entry in its wire form, which the streams to all members share.
using Entry = std::shared_ptr<const std::string>;
Entry EncodeEntry(const Publication& publication);

class OutStream {
 public:
  explicit OutStream(uint64_t id) : id_(id) {}

  bool full() const { return bytes_ >= topic_limits::kStreamBytesMax; }
  bool idle() const { return entries_.empty() && lost_.empty() && !interrupted_; }
  size_t size() const { return entries_.size(); }

  // Appends an entry. The stream must not be full.
  void Push(Entry entry);
  void Lose(const Publication& publication);
  // Notes that an unknown number of messages may be missing here.
  void Interrupt() { interrupted_ = true; }

  // Returns the next packet, unless all are sent or the window is used up. `node` is the own name.
  std::optional<std::string> NextPacket(const std::string& node, size_t bytes_max);
  std::string Probe(const std::string& node) const;

  // Returns how many entries have to be sent again, or nothing if the ack is not for this stream.
  std::optional<uint64_t> OnAck(const channel::v1::TopicPacket& packet);

 private:
  void PushNotices();
  void Append(Entry entry);

  const uint64_t id_;
  std::deque<Entry> entries_;
  uint64_t base_ = 1;  // the number of entries_.front()
  size_t sent_ = 0;    // so many of entries_ are on their way
  uint64_t round_ = 0;
  size_t bytes_ = 0;
  size_t sent_bytes_ = 0;
  // By topic, type and Publication::outbound.
  std::map<std::tuple<std::string, std::string, bool>, uint64_t> lost_;
  bool interrupted_ = false;
};

}  // namespace quern::topic

#endif  // QUERN_CHANNEL_SRC_TOPIC_OUT_STREAM_H_
