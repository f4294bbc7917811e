// The Streams of an AsioTransport. Executor only.

#ifndef QUERN_REMOTING_SRC_ASIO_ASIO_STREAM_H_
#define QUERN_REMOTING_SRC_ASIO_ASIO_STREAM_H_

#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "asio/asio_socket.h"
#include "quern/remoting/internal/socket.h"
#include "quern/support/lifetime.h"
#include "security/socket_stream.h"

namespace quern::remoting {

// The part of a stream that does not depend on which thread serves its socket.
class AsioStream : public SocketStream {
 public:
  explicit AsioStream(const Fd& fd)
      : peer_address_(PeerAddressOf(fd.get()).ToString()),
        local_address_(LocalAddress(fd.get()).ToString()) {}

  // Reports events to `events`, none of them inside this call.
  virtual void Start(StreamEvents* events) = 0;

  // Returns a function that calls Start() unless the stream has been destroyed.
  auto Starter() {
    return lifetime_.Guard([this](StreamEvents* events) { Start(events); });
  }

  void Write(std::string bytes) final {
    const std::string_view part = bytes;
    WriteGathered({&part, 1});
  }
  std::string peer_address() const final { return peer_address_; }
  std::string local_address() const final { return local_address_; }
  size_t descriptors_max() const final { return DescriptorsMax(); }

 private:
  const std::string peer_address_;
  const std::string local_address_;
  support::Lifetime lifetime_;
};

// A stream whose socket is served by the executor's own thread.
class DirectStream final : public AsioStream, public Detachable {
 public:
  DirectStream(EventLoop& executor, Fd fd)
      : AsioStream(fd), socket_(std::make_shared<AsioSocket>(executor, std::move(fd))) {}
  ~DirectStream() override { socket_->Drop(); }

  void Start(StreamEvents* events) override { socket_->Start(events); }
  void WriteGathered(std::span<const std::string_view> parts) override { socket_->Write(parts); }
  size_t unsent_bytes() const override { return socket_->unsent_bytes(); }
  void Close() override { socket_->Close(); }
  bool OffloadCipher(const std::shared_ptr<StreamCipher>&, std::string_view) override {
    return false;
  }
  std::optional<DetachedSocket> Detach() override { return socket_->Detach(); }

 private:
  const std::shared_ptr<AsioSocket> socket_;  // shared with its waits
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_ASIO_ASIO_STREAM_H_
