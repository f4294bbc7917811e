// Keeps a control plane connected as long as it exists. libnats can reconnect by itself, but it
// gives up permanently after a refused handshake, after the same authentication error twice, and
// after most errors that the server reports (nats.c 3.4.1, conn.c: _doReconnect, _processAuthError,
// natsConn_processErr). While it tries, every call on the connection blocks. Its reconnecting is
// therefore disabled. When a connection ends, this object's thread creates a new one, and hands it
// over only when it is complete.
//
// Thread-safe. The callbacks run on the threads of the dialer and of the library.

#ifndef QUERN_CLUSTER_SRC_NATS_DIALER_H_
#define QUERN_CLUSTER_SRC_NATS_DIALER_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include <nats/nats.h>

#include "quern/cluster/nats_control_plane.h"
#include "quern/remoting/internal/host_lookup.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/status.h"
#include "quern/support/nats_url.h"

namespace quern::cluster {

// A connection, destroyed with its last owner.
using NatsLink = std::shared_ptr<natsConnection>;

class NatsDialer {
 public:
  // `connected` and `lost` are called alternately. Release the connection from `connected` after
  // `lost`.
  struct Callbacks {
    std::function<void(NatsLink)> connected;
    std::function<void(const std::string& why)> lost;
    // Called after every server was tried once without success. PERMISSION_DENIED: one of them
    // refuses the credentials, and none accepts them. INVALID_ARGUMENT: a file of `security` is
    // invalid. UNAVAILABLE: all other cases.
    std::function<void(const Status&)> failed;
    std::function<void()> messages_dropped;                   // a subscription could not keep up
    std::function<void(const std::string& words)> forbidden;  // the account may not use a subject
  };

  // With a `test_stream` it connects to the nearest server, and later moves to a nearer one through which that
  // stream answers.
  NatsDialer(const Clock& clock, support::NatsUrls urls, NatsSecurity security, Callbacks callbacks,
             std::string test_stream = {});

  // Ends the connection and the thread. Blocks until a connection attempt in progress has ended,
  // which takes at most the dial and login timeouts, and a second for the lookup of a name.
  ~NatsDialer();
  NatsDialer(const NatsDialer&) = delete;
  NatsDialer& operator=(const NatsDialer&) = delete;

  // Ends the present connection and prefers another server for the next one. Does nothing if no other
  // server is known.
  void ChangeServer();

 private:
  // State used by the library's threads, which may outlive the dialer.
  struct Shared;

  void Run();
  // `avoids_last`: the last server is not preferred, however near it is.
  std::vector<support::NatsUrl> ServersInOrder(bool avoids_last);
  StatusOr<NatsLink> DialAll(bool avoids_last);
  // Returns true, and sets nearer_, if it finds such a server.
  bool FindNearer(natsConnection* connection);
  bool Serves(const support::NatsUrl& url);
  StatusOr<NatsLink> Dial(const support::NatsUrl& url);
  StatusOr<NatsLink> DialAt(const support::NatsUrl& url, const std::string& address);
  // Returns security_, with TLS if the credentials would otherwise cross a network to `address`.
  NatsSecurity SecurityAt(const std::string& address) const;
  bool IsClosing() const;
  // Says in words which credentials are shown to the servers; empty: none.
  std::string Credentials() const;
  // False: the dialer is being destroyed.
  bool AwaitEnd(natsConnection* connection, std::string* why);
  bool Pause(Duration pause);

  const Clock& clock_;
  const std::shared_ptr<Shared> shared_;
  const NatsSecurity security_;
  const std::string test_stream_;
  std::string nearer_;           // thread only: the server for the next connection
  bool has_given_up_ = false;    // thread only: it has closed the last connection
  support::NatsUrls urls_;       // thread only
  std::string server_;           // thread only: host and port of the present connection
  remoting::HostLookup lookup_;  // thread only
  uint64_t last_id_ = 0;         // thread only
  bool refused_ = false;         // thread only: in this round a server answered and refused
  std::thread thread_;           // last: the thread uses all members above
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NATS_DIALER_H_
