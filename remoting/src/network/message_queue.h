// A queue of encoded messages or replies, which lie one after the other in pooled buffers. A whole
// queue passes to another thread without a copy (Splice). Used by one thread at a time.
//
// A tell that differs from the one before only in its short body is a repeat, of which only the body is stored.

#ifndef QUERN_REMOTING_SRC_NETWORK_MESSAGE_QUEUE_H_
#define QUERN_REMOTING_SRC_NETWORK_MESSAGE_QUEUE_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "base/buffer_pool.h"
#include "base/fifo.h"
#include "connection/envelope.h"

namespace quern::remoting {

// A message with what the executor needs to send it.
struct QueuedMessage {
  EncodedMessage encoded{};
  uint64_t pair = 0;     // the hash of its sender and receiver
  uint64_t channel = 0;  // of a reply
  uint32_t cost = 0;
  bool is_ask = false;
  bool is_error = false;  // of a reply
  bool is_large = false;  // the body is kept apart
};

// Returns true if a stop has to report the loss of this message. An asker gets an error, and Quern's own
// protocols repeat or count their messages.
inline bool IsProgramTell(bool is_ask, std::string_view type) {
  constexpr std::string_view kOwn = "quern.";
  if (is_ask || !type.starts_with(kOwn)) return !is_ask;
  type.remove_prefix(kOwn.size());
  static constexpr std::string_view kProtocols[] = {
      "channel.", "delivery.", "outbox.", "schedule.", "topics.", "transaction.", "WorkPool."};
  for (const std::string_view protocol : kProtocols) {
    if (type.starts_with(protocol.front()) && type.starts_with(protocol)) return false;
  }
  return type != "WakeState";
}

class MessageQueue {
 public:
  explicit MessageQueue(BufferPool& buffers) : buffers_(&buffers) {}

  // Copies the message and `body`; moves `body` instead if the message is large. Messages with the same `run`,
  // unless that is 0, are tells without a deadline that differ only in their bodies and layouts.
  void Push(const QueuedMessage& message, std::string& body, uint64_t run = 0);

  // Moves all messages of `other` to the end. Pop() has not been called on `other`.
  void Splice(MessageQueue& other);

  bool empty() const { return size_ == 0; }
  // Counts the messages that pass IsProgramTell().
  uint64_t CountTells();

  // Returns the first message, which is valid until Pop().
  QueuedMessage Front();
  // Returns the body of the first message if that is large, else null. It may be moved out.
  std::string* LargeBody(const QueuedMessage& front) {
    return front.is_large ? &large_.front() : nullptr;
  }
  void Pop(const QueuedMessage& front);

  // Makes `last`, which was just popped, the first message if both are small tells of one type without a deadline.
  // Otherwise returns false.
  bool NextRepeats(QueuedMessage* last);

 private:
  bool PushRepeat(std::string_view body);
  void AddBlock(size_t bytes);
  void DropBlock();

  BufferPool* buffers_;
  Fifo<std::string> blocks_;
  Fifo<std::string> large_;
  size_t at_ = 0;               // in the first block
  size_t repeated_offset_ = 0;  // of the last whole message before that
  uint64_t last_run_ = 0;       // of the last message, if that can be repeated
  const std::string* last_layouts_ = nullptr;
  size_t spliced_bytes_ = 0;  // about what the last Splice() has taken from this queue
  size_t size_ = 0;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_NETWORK_MESSAGE_QUEUE_H_
