// Reads typed messages from the bytes of a stream:
//
//   1 byte 0xF5 | 1 length of the type | 4 length of the body | type | body
//
// It keeps the part that it has read, so that a call may be repeated after a deadline, and never
// reads beyond the message. Used by the stream's reader.

#ifndef QUERN_REMOTING_SRC_STREAM_MESSAGE_READER_H_
#define QUERN_REMOTING_SRC_STREAM_MESSAGE_READER_H_

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "quern/runtime/internal/sign.h"
#include "stream/stream_pipe.h"

namespace quern::remoting {

// Returns `type`, or "quern.uint64" for a bare integer above 2^63 - 1. A frame has no other room for its sign.
std::string_view TypeInFrame(std::string_view type, std::string_view body, internal::Sign sign);

// Returns the bytes that precede a body.
std::string MessageHead(std::string_view type, size_t body_bytes);

// INVALID_ARGUMENT if the body exceeds the stream's message_bytes_max.
Status CheckMessageSize(const StreamPipe& pipe, std::string_view type, size_t body_bytes);

class MessageReader {
 public:
  explicit MessageReader(StreamPipe& pipe) : pipe_(pipe) {}

  // See ByteStream::NextType() and Receive().
  StatusOr<std::string> NextType();
  StatusOr<std::optional<std::string>> Receive(std::string_view type, internal::Sign sign = {});

  // FAILED_PRECONDITION if a message has been begun.
  Status CheckBetweenMessages() const;

 private:
  // Reads until `part` has `size` bytes, or the stream ends between two messages.
  Status Fill(std::string& part, size_t size);

  StreamPipe& pipe_;
  std::string head_;
  std::string body_;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_STREAM_MESSAGE_READER_H_
