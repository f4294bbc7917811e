// Watches the TLS connection that the client library of NATS establishes on this thread.
//
//   TlsWatch watch(clock, 3s, "nats.example");
//   natsConnection_Connect(&connection, options);
//   if (watch.alert() == SSL_AD_CERTIFICATE_REQUIRED) ..
//
// It does what the library (nats.c 3.4.1) omits:
//   - The library waits for a server's part of the handshake without a time limit (conn.c,
//     _makeTLSConn), and repeats the read of the server's answer to CONNECT after its time limit
//     (_readProto). The watch ends the connection if the server falls silent there.
//   - With TLS 1.3, a server refuses a client's certificate only after the handshake, and the
//     library loses its reason (_readProto). The watch keeps it.
//   - The library does not tell the server its name (SNI, RFC 6066, section 3), by which a server or
//     a proxy chooses among certificates. The watch sets it.
//   - The library reads and writes one connection on two threads without a lock (until nats.c pull
//     request 913). If the server vanishes, OpenSSL's read would write an alert into the buffer of a
//     running write. The watch turns that alert off; NATS frames its messages, so none is cut unnoticed.
//
// For a single thread, which has one watch at a time.

#ifndef QUERN_SUPPORT_SRC_NATS_TLS_WATCH_H_
#define QUERN_SUPPORT_SRC_NATS_TLS_WATCH_H_

#include <string>
#include <utility>

#include "quern/runtime/clock.h"
#include "quern/support/ip_address.h"

namespace quern::support {

class TlsWatch;

// Lets OpenSSL report the connections that this thread creates from now on; null ends that.
void WatchTlsOfThisThread(TlsWatch* watch);

class TlsWatch {
 public:
  // `patience` is how long the server may take. With zero, no handshake can succeed.
  TlsWatch(const Clock& clock, Duration patience, std::string server_name)
      : clock_(clock), patience_(patience), server_name_(std::move(server_name)) {
    WatchTlsOfThisThread(this);
  }
  ~TlsWatch() { WatchTlsOfThisThread(nullptr); }
  TlsWatch(const TlsWatch&) = delete;
  TlsWatch& operator=(const TlsWatch&) = delete;

  // Returns the alert with which the server refused TLS (RFC 8446, section 6), or 0.
  int alert() const { return alert_; }
  bool has_seen_handshake() const { return socket_ >= 0; }

  // Returns "" for an IP address, which may not be sent as a name.
  std::string server_name() const { return LooksLikeIpAddress(server_name_) ? "" : server_name_; }

  // OpenSSL calls these methods through the callbacks in the source.
  void Begin(int socket);
  void BeforeRead();
  void TookAlert(int alert) { alert_ = alert; }

 private:
  const Clock& clock_;
  const Duration patience_;
  const std::string server_name_;
  int socket_ = -1;
  Time until_{};
  int alert_ = 0;
};

}  // namespace quern::support

#endif  // QUERN_SUPPORT_SRC_NATS_TLS_WATCH_H_
