// Frames, the units of a byte stream between two nodes.
//
//   offset  bytes  field (little endian)
//   0       4      length of the whole frame, this header included (so never below 8)
//   4       1      type (FrameType)
//   5       1      flags: 1 compressed body (frame_compression.h),
//                         2 ignorable: a receiver that does not know the type skips the frame
//   6       2      lane, the same in all frames of a connection
//   8       ..     body: the message in proto/quern/wire/v1/wire.proto that is named after the type
//
// In a batch, the view version and the first sequence number come first, and a message type is
// declared before the first message that uses it. Protobuf's generated code writes the fields in
// this order.
//
//   std::string out;
//   const size_t begin = BeginFrame(&out);
//   hello.AppendToString(&out);
//   EndFrame(begin, FrameType::kHello, lane, &out);
//
// Pure functions, and a decoder that accepts arbitrary pieces of a stream. Neither uses sockets or
// clocks. A decoder is used by one owner.

#ifndef QUERN_REMOTING_SRC_FRAME_FRAME_H_
#define QUERN_REMOTING_SRC_FRAME_FRAME_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "base/buffer_pool.h"
#include "quern/remoting/limits.h"
#include "quern/remoting/network.h"

namespace quern::remoting {

enum class FrameType : uint8_t {
  kHello = 1,
  kClose = 2,
  kUserBatch = 3,
  kReplyBatch = 4,
  kSystemBatch = 5,
  kPing = 6,
  kPong = 7,
  kCredits = 8,
  kChunk = 9,
  kLink = 10,  // its body is opaque
};

// The lanes between two nodes. Each lane is carried by one connection at a time, and named in the
// Hello and in every frame header.
inline constexpr uint16_t kSystemLane = 0;  // the runtime's messages; its end ends a session
inline constexpr uint16_t kUserLane = 1;    // the first one for tells, asks and their replies
inline constexpr size_t kLanes = 1 + limits::kUserLanesMax;  // lanes that carry messages
inline constexpr uint16_t kLargeLane = 0xFFFD;               // chunks of large bodies
inline constexpr uint16_t kLinkLane = 0xFFFE;                // a Link; a peer may have many
inline constexpr uint16_t kProbeLane = 0xFFFF;               // only a handshake

inline bool IsUserLane(uint32_t lane) { return lane >= kUserLane && lane < kLanes; }
inline bool IsLane(uint32_t lane) {
  return lane < kLanes || (lane >= kLargeLane && lane <= kProbeLane);
}

enum class FrameRole : uint8_t {
  kUnknown,
  kControl,  // for the Connection; small, and never compressed
  kBatch,    // for its BatchDecoder
  kData,     // for its owner
};

struct FrameTraits {
  FrameRole role;
  bool fits_lane = true;
};

// Returns what a frame of this type is, and whether `lane` may carry it.
inline FrameTraits TraitsOf(FrameType type, uint16_t lane) {
  switch (type) {
    case FrameType::kHello:
    case FrameType::kClose:
    case FrameType::kPing:
    case FrameType::kPong:
      return {FrameRole::kControl};
    case FrameType::kUserBatch:
    case FrameType::kReplyBatch:
      return {FrameRole::kBatch, IsUserLane(lane)};
    case FrameType::kSystemBatch:
      return {FrameRole::kBatch, lane == kSystemLane};
    case FrameType::kCredits:
      return {FrameRole::kData, IsUserLane(lane)};
    case FrameType::kChunk:
      return {FrameRole::kData, IsUserLane(lane) || lane == kLargeLane};
    case FrameType::kLink:
      return {FrameRole::kData, lane == kLinkLane};
  }
  return {FrameRole::kUnknown};
}

inline bool IsKnownFrameType(FrameType type) {
  return TraitsOf(type, kUserLane).role != FrameRole::kUnknown;
}

inline constexpr uint8_t kFlagCompressed = 0x01;
inline constexpr uint8_t kFlagIgnorable = 0x02;
// Asks the FrameFilter to compress the frame. It never reaches the wire.
inline constexpr uint8_t kFlagToCompress = 0x80;
inline constexpr size_t kFrameHeaderBytes = 8;

struct FrameHeader {
  uint32_t bytes = 0;
  FrameType type = FrameType::kHello;
  uint8_t flags = 0;
  uint16_t lane = 0;
};

// Appends space for a header and returns its position.
size_t BeginFrame(std::string* out);

// Writes the header of the frame that starts at `begin` and ends at the end of `out`.
void EndFrame(size_t begin, FrameType type, uint16_t lane, std::string* out);

// Encodes a header into kFrameHeaderBytes at `out`.
void WriteFrameHeader(const FrameHeader& header, char* out);

// Decodes a header. `bytes` has at least kFrameHeaderBytes.
FrameHeader ReadFrameHeader(std::string_view bytes);

// Receives the decoded frames. Any result but kNone stops the decoder with that reason.
class FrameSink {
 public:
  virtual ~FrameSink() = default;

