// The interface between TLS and the streams of real sockets, beyond that of every Stream.

#ifndef QUERN_REMOTING_SRC_SECURITY_SOCKET_STREAM_H_
#define QUERN_REMOTING_SRC_SECURITY_SOCKET_STREAM_H_

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include <absl/functional/function_ref.h>

#include "quern/remoting/transport.h"
#include "quern/runtime/internal/fd.h"

namespace quern::remoting {

// The encryption of a connection whose handshake is complete. One thread at a time uses it.
class StreamCipher {
 public:
  using Send = absl::FunctionRef<void(std::string_view)>;

  virtual ~StreamCipher() = default;

  // Provides received bytes, which must stay valid until Read() returns nothing.
  virtual void Feed(std::string_view bytes) = 0;

  // Returns the next decrypted bytes, which are valid until the next call on this thread. Empty: it
  // needs more input, or has failed.
  virtual std::string_view Read() = 0;
  virtual bool failed() const = 0;

  // Encrypts the concatenation of `parts`, and passes the result to `send`, a large one in pieces.
  virtual void Encrypt(std::span<const std::string_view> parts, Send send) = 0;

  // Tells the peer that nothing follows, or what has failed.
  virtual void Finish(Send send) = 0;
};

// The parts of a stream with which other threads can continue it.
struct DetachedSocket {
  quern::internal::Fd fd;
  std::string unsent{};                    // encrypted already
  std::shared_ptr<StreamCipher> cipher{};  // null: plain text
  std::string unread{};                    // received, and not yet given to the cipher
  // Gives the socket back to the executor, which acts as Stream::Close(). Thread-safe.
  std::function<void(quern::internal::Fd, std::string unsent)> close{};
};

// A Stream that may consist of a socket of the executor and a cipher.
class Detachable {
 public:
  // Ends the stream without further callbacks and returns its parts, or returns nothing and leaves it
  // as it is. May be called in OnBytes(). Executor only.
  virtual std::optional<DetachedSocket> Detach() = 0;

 protected:
  ~Detachable() = default;
};

inline std::optional<DetachedSocket> Detach(Stream* stream) {
  auto* const detachable = dynamic_cast<Detachable*>(stream);
  return detachable == nullptr ? std::nullopt : detachable->Detach();
}

// A Stream that occupies a file descriptor. Executor only.
class SocketStream : public Stream {
 public:
  // Returns the number of descriptors that this process may have.
  virtual size_t descriptors_max() const = 0;

  // Hands `cipher` to the stream's own thread, or returns false if it has none. From then on the
  // stream takes and delivers plain text, beginning with that of `unread`, the end of the bytes that
  // it delivered last. It ends with kLocal if the cipher fails, and does not use it after OnEnd().
  // Offload() may follow in the same callback.
  virtual bool OffloadCipher(const std::shared_ptr<StreamCipher>& cipher,
                             std::string_view unread) = 0;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_SECURITY_SOCKET_STREAM_H_
