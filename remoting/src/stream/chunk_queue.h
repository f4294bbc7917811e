// A queue of bytes in pooled buffers of at most one frame. Small chunks are joined, so that they
// share a frame, and so that the memory stays within about twice the bytes. Used by one owner.

#ifndef QUERN_REMOTING_SRC_STREAM_CHUNK_QUEUE_H_
#define QUERN_REMOTING_SRC_STREAM_CHUNK_QUEUE_H_

#include <cstddef>
#include <string>
#include <utility>

#include "base/buffer_pool.h"
#include "base/fifo.h"
#include "quern/remoting/stream_options.h"

namespace quern::remoting {

class ChunkQueue {
 public:
  explicit ChunkQueue(BufferPool& buffers) : buffers_(buffers) {}

  bool empty() const { return chunks_.empty(); }
  size_t bytes() const { return bytes_; }

  void Push(std::string chunk) {
    bytes_ += chunk.size();
    if (empty() || chunks_.back().size() + chunk.size() > limits::kStreamDataBytesMax) {
      return chunks_.Push(std::move(chunk));
    }
    buffers_.Reserve(&chunks_.back(), chunk.size());
    chunks_.back().append(chunk);
    buffers_.Give(std::move(chunk));
  }

  std::string Pop() {
    bytes_ -= chunks_.front().size();
    return chunks_.Pop();
  }

 private:
  BufferPool& buffers_;
  Fifo<std::string> chunks_;
  size_t bytes_ = 0;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_STREAM_CHUNK_QUEUE_H_
