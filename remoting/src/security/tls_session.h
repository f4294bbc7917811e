// One end of a TLS 1.3 connection, as a state machine without I/O: it takes the bytes that arrive and
// returns those to send.
//
//   TlsSession session(context, TlsSession::Side::kDialler);
//   Send(session.TakeOutput());                   // the ClientHello
//   session.Feed(bytes);                          // from the peer
//   if (session.Handshake()) Use(session.peer());
//   while (!(text = session.Read()).empty()) Handle(text);
//
// A peer proves its identity with a key of the ring or with a certificate, and so does this side.
// There is no resumption, no early data and no renegotiation. Owner only.

#ifndef QUERN_REMOTING_SRC_SECURITY_TLS_SESSION_H_
#define QUERN_REMOTING_SRC_SECURITY_TLS_SESSION_H_

#include <openssl/ssl.h>

#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "quern/remoting/network.h"
#include "quern/remoting/security.h"
#include "security/socket_stream.h"
#include "security/tls_context.h"

namespace quern::remoting {

// Why a connection was refused, by this side or by the peer.
struct TlsRefusal {
  CloseReason reason = CloseReason::kTls;
  std::string text;  // with what to do about it
};

class TlsSession final : public StreamCipher {
 public:
  enum class Side : uint8_t { kDialler, kAcceptor };

  // One key of AES-GCM may encrypt 2^24.5 records (RFC 8446, 5.5), and OpenSSL does not count them.
  static constexpr uint32_t kRecordsPerKey = 1 << 23;

  TlsSession(std::shared_ptr<const TlsContext> context, Side side,
             uint32_t records_per_key = kRecordsPerKey);
  ~TlsSession() override;
  TlsSession(const TlsSession&) = delete;
  TlsSession& operator=(const TlsSession&) = delete;

  // Provides received bytes, which must stay valid until Handshake() returns false or Read()
  // returns nothing.
  void Feed(std::string_view bytes) override { input_ = bytes; }

  // Returns the bytes that were fed and are not used yet.
  std::string_view unread() const { return input_; }

  // Continues the handshake. Returns true once it is complete.
  bool Handshake();

  // Only after the handshake.
  std::string_view Read() override;
  bool failed() const override { return refusal_.has_value(); }
  void Encrypt(std::span<const std::string_view> parts, Send send) override;
  void Finish(Send send) override;

  // Encrypts `text` into the output. Only after the handshake.
  void Write(std::string_view text);

  // Returns the bytes to send.
  std::string TakeOutput() { return std::exchange(output_, {}); }
  bool has_output() const { return !output_.empty(); }

  // Returns the peer's proven identity. Only after the handshake.
  const PeerIdentity& peer() const { return peer_; }

  // Returns how the peer has proved it. Only after the handshake.
  TlsGrounds Grounds() const;

  // Set once the session has failed.
  const std::optional<TlsRefusal>& refusal() const { return refusal_; }

 private:
  friend struct TlsCallbacks;
  struct Free {
    void operator()(SSL* ssl) const { SSL_free(ssl); }
  };

  void Fail();
  void Fail(CloseReason reason, std::string text);

  const std::shared_ptr<const TlsContext> context_;
  const Side side_;
  const uint32_t records_per_key_;
  size_t records_ = 0;  // written with the current key
  std::unique_ptr<SSL, Free> ssl_;
  std::string_view input_;
  std::string output_;
  PeerIdentity peer_;
  std::string key_id_;  // that was offered
  std::optional<TlsRefusal> refusal_;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_SECURITY_TLS_SESSION_H_
