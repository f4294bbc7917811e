// A queue of bytes in pooled buffers. An empty queue holds no buffer. Used by one owner.

#ifndef QUERN_REMOTING_SRC_ASIO_BYTE_QUEUE_H_
#define QUERN_REMOTING_SRC_ASIO_BYTE_QUEUE_H_

#include <cstddef>
#include <span>
#include <string>
#include <string_view>

#include "asio/trimmed_pool.h"
#include "base/fifo.h"

namespace quern::remoting {

class ByteQueue {
 public:
  explicit ByteQueue(TrimmedPool& pool) : pool_(pool) {}

  bool empty() const { return bytes_ == 0; }
  size_t bytes() const { return bytes_; }

  // Copies `bytes` to the end. They may be split over several buffers.
  void Append(std::string_view bytes);

  // Moves `buffer` to the end. It is never split, but a small one may be joined to the last.
  void Push(std::string buffer);

  // Fills `parts` with the first buffers, and returns those that it has filled.
  std::span<std::string_view> Peek(std::span<std::string_view> parts);

  // Removes the first `count` bytes.
  void Consume(size_t count);

  // Return the first buffer; Pop() also removes it. The queue must not be empty.
  std::string_view Front() { return std::string_view(buffers_.front()).substr(consumed_); }
  std::string Pop();

  // Removes and returns all bytes.
  std::string PopAll();

 private:
  size_t SpareBytes();

  TrimmedPool& pool_;
  Fifo<std::string> buffers_;
  size_t consumed_ = 0;  // of the first buffer
  size_t bytes_ = 0;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_ASIO_BYTE_QUEUE_H_
