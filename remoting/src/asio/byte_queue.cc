#include "asio/byte_queue.h"

#include <algorithm>
#include <utility>

namespace quern::remoting {
namespace {

constexpr size_t kBufferBytesMax = 64u << 10;
constexpr size_t kJoinedBytesMax = 4096;

}  // namespace

size_t ByteQueue::SpareBytes() {
  return buffers_.empty() ? 0 : buffers_.back().capacity() - buffers_.back().size();
}

void ByteQueue::Append(std::string_view bytes) {
  bytes_ += bytes.size();
  while (!bytes.empty()) {
    // Buffers grow with the queue, so many small writes need few of them.
    if (SpareBytes() == 0) buffers_.Push(pool_.Take(std::min(bytes_, kBufferBytesMax)));
    const std::string_view fitting = bytes.substr(0, SpareBytes());
    buffers_.back().append(fitting);
    bytes.remove_prefix(fitting.size());
  }
}

void ByteQueue::Push(std::string buffer) {
  if (buffer.size() <= std::min(SpareBytes(), kJoinedBytesMax)) {
    Append(buffer);
    return pool_.Give(std::move(buffer));
  }
  bytes_ += buffer.size();
  buffers_.Push(std::move(buffer));
}

std::span<std::string_view> ByteQueue::Peek(std::span<std::string_view> parts) {
  parts = parts.first(std::min(parts.size(), buffers_.size()));
  std::copy_n(buffers_.begin(), parts.size(), parts.begin());
  if (!parts.empty()) parts.front().remove_prefix(consumed_);
  return parts;
}

void ByteQueue::Consume(size_t count) {
  bytes_ -= count;
  consumed_ += count;
  while (!buffers_.empty() && consumed_ >= buffers_.front().size()) {
    consumed_ -= buffers_.front().size();
    pool_.Give(buffers_.Pop());
  }
}

std::string ByteQueue::Pop() {
  std::string buffer = buffers_.Pop();
  buffer.erase(0, std::exchange(consumed_, 0));
  bytes_ -= buffer.size();
  return buffer;
}

std::string ByteQueue::PopAll() {
  std::string all;
  for (; !empty(); Consume(Front().size())) all.append(Front());
  return all;
}

}  // namespace quern::remoting
