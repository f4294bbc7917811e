// One connection of a SecureTransport: passes bytes between a stream of the transport below and a
// TlsSession. It is shared by the transport, as long as the handshake takes, and by the Stream that
// its user gets. If the stream below has a thread of its own, the session moves there after the
// handshake, and this object passes plain text through. Executor only.

#ifndef QUERN_REMOTING_SRC_SECURITY_SECURE_CONNECTION_H_
#define QUERN_REMOTING_SRC_SECURITY_SECURE_CONNECTION_H_

#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "quern/remoting/transport.h"
#include "security/proof.h"
#include "security/tls_session.h"

namespace quern::remoting {

class SecureConnection final : public StreamEvents,
                               public std::enable_shared_from_this<SecureConnection> {
 public:
  // The functions by which the connection reports its handshake.
  struct Handshake {
    // An accepted connection has sent a whole ClientHello and needs a session. Null drops it.
    std::function<std::shared_ptr<const TlsContext>()> on_hello;
    // Called once: without a refusal when the peer is authenticated.
    std::function<void(std::optional<TlsRefusal>)> on_end;
    // In TLS 1.3, a dialler learns only after its own handshake that the peer refuses its
    // certificate. May be called after the transport has been destroyed.
    std::function<void(const TlsRefusal&)> on_late_refusal;
  };

  explicit SecureConnection(Handshake handshake)
      : handshake_(std::move(handshake)), on_late_refusal_(handshake_.on_late_refusal) {}

  void Accept(std::unique_ptr<Stream> stream);
  void Dial(std::unique_ptr<Stream> stream, std::shared_ptr<const TlsContext> context);

  // Ends the handshake without a call.
  void Abandon();

  // Reports events to `events` from now on, beginning with what has arrived already.
  void Start(StreamEvents* events);

  void Write(std::span<const std::string_view> parts);
  bool Offload(const std::shared_ptr<StreamFilter>& filter);
  void Close();
  // Closes without further callbacks. May be called in one.
  void Drop();
  std::optional<DetachedSocket> Detach();

  const PeerIdentity& peer() const { return peer_; }
  TlsGrounds TakeGrounds() { return std::move(grounds_); }
  std::string peer_address() const { return peer_address_; }
  std::string local_address() const { return local_address_; }
  size_t unsent_bytes() const { return stream_ == nullptr ? 0 : stream_->unsent_bytes(); }
  // Says why the connection ended; empty if the transport below does not tell.
  std::string end_reason() const { return end_reason_; }

 private:
  void OnBytes(std::string_view bytes) override;
  void OnWritable() override;
  void OnEnd(StreamEnd end) override;

  void ReadHello(std::string_view bytes);
  void Continue(std::string_view bytes);
  void Deliver();
  void Send(std::string_view bytes) { stream_->WriteGathered({&bytes, 1}); }
  void Flush();
  void End(StreamEnd end);
  void OnAuthenticated();
  void EndHandshake(std::optional<TlsRefusal> refusal);

  Handshake handshake_;  // empty functions once it has ended
  const std::function<void(const TlsRefusal&)> on_late_refusal_;
  std::unique_ptr<Stream> stream_;
  std::string peer_address_;
  std::string local_address_;
  PeerIdentity peer_;
  TlsGrounds grounds_;
  std::string end_reason_;
  std::string hello_;  // the first bytes of an accepted connection, until they are complete
  std::shared_ptr<TlsSession> session_;
  bool offloaded_ = false;  // the stream's thread shares the session, and uses it until OnEnd()
  StreamEvents* events_ = nullptr;
};

// The Stream that a user of a SecureTransport gets.
class SecureStream final : public Stream, public Detachable, public Proved {
 public:
  SecureStream(std::shared_ptr<SecureConnection> connection, std::unique_ptr<Proof> proof)
      : connection_(std::move(connection)), proof_(std::move(proof)) {}
  ~SecureStream() override {
    if (!closed_) connection_->Drop();
  }

  void Write(std::string bytes) override {
    const std::string_view part = bytes;
    connection_->Write({&part, 1});
  }
  void WriteGathered(std::span<const std::string_view> parts) override {
    connection_->Write(parts);
  }
  bool Offload(const std::shared_ptr<StreamFilter>& filter) override {
    return connection_->Offload(filter);
  }
  size_t unsent_bytes() const override { return connection_->unsent_bytes(); }
  void Close() override {
    closed_ = true;
    connection_->Close();
  }
  std::string peer_address() const override { return connection_->peer_address(); }
  std::string local_address() const override { return connection_->local_address(); }
  const PeerIdentity* peer_identity() const override { return &connection_->peer(); }
  std::string end_reason() const override { return connection_->end_reason(); }
  std::optional<DetachedSocket> Detach() override { return connection_->Detach(); }
  std::unique_ptr<Proof> TakeProof() override { return std::move(proof_); }

 private:
  const std::shared_ptr<SecureConnection> connection_;
  std::unique_ptr<Proof> proof_;
  bool closed_ = false;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_SECURITY_SECURE_CONNECTION_H_
