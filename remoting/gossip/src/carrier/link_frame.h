// The frames that the carrier sends on a link (proto/README.md). They have no I/O,
// and each object has one owner.

#ifndef QUERN_GOSSIP_SRC_CARRIER_LINK_FRAME_H_
#define QUERN_GOSSIP_SRC_CARRIER_LINK_FRAME_H_

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

namespace quern::gossip {

// The first byte of each frame. No frame of a byte stream begins with it.
inline constexpr char kLinkFrameMark = 'G';

struct LinkMessage {
  enum class Kind : uint8_t {
    kPacket = 1,
    kCall = 2,
    kReply = 3,
    kError = 4,    // the bytes are the message of a status
    kGoodbye = 5,  // the dialler closes the link because it is idle
  };

  // Returns the bytes before a piece of the message. `more`: another piece follows.
  std::array<char, 8> Head(bool more) const;

  Kind kind = Kind::kPacket;
  uint8_t label = 0;  // the channel, or the code of an error
  uint32_t call = 0;
  std::string_view bytes{};
};

// Joins the pieces of messages.
class LinkFrameReader {
 public:
  enum class Result : uint8_t { kMessage, kIncomplete, kMalformed, kTooLarge };

  explicit LinkFrameReader(size_t message_bytes_max) : message_bytes_max_(message_bytes_max) {}

  // Sets `message` if this frame completes one. Its bytes lie in `frame` or in `storage`.
  Result Read(std::string_view frame, LinkMessage* message, std::string* storage);

 private:
  const size_t message_bytes_max_;
  std::string pieces_;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_CARRIER_LINK_FRAME_H_
