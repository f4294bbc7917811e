#include "frame/frame.h"

#include <algorithm>

#include "quern/support/little_endian.h"

namespace quern::remoting {
namespace {

bool IsIgnorable(const FrameHeader& header) {
  return !IsKnownFrameType(header.type) && (header.flags & kFlagIgnorable) != 0;
}

}  // namespace

size_t BeginFrame(std::string* out) {
  const size_t begin = out->size();
  out->append(kFrameHeaderBytes, '\0');
  return begin;
}

void EndFrame(size_t begin, FrameType type, uint16_t lane, std::string* out) {
  WriteFrameHeader(
      {.bytes = static_cast<uint32_t>(out->size() - begin), .type = type, .lane = lane},
      out->data() + begin);
}

void WriteFrameHeader(const FrameHeader& header, char* out) {
  support::StoreLittle<uint32_t>(header.bytes, out);
  out[4] = static_cast<char>(header.type);
  out[5] = static_cast<char>(header.flags);
  support::StoreLittle<uint16_t>(header.lane, out + 6);
}

FrameHeader ReadFrameHeader(std::string_view bytes) {
  FrameHeader header;
  header.bytes = support::LoadLittle<uint32_t>(bytes.data());
  header.type = static_cast<FrameType>(bytes[4]);
  header.flags = static_cast<uint8_t>(bytes[5]);
  header.lane = support::LoadLittle<uint16_t>(bytes.data() + 6);
  return header;
}

CloseReason FrameDecoder::CheckHeader(const FrameHeader& header, FrameSink& sink) const {
  if (const CloseReason reason = sink.OnFrameHeader(header); reason != CloseReason::kNone) {
    return reason;
  }
  if (header.bytes < kFrameHeaderBytes) return CloseReason::kMalformedFrame;
  if (header.bytes > frame_bytes_max_) return CloseReason::kFrameTooLarge;
  if (IsIgnorable(header)) return CloseReason::kNone;
  if ((header.flags & ~known_flags_) != 0) return CloseReason::kMalformedFrame;
  return IsKnownFrameType(header.type) ? CloseReason::kNone : CloseReason::kUnexpectedFrame;
}

CloseReason FrameDecoder::Feed(std::string_view bytes, FrameSink& sink) {
  while (!bytes.empty()) {
    if (skip_ > 0) {
      const size_t skipped = std::min<size_t>(skip_, bytes.size());
      skip_ -= static_cast<uint32_t>(skipped);
      bytes.remove_prefix(skipped);
      if (skip_ == 0) ++frames_;
      continue;
    }
    const bool whole_header = held_.empty() && bytes.size() >= kFrameHeaderBytes;
    const CloseReason reason = whole_header ? FeedWhole(&bytes, sink) : FeedHeld(&bytes, sink);
    if (reason != CloseReason::kNone) return reason;
  }
  return CloseReason::kNone;
}

// Handles a frame whose header is in `bytes`. A complete frame is passed on without copying.
CloseReason FrameDecoder::FeedWhole(std::string_view* bytes, FrameSink& sink) {
  const FrameHeader header = ReadFrameHeader(*bytes);
  if (const CloseReason reason = CheckHeader(header, sink); reason != CloseReason::kNone) {
    return reason;
  }
  if (IsIgnorable(header)) {
    skip_ = skip_bytes_ = header.bytes;
    return CloseReason::kNone;
  }
  if (bytes->size() < header.bytes) {
    buffers_->Reserve(&held_, bytes->size());
    held_.assign(*bytes);
    checked_ = true;
    *bytes = {};
    return CloseReason::kNone;
  }
  const std::string_view body = bytes->substr(kFrameHeaderBytes, header.bytes - kFrameHeaderBytes);
  bytes->remove_prefix(header.bytes);
  ++frames_;
  return sink.OnFrame(header, body);
}

// Collects a frame that arrives in pieces.
CloseReason FrameDecoder::FeedHeld(std::string_view* bytes, FrameSink& sink) {
  const size_t wanted = checked_ ? ReadFrameHeader(held_).bytes : kFrameHeaderBytes;
  const size_t taken = std::min(wanted - held_.size(), bytes->size());
  buffers_->Reserve(&held_, taken);
  held_.append(bytes->substr(0, taken));
  bytes->remove_prefix(taken);
  if (held_.size() < wanted) return CloseReason::kNone;

  const FrameHeader header = ReadFrameHeader(held_);
  if (!checked_) {
    if (const CloseReason reason = CheckHeader(header, sink); reason != CloseReason::kNone) {
      return reason;
    }
    if (IsIgnorable(header)) {
      skip_bytes_ = header.bytes;
      skip_ = header.bytes - static_cast<uint32_t>(kFrameHeaderBytes);
      if (skip_ == 0) ++frames_;
      ReleaseHeld();
      return CloseReason::kNone;
    }
    checked_ = true;
    if (header.bytes > kFrameHeaderBytes) return CloseReason::kNone;
  }
  ++frames_;
  const CloseReason reason =
      sink.OnFrame(header, std::string_view(held_).substr(kFrameHeaderBytes));
  ReleaseHeld();
  return reason;
}

void FrameDecoder::ReleaseHeld() {
  checked_ = false;
  buffers_->Give(std::exchange(held_, {}));
}

}  // namespace quern::remoting
