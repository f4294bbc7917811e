#include "frame/frame_compression.h"

#include <algorithm>
#include <cstring>

namespace quern::remoting {
namespace {

constexpr size_t kPrefixBytes = 1 + sizeof(uint32_t);
constexpr size_t kHeldBytesKept = 128u << 10;

}  // namespace

std::vector<std::string> Compressors::names() const {
  std::vector<std::string> names;
  for (const auto& compressor : all_) names.emplace_back(compressor->name());
  return names;
}

std::optional<Compressors::Choice> Compressors::Choose(std::string_view wanted,
                                                       std::span<const std::string> of_peer) const {
  std::optional<Choice> choice;
  for (const auto& compressor : all_) {
    const auto found = std::ranges::find(of_peer, compressor->name());
    if (found == of_peer.end() || (choice.has_value() && *found != wanted)) continue;
    choice = Choice{compressor.get(), static_cast<uint8_t>(found - of_peer.begin())};
  }
  return choice;
}

void Compressors::Pack(const Choice& choice, FrameHeader header, std::string_view body,
                       std::string* out) {
  const size_t begin = out->size();
  out->resize(begin + header.bytes);
  char* const contents = out->data() + begin + kFrameHeaderBytes;
  const size_t room = body.size() - std::min(body.size(), kPrefixBytes + 1);
  const size_t packed =
      room == 0 ? 0 : choice.compressor->Compress(body, {contents + kPrefixBytes, room});
  if (packed == 0 || packed > room) {
    header.flags = 0;
    body.copy(contents, body.size());
  } else {
    const auto declared = static_cast<uint32_t>(body.size());
    contents[0] = static_cast<char>(choice.position);
    std::memcpy(contents + 1, &declared, sizeof declared);
    header.flags = kFlagCompressed;
    header.bytes = static_cast<uint32_t>(kFrameHeaderBytes + kPrefixBytes + packed);
    bytes_saved_.fetch_add(body.size() - kPrefixBytes - packed, std::memory_order_relaxed);
  }
  WriteFrameHeader(header, out->data() + begin);
  out->resize(begin + header.bytes);
}

size_t Compressors::DeclaredBytes(std::string_view body) {
  uint32_t declared = 0;
  if (body.size() > kPrefixBytes) std::memcpy(&declared, body.data() + 1, sizeof declared);
  return declared <= limits::kFrameBytesMax - kFrameHeaderBytes ? declared : 0;
}

bool Compressors::Unpack(std::string_view body, std::string* out) const {
  const size_t declared = DeclaredBytes(body);
  if (declared == 0 || static_cast<uint8_t>(body[0]) >= all_.size()) return false;
  const size_t begin = out->size();
  out->resize(begin + declared);
  const Status status = all_[static_cast<uint8_t>(body[0])]->Decompress(
      body.substr(kPrefixBytes), {out->data() + begin, declared});
  if (!status.ok()) out->resize(begin);
  return status.ok();
}

void FrameFilter::Start(Compressors::Choice choice) {
  choice_ = choice;
  started_ = true;
}

void FrameFilter::Outgoing(std::string_view bytes, std::string* out) {
  while (!bytes.empty()) {
    const FrameHeader header = ReadFrameHeader(bytes);
    const std::string_view frame = bytes.substr(0, header.bytes);
    if (header.flags == kFlagToCompress) {
      compressors_->Pack(choice_, header, frame.substr(kFrameHeaderBytes), out);
    } else {
      out->append(frame);
    }
    bytes.remove_prefix(frame.size());
  }
}

size_t FrameFilter::Incoming(std::string_view bytes, std::string* out) {
  if (passing_ > 0) {
    bytes = bytes.substr(0, passing_);
    out->append(bytes);
    passing_ -= bytes.size();
    return bytes.size();
  }
  const size_t wanted =
      held_.size() < kFrameHeaderBytes ? kFrameHeaderBytes : ReadFrameHeader(held_).bytes;
  bytes = bytes.substr(0, wanted - held_.size());
  held_.append(bytes);
  if (held_.size() < wanted) return bytes.size();

  const FrameHeader header = ReadFrameHeader(held_);
  const bool is_sound = header.bytes >= kFrameHeaderBytes && header.bytes <= limits::kFrameBytesMax;
  if (!is_sound || header.flags != kFlagCompressed || !started_) {
    passing_ = is_sound ? header.bytes - kFrameHeaderBytes : SIZE_MAX;
    out->append(held_);
    held_.clear();
  } else if (held_.size() == header.bytes) {
    Restore(header, out);
  }
  return bytes.size();
}

void FrameFilter::Restore(FrameHeader header, std::string* out) {
  const size_t begin = BeginFrame(out);
  if (compressors_->Unpack(std::string_view(held_).substr(kFrameHeaderBytes), out)) {
    EndFrame(begin, header.type, header.lane, out);
  } else {
    out->replace(begin, kFrameHeaderBytes, held_);
  }
  held_.clear();
  if (held_.capacity() > kHeldBytesKept) held_.shrink_to_fit();
}

}  // namespace quern::remoting
