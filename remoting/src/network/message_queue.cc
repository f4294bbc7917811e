#include "network/message_queue.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <utility>

#include "frame/fields.h"

namespace quern::remoting {
namespace {

// The beginning of a message in a block. Its type name, fields and body follow.
struct Record {
  uint8_t repeat_bytes;  // 0; a repeat consists of its size in this byte, and its body
  uint8_t type_bytes;    // 0: a reply
  bool is_ask;
  bool is_error;
  bool is_large;
  uint32_t overhead;  // its cost without the body in the block
  uint32_t fields_bytes;
  uint32_t body_bytes;
  uint64_t flow_or_request;  // of a message, and of a reply
  uint64_t pair_or_channel;
  Time::rep deadline;
  const std::string* layouts;

  size_t bytes() const { return sizeof(Record) + type_bytes + fields_bytes + body_bytes; }
};

// Up to this size a message is put together first, because that is cheaper than appending its parts.
constexpr size_t kShortRecordBytes = 255;

Record RecordAt(const std::string& block, size_t at) {
  Record record;
  std::memcpy(&record, block.data() + at, sizeof record);
  return record;
}

size_t RepeatBytesAt(const std::string& block, size_t at) {
  return static_cast<uint8_t>(block[at]);
}

[[gnu::noinline]] void AppendLong(const Record record, std::string_view type,
                                  std::string_view fields, std::string_view body,
                                  std::string* block) {
  block->append(reinterpret_cast<const char*>(&record), sizeof record);
  block->append(type).append(fields).append(body);
}

}  // namespace

bool MessageQueue::PushRepeat(std::string_view body) {
  const size_t bytes = 1 + body.size();
  if (blocks_.empty() || bytes > kShortRecordBytes) return false;
  std::string& block = blocks_.back();
  if (block.capacity() - block.size() < bytes) return false;
  std::array<char, kShortRecordBytes> memory;
  memory[0] = static_cast<char>(bytes);
  CopyText(body, &memory[1]);
  block.append(memory.data(), bytes);
  ++size_;
  return true;
}

void MessageQueue::Push(const QueuedMessage& message, std::string& body, uint64_t run) {
  const EncodedMessage& encoded = message.encoded;
  const bool is_reply = encoded.type_name.empty();
  if (message.is_large) run = 0;
  if (run != 0 && run == last_run_ && encoded.layouts == last_layouts_ && PushRepeat(body)) return;
  last_run_ = run;
  last_layouts_ = encoded.layouts;
  const std::string_view copied = message.is_large ? std::string_view() : body;
  const Record record{.repeat_bytes = 0,
                      .type_bytes = static_cast<uint8_t>(encoded.type_name.size()),
                      .is_ask = message.is_ask,
                      .is_error = message.is_error,
                      .is_large = message.is_large,
                      .overhead = static_cast<uint32_t>(message.cost - copied.size()),
                      .fields_bytes = static_cast<uint32_t>(encoded.fields.size()),
                      .body_bytes = static_cast<uint32_t>(copied.size()),
                      .flow_or_request = is_reply ? encoded.request_id : encoded.flow,
                      .pair_or_channel = is_reply ? message.channel : message.pair,
                      .deadline = encoded.deadline.time_since_epoch().count(),
                      .layouts = encoded.layouts};
  const size_t bytes =
      sizeof record + encoded.type_name.size() + encoded.fields.size() + copied.size();
  if (blocks_.empty() || blocks_.back().capacity() - blocks_.back().size() < bytes) {
    AddBlock(bytes);
  }
  std::string& block = blocks_.back();
  if (bytes <= kShortRecordBytes) {
    std::array<char, kShortRecordBytes> memory;
    std::memcpy(memory.data(), &record, sizeof record);
    CopyText(copied, CopyText(encoded.fields, CopyText(encoded.type_name, &memory[sizeof record])));
    block.append(memory.data(), bytes);
  } else {
    AppendLong(record, encoded.type_name, encoded.fields, copied, &block);
  }
  if (message.is_large) large_.Push(std::exchange(body, {}));
  ++size_;
}

// The first block is only as large as the last batch, because each message may be taken alone.
[[gnu::noinline]] void MessageQueue::AddBlock(size_t bytes) {
  constexpr size_t kFirstBlockBytes = 4096;
  const size_t next =
      blocks_.empty() ? std::min(spliced_bytes_, kFirstBlockBytes) : 4 * blocks_.back().capacity();
  blocks_.Push(buffers_->Take(std::max(bytes, std::min(next, limits::kBatchBytesSoft))));
}

void MessageQueue::Splice(MessageQueue& other) {
  if (other.empty()) return;
  other.spliced_bytes_ =
      other.blocks_.size() == 1 ? other.blocks_.back().size() : other.blocks_.back().capacity();
  last_run_ = 0;
  blocks_.Splice(other.blocks_);
  large_.Splice(other.large_);
  size_ += std::exchange(other.size_, 0);
}

uint64_t MessageQueue::CountTells() {
  uint64_t tells = 0;
  size_t at = at_;
  size_t whole_offset = repeated_offset_;
  for (const std::string& block : blocks_) {
    while (at < block.size()) {
      const size_t repeat_bytes = RepeatBytesAt(block, at);
      if (repeat_bytes == 0) whole_offset = at;
      const Record record = RecordAt(block, whole_offset);
      if (IsProgramTell(record.is_ask, {&block[whole_offset + sizeof record], record.type_bytes}))
        ++tells;
      at += repeat_bytes == 0 ? record.bytes() : repeat_bytes;
    }
    at = 0;
  }
  return tells;
}

QueuedMessage MessageQueue::Front() {
  const std::string& block = blocks_.front();
  const size_t repeat_bytes = RepeatBytesAt(block, at_);
  if (repeat_bytes == 0) repeated_offset_ = at_;
  const Record record = RecordAt(block, repeated_offset_);
  const char* const type = block.data() + repeated_offset_ + sizeof record;
  const char* const fields = type + record.type_bytes;
  const std::string_view body =
      repeat_bytes == 0 ? std::string_view(fields + record.fields_bytes, record.body_bytes)
                        : std::string_view(block.data() + at_ + 1, repeat_bytes - 1);
  const bool is_reply = record.type_bytes == 0;
  return {.encoded = {.type_name = {type, record.type_bytes},
                      .fields = {fields, record.fields_bytes},
                      .body = record.is_large ? std::string_view(large_.front()) : body,
                      .request_id = is_reply ? record.flow_or_request : 0,
                      .deadline = Time(Duration(record.deadline)),
                      .flow = is_reply ? 0 : record.flow_or_request,
                      .layouts = record.layouts},
          .pair = is_reply ? 0 : record.pair_or_channel,
          .channel = is_reply ? record.pair_or_channel : 0,
          .cost = static_cast<uint32_t>(record.overhead + body.size()),
          .is_ask = record.is_ask,
          .is_error = record.is_error,
          .is_large = record.is_large};
}

// The next message lies in the block of the last one, whose texts are therefore still valid.
bool MessageQueue::NextRepeats(QueuedMessage* last) {
  if (at_ == 0) return false;
  const size_t repeat_bytes = RepeatBytesAt(blocks_.front(), at_);
  if (repeat_bytes == 0) {
    const QueuedMessage next = Front();
    const auto is_plain = [](const QueuedMessage& message) {
      return !message.is_ask && !message.is_large && message.encoded.deadline == kNever;
    };
    if (!is_plain(next) || !is_plain(*last) || next.encoded.layouts != last->encoded.layouts ||
        !IsSameText(next.encoded.type_name, last->encoded.type_name)) {
      return false;
    }
    *last = next;
    return true;
  }
  last->cost += static_cast<uint32_t>(repeat_bytes - 1 - last->encoded.body.size());
  last->encoded.body = {blocks_.front().data() + at_ + 1, repeat_bytes - 1};
  return true;
}

void MessageQueue::Pop(const QueuedMessage& front) {
  --size_;
  if (front.is_large) large_.Pop();
  const std::string_view last = front.is_large ? front.encoded.fields : front.encoded.body;
  at_ = static_cast<size_t>(last.data() - blocks_.front().data()) + last.size();
  if (at_ == blocks_.front().size()) DropBlock();
}

[[gnu::noinline]] void MessageQueue::DropBlock() {
  buffers_->Give(blocks_.Pop());
  at_ = 0;
}

}  // namespace quern::remoting
