// One end of a duplex stream of bytes between two nodes, for data that are too large for a message
// or have no end (docs/use/streams.md). The writer waits for a slow reader, so memory stays bounded.
//
//   auto stream = node.OpenStream("archive", "files", {.compress = true});
//   if (!stream.ok()) return stream.status();
//   if (quern::Status sent = stream->Send(FileHeader{name}); !sent.ok()) return sent;
//
// The reader sees a clean end only if the writer has called CloseWrite() or Finish(). Otherwise it
// gets the bytes that have arrived, and then an error. Every read and write may fail with:
//   ABORTED            The connection was lost, a node has stopped, or the peer has closed its end.
//   DEADLINE_EXCEEDED  The deadline has passed. After it has been moved, the stream continues.
//   CANCELLED          The waiting actor was asked to stop, or Abort() was called at this end.
//   DATA_LOSS          The peer has violated the protocol.
//
// One caller may read while another one writes. Abort(), ends() and the deadlines are thread-safe.
// "Waits" means that the call suspends a handler and blocks a plain thread; the I/O thread must not
// make such calls. A stream may outlive its node.

#ifndef QUERN_REMOTING_BYTE_STREAM_H_
#define QUERN_REMOTING_BYTE_STREAM_H_

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "quern/runtime/clock.h"
#include "quern/runtime/codec.h"
#include "quern/runtime/internal/sign.h"
#include "quern/runtime/status.h"

namespace quern::remoting {

class MessageReader;
class StreamPipe;

struct StreamEnds {
  std::string peer{};       // the name of the node or client; empty on a wrapped socket
  std::string peer_role{};  // the role that a client has proved; empty for nodes
  std::string peer_address{};
  std::string local_address{};
};

class ByteStream {
 public:
  explicit ByteStream(std::shared_ptr<StreamPipe> pipe);  // for Streams and StreamListener
  ByteStream(ByteStream&&) noexcept;
  ByteStream& operator=(ByteStream&& other) noexcept;

  // Closes this end without waiting. Bytes that were written are still sent while the node runs.
  ~ByteStream();

  // Reads at least one byte, and returns the number. Returns 0 at the clean end, and for an empty
  // buffer. Waits.
  //   FAILED_PRECONDITION  Receive() or NextType() has begun a message that is still to be received.
  StatusOr<size_t> ReadSome(std::span<char> buffer);

  // Writes at least one byte, unless there are none, and returns the number. Waits.
  //   FAILED_PRECONDITION  CloseWrite() was called.
  StatusOr<size_t> WriteSome(std::string_view bytes);

  // Writes all bytes. A failure after a part of them aborts the stream, so that the reader cannot
  // miss the gap. Waits.
  Status Write(std::string_view bytes);

  // Marks the clean end of what this end writes. It can still read. Idempotent. Never waits.
  void CloseWrite();

  // Calls CloseWrite(), and returns when the peer has read every byte. Waits until the write deadline.
  // Fails if an earlier write has failed because the stream had ended. A write that has timed out
  // before its first byte leaves the stream intact, and is not reported here.
  Status Finish();

  // Closes this end as the destructor does, and ends its waiting calls. The peer's error has `reason`.
  void Abort(std::string_view reason);

  // Writes a message with the name of its type, like Write(). Messages and plain bytes may alternate.
  //   INVALID_ARGUMENT  The message is too large, or cannot be encoded. Nothing was written.
  template <HasCodec M>
  Status Send(const M& message) {
    std::string body;
    const Status encoded = internal::EncodeBytes(message, &body)
                               ? internal::CheckEnumsIn<M>(body)
                               : absl::InvalidArgumentError("is nested too deeply");
    if (encoded.ok()) return SendEncoded(Codec<M>::kName, std::move(body), internal::SignOf<M>());
    return internal::CannotStore("cannot send " + std::string(Codec<M>::kName) + ": it", encoded);
  }

  // Reads the next message. Returns nothing at the clean end. Waits.
  //   INVALID_ARGUMENT  The message is too large, or has another type. The error names both types,
  //                     and the message stays in the stream.
  //   DATA_LOSS         The bytes are not a message, or end within one, or are a number that M cannot hold.
  template <HasCodec M>
  StatusOr<std::optional<M>> Receive() {
    const StatusOr<std::optional<std::string>> body =
        ReceiveEncoded(Codec<M>::kName, internal::SignOf<M>());
    if (!body.ok()) return body.status();
    if (!body->has_value()) return std::optional<M>();
    std::optional<M> message(std::in_place);
    if (Status read = Codec<M>::Decode(**body, &*message); !read.ok()) return read;
    return message;
  }

  // Returns the Codec<M>::kName of the next message, or "" at the clean end. Waits.
  StatusOr<std::string> NextType();

  // Set the time after which reads or writes fail, also those that are waiting. Duration::max()
  // removes the deadline.
  void SetReadDeadline(Duration from_now);
  void SetWriteDeadline(Duration from_now);
  Duration read_time_left() const;
  Duration write_time_left() const;

  // Replaces StreamOptions::compress of this end, also for written bytes that have not left yet.
  void SetCompression(bool on);

  StreamEnds ends() const;

  // ---- For event loops

  // As ReadSome() and WriteSome(), but return nothing instead of waiting.
  std::optional<StatusOr<size_t>> TryRead(std::span<char> buffer);
  std::optional<StatusOr<size_t>> TryWrite(std::string_view bytes);

  // Call `wake` once, when another try is worthwhile or the deadline was moved, but not when it
  // passes. `wake` replaces the previous function. It runs on any thread, possibly inside this call,
  // and should only post work.
  void WhenReadable(std::function<void()> wake);
  void WhenWritable(std::function<void()> wake);

 private:
  Status SendEncoded(std::string_view type, std::string body, internal::Sign sign);
  StatusOr<std::optional<std::string>> ReceiveEncoded(std::string_view type, internal::Sign sign);

  std::shared_ptr<StreamPipe> pipe_;  // shared with the executor
  std::unique_ptr<MessageReader> messages_;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_BYTE_STREAM_H_
