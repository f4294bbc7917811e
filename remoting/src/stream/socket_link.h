// A Link on a connection that the program has made, without the handshake of a Network. Each side
// sends the line "QUERN-STREAM/1", with a space and a name for each of its compressors, then frames:
//
//   4 bytes length | 4 length before compression | 1 compressor | body
//
// The compressor is a position in the receiver's line, from 1; 0 means none. Executor only.

#ifndef QUERN_REMOTING_SRC_STREAM_SOCKET_LINK_H_
#define QUERN_REMOTING_SRC_STREAM_SOCKET_LINK_H_

#include <memory>
#include <string>
#include <vector>

#include "quern/remoting/compressor.h"
#include "quern/remoting/internal/link.h"
#include "quern/support/lifetime.h"

namespace quern::remoting {

class SocketLink final : public Link, public StreamEvents {
 public:
  using Compressors = std::vector<std::shared_ptr<const Compressor>>;

  explicit SocketLink(Compressors compressors);
  ~SocketLink() override;

  // Sends the greeting. Call it first, with a socket whose events go to this object.
  void Start(std::unique_ptr<Stream> socket);

  void SetEvents(LinkEvents* events) override { events_ = events; }
  void Send(std::span<const std::string_view> parts, Compress compress) override;
  size_t unsent_bytes() const override { return socket_->unsent_bytes(); }
  const NodeIdentity& peer() const override { return nameless_; }
  std::string peer_address() const override { return socket_->peer_address(); }
  std::string local_address() const override { return socket_->local_address(); }

  void OnBytes(std::string_view bytes) override;
  void OnWritable() override;
  void OnEnd(StreamEnd end) override;

 private:
  // These consume the front of `rest` if it is complete. ReadFrame() returns the body, or "".
  Status ReadGreeting(std::string_view& rest);
  StatusOr<std::string_view> ReadFrame(std::string_view& rest);
  void End(const Status& why);

  std::unique_ptr<Stream> socket_;
  const Compressors compressors_;
  const NodeIdentity nameless_{};
  LinkEvents* events_ = nullptr;  // null after the end
  bool greeted_ = false;
  const Compressor* shared_ = nullptr;  // the peer's first one that this side has, too
  char shared_position_ = 0;
  std::string received_;
  std::string unpacked_;
  std::string sending_;
  std::string packed_;
  support::Lifetime lifetime_;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_STREAM_SOCKET_LINK_H_
