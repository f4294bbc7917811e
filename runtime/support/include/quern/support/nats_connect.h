// Connects to a NATS server with libnats, and adds what the library omits: time limits for the
// handshake and the login, the server's name in TLS, and a socket that child processes do not inherit.
//
//   NatsAttempt attempt = ConnectToNats(url, "10.0.0.5:4222", clock, 3s, SetOwnOptions);
//   if (attempt.status != NATS_OK) return Explain(attempt.status, attempt.words);
//
// Thread-safe.

#ifndef QUERN_SUPPORT_NATS_CONNECT_H_
#define QUERN_SUPPORT_NATS_CONNECT_H_

#include <functional>
#include <memory>
#include <string>

#include <nats/nats.h>

#include "quern/runtime/clock.h"
#include "quern/support/nats_url.h"

namespace quern::support {

// Destroys objects of libnats.
struct NatsDeleter {
  void operator()(natsConnection* p) const { natsConnection_Destroy(p); }
  void operator()(natsOptions* p) const { natsOptions_Destroy(p); }
  void operator()(natsSubscription* p) const { natsSubscription_Destroy(p); }
  void operator()(natsMsg* p) const { natsMsg_Destroy(p); }
  void operator()(jsCtx* p) const { jsCtx_Destroy(p); }
  void operator()(jsStreamInfo* p) const { jsStreamInfo_Destroy(p); }
};
template <typename T>
using NatsPtr = std::unique_ptr<T, NatsDeleter>;

// Returns what went wrong in the library's last call on this thread: the server's text if it
// reported an error, else the library's text for `status`.
std::string NatsWords(natsStatus status);

struct NatsAttempt {
  natsStatus status = NATS_OK;
  NatsPtr<natsConnection> connection;  // null after a failure, which the other fields describe
  std::string words;                   // of NatsWords()
  int alert = 0;                       // with which the server refused TLS (RFC 8446, section 6)
  bool lacks_thread = false;           // the library could not start one
};

// Connects to `address`, one of those of the host in `url`. The connection never reconnects. If the
// server refuses the decoded credentials, those as typed are tried, because a password may contain
// what looks like an escape. `configure` is called for each try. Blocks the thread.
NatsAttempt ConnectToNats(const NatsUrl& url, const std::string& address, const Clock& clock,
                          Duration login_timeout,
                          const std::function<natsStatus(natsOptions*)>& configure);

}  // namespace quern::support

#endif  // QUERN_SUPPORT_NATS_CONNECT_H_
