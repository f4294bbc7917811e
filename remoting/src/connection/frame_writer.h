// Collects the outgoing frames of a connection, so that one write carries many of them. Small parts
// are copied into a pooled buffer; a large one is written from where it is.
//
//   writer.Begin(FrameType::kPing, /*compress=*/false);
//   writer.Append(bytes);
//   writer.Flush();
//
// No I/O. Used by one owner.

#ifndef QUERN_REMOTING_SRC_CONNECTION_FRAME_WRITER_H_
#define QUERN_REMOTING_SRC_CONNECTION_FRAME_WRITER_H_

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "base/buffer_pool.h"
#include "frame/frame.h"

namespace quern::remoting {

// Receives the writes.
class ByteSink {
 public:
  // `parts` are whole frames together. `to_compress` is true if one has kFlagToCompress.
  virtual void Send(std::span<const std::string_view> parts, bool to_compress) = 0;

 protected:
  ~ByteSink() = default;
};

class FrameWriter {
 public:
  FrameWriter(ByteSink& sink, BufferPool& buffers, uint16_t lane)
      : sink_(sink), buffers_(&buffers), header_{.lane = lane} {}

  void set_buffers(BufferPool& buffers) { buffers_ = &buffers; }
  void set_lane(uint16_t lane) { header_.lane = lane; }
  // Allows compression for bodies above this size.
  void set_compress_above(size_t bytes) { compress_above_ = bytes; }

  // Ends the current frame and begins another.
  void Begin(FrameType type, bool compress);

  void Append(std::string_view bytes) {
    buffers_->Reserve(&out_, bytes.size());
    out_.append(bytes);
  }

  // Appends the last part of a message. Flushes if that part is large, or the buffer is full.
  void AppendLast(std::string_view bytes) {
    if (bytes.size() >= kGatherBytes) return Flush(bytes);
    Append(bytes);
    if (out_.size() >= limits::kBatchBytesSoft) Flush();
  }

  // Ends the current frame with `tail`, and sends all frames.
  void Flush(std::string_view tail = {});

  bool IsIn(FrameType type) const { return !out_.empty() && header_.type == type; }
  size_t frame_bytes() const { return out_.size() - begin_; }  // of the current frame
  uint64_t frames() const { return frames_; }

 private:
  static constexpr size_t kGatherBytes = 32u << 10;  // below, a copy is cheaper than a system call

  void End(size_t tail_bytes);

  ByteSink& sink_;
  BufferPool* buffers_;
  size_t compress_above_ = SIZE_MAX;
  std::string out_;  // holds no memory between writes
  size_t last_write_bytes_ = 0;
  bool to_compress_ = false;  // a frame in out_ has the flag
  FrameHeader header_;        // of the current frame
  size_t begin_ = 0;          // its position in out_
  uint64_t frames_ = 0;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_CONNECTION_FRAME_WRITER_H_
