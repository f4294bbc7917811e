// Where a member listens, how its packets travel, and how they are protected
// (docs/use/gossip/security.md).
//
//   quern::gossip::TransportOptions transport{.listen = "0.0.0.0:7946"};
//   transport.security.key_file = "shop.keys";
//   quern::Status valid = transport.Validate();
//
// Plain values.

#ifndef QUERN_GOSSIP_TRANSPORT_OPTIONS_H_
#define QUERN_GOSSIP_TRANSPORT_OPTIONS_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "quern/remoting/security.h"
#include "quern/remoting/transport.h"
#include "quern/remoting/wire_options.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/executor.h"
#include "quern/runtime/status.h"

namespace quern::gossip {

// The authenticated cipher with which a member seals its datagrams. Every member opens all of them.
// The numbers are part of the wire format.
enum class CipherSuite : uint8_t {
  kAes256Gcm = 1,
  kAes192Gcm = 2,
  kAes128Gcm = 3,
  kChaCha20Poly1305 = 4,  // the fastest one on processors without AES instructions
};

struct TransportOptions {
  // "HOST:PORT" for UDP and TCP on one port, or a ws://, wss:// or unix: address. Port 0 picks a
  // free one. Beyond loopback it needs a key, a passphrase, certificates or security.insecure.
  std::string listen = "127.0.0.1:0";
  // The address that other members use, if it is not the one above. It may have a host name or be
  // "srv+NAME"; they look it up again when its records expire.
  std::string advertise{};

  // Uses no UDP. WebSockets, Unix sockets, and the lack of a key imply it; `insecure` keeps UDP.
  bool streams_only = false;
  // The largest UDP payload, 512 to 65000. Larger packets travel on a connection.
  size_t datagram_bytes_max = 1400;

  // The key file protects datagrams and connections, and certificates protect connections.
  remoting::SecurityOptions security{};
  // Replaces security.key_file. The first passphrase is used to send; all of them are accepted.
  std::vector<std::string> passphrases{};
  CipherSuite cipher = CipherSuite::kAes256Gcm;
  // A sealed datagram is dropped if its time differs from this member's by more than this.
  Duration clock_skew_max = std::chrono::minutes(10);

  Duration connect_timeout = std::chrono::seconds(2);
  Duration idle_timeout = std::chrono::seconds(5);  // then an unused connection is closed

  // Name servers as "IP" or "IP:PORT". Empty: those of /etc/resolv.conf.
  std::vector<std::string> name_servers{};
  bool prefer_ipv6 = false;  // if a name has addresses of both families

  remoting::WireOptions wire{};  // compression, the largest message, sockets and WebSockets

  // Makes a transport of the program's own (docs/use/transports.md), on the I/O thread. It may build on
  // `sockets`. It carries all traffic, so no UDP is used, and keys and TLS apply on top of it.
  std::function<std::unique_ptr<remoting::Transport>(Executor& executor,
                                                     remoting::Transport& sockets)>
      make_transport{};

  // Returns true if this member may listen and dial beyond this machine.
  bool beyond_loopback() const { return security.beyond_loopback() || !passphrases.empty(); }

  // INVALID_ARGUMENT names an option and the values that it may have.
  Status Validate() const;
};

// The counters of a member's traffic since its start.
struct TransportStats {
  uint64_t datagrams_sent = 0;
  uint64_t datagrams_received = 0;
  uint64_t datagram_bytes_sent = 0;  // without the headers of IP and UDP
  uint64_t stream_bytes_sent = 0;    // before compression and TLS
  uint64_t connections = 0;          // at present
  // Dropped packets and refused connections by reason, such as "replayed" or "unknown_key".
  std::map<std::string, uint64_t> dropped{};
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_TRANSPORT_OPTIONS_H_