  // Called before any of the body is stored. Returns whether the frame is allowed in the
  // connection's current state.
  virtual CloseReason OnFrameHeader(const FrameHeader& header) = 0;

  // `body` is valid only during the call.
  virtual CloseReason OnFrame(const FrameHeader& header, std::string_view body) = 0;
};

// Splits a byte stream into frames. It holds at most the frame in progress, and allocates only for
// bytes that have arrived, not for the declared length.
class FrameDecoder {
 public:
  explicit FrameDecoder(uint32_t frame_bytes_max = limits::kFrameBytesMax,
                        std::shared_ptr<BufferPool> buffers = std::make_shared<BufferPool>())
      : frame_bytes_max_(frame_bytes_max), buffers_(std::move(buffers)) {}

  void set_buffers(std::shared_ptr<BufferPool> buffers) { buffers_ = std::move(buffers); }

  // Passes on frames with kFlagCompressed from now on, as they are.
  void AllowCompressed() { known_flags_ |= kFlagCompressed; }

  // Passes every complete frame to `sink`. Any result but kNone is final, because the stream can no
  // longer be decoded.
  //   kFrameTooLarge    The frame exceeds frame_bytes_max.
  //   kMalformedFrame   The header is invalid.
  //   kUnexpectedFrame  The frame type is unknown and not ignorable.
  //   any other         The reason returned by the sink.
  CloseReason Feed(std::string_view bytes, FrameSink& sink);

  // Returns true while a frame is incomplete.
  bool in_frame() const { return !held_.empty() || skip_ > 0; }

  // Return the received bytes of the incomplete frame, and the memory allocated for it.
  size_t bytes_in_frame() const { return skip_ > 0 ? skip_bytes_ - skip_ : held_.size(); }
  size_t held_capacity() const { return held_.capacity(); }

  // Returns a number of bytes, at least 1, that does not reach beyond the end of the next frame.
  size_t bytes_missing() const {
    if (skip_ > 0) return skip_;
    if (held_.size() < kFrameHeaderBytes) return kFrameHeaderBytes - held_.size();
    return std::max<size_t>(ReadFrameHeader(held_).bytes, held_.size() + 1) - held_.size();
  }

  // Returns the number of completed frames.
  uint64_t frames() const { return frames_; }

 private:
  CloseReason CheckHeader(const FrameHeader& header, FrameSink& sink) const;
  CloseReason FeedWhole(std::string_view* bytes, FrameSink& sink);
  CloseReason FeedHeld(std::string_view* bytes, FrameSink& sink);
  void ReleaseHeld();

  const uint32_t frame_bytes_max_;
  std::shared_ptr<BufferPool> buffers_;
  uint8_t known_flags_ = kFlagIgnorable;
  std::string held_;         // the incomplete frame with its header; empty between frames
  uint32_t skip_ = 0;        // remaining bytes of an ignorable frame
  uint32_t skip_bytes_ = 0;  // length of that frame
  bool checked_ = false;     // the header in held_ was accepted
  uint64_t frames_ = 0;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_FRAME_FRAME_H_
