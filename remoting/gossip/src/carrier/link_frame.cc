#include "carrier/link_frame.h"

#include <utility>

#include "quern/support/little_endian.h"

namespace quern::gossip {
namespace {

constexpr size_t kKindAt = 1;
constexpr size_t kLabelAt = 2;
constexpr size_t kMoreAt = 3;
constexpr size_t kCallAt = 4;
constexpr size_t kHeadBytes = 8;

}  // namespace

std::array<char, kHeadBytes> LinkMessage::Head(bool more) const {
  std::array<char, kHeadBytes> head = {kLinkFrameMark, static_cast<char>(kind),
                                       static_cast<char>(label), static_cast<char>(more)};
  support::StoreLittle(call, &head[kCallAt]);
  return head;
}

LinkFrameReader::Result LinkFrameReader::Read(std::string_view frame, LinkMessage* message,
                                              std::string* storage) {
  if (frame.size() < kHeadBytes || frame[0] != kLinkFrameMark) return Result::kMalformed;
  std::string_view bytes = frame.substr(kHeadBytes);
  if (pieces_.size() + bytes.size() > message_bytes_max_) return Result::kTooLarge;
  const bool more = frame[kMoreAt] != 0;
  if (more || !pieces_.empty()) {
    pieces_.append(bytes);
    if (more) return Result::kIncomplete;
    *storage = std::exchange(pieces_, {});
    bytes = *storage;
  }
  *message = {.kind = static_cast<LinkMessage::Kind>(frame[kKindAt]),
              .label = static_cast<uint8_t>(frame[kLabelAt]),
              .call = support::LoadLittle<uint32_t>(&frame[kCallAt]),
              .bytes = bytes};
  return Result::kMessage;
}

}  // namespace quern::gossip
