// Creates and inspects sockets. All of them are non-blocking and CLOEXEC.
// Thread-safe; no function blocks.

#ifndef QUERN_REMOTING_INTERNAL_SOCKET_H_
#define QUERN_REMOTING_INTERNAL_SOCKET_H_

#include <netinet/in.h>
#include <sys/socket.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "quern/remoting/internal/address.h"
#include "quern/remoting/socket_options.h"
#include "quern/runtime/internal/fd.h"
#include "quern/runtime/status.h"

namespace quern::remoting {

// Why an address that is not local is refused without AsioIo::Options::beyond_loopback.
inline constexpr std::string_view kNeedsKey = "nodes beyond this machine need the cluster's key";

// Returns that refusal as FAILED_PRECONDITION with its cause. Its text begins with `prefix`.
Status NeedsKeyError(std::string prefix = {});

using Fd = ::quern::internal::Fd;

struct SocketAddress {
  sockaddr_storage storage{};
  socklen_t bytes = sizeof(sockaddr_storage);

  sockaddr* get() { return reinterpret_cast<sockaddr*>(&storage); }
  const sockaddr* get() const { return reinterpret_cast<const sockaddr*>(&storage); }
  bool IsUnix() const { return storage.ss_family == AF_UNIX; }
  bool IsLocal() const;     // a loopback address or a Unix socket
  bool IsWildcard() const;  // 0.0.0.0 or ::
  uint16_t port() const;
  void SetPort(uint16_t port);
  std::string ToString() const;  // "127.0.0.1:7001", "[fe80::1%eth0]:7001", "unix:/run/a.sock"
};

// Converts an address that needs no lookup: any but names, of which only localhost is known.
//   INVALID_ARGUMENT  `address` has another name, or an interface that this machine does not have.
StatusOr<SocketAddress> ToSocketAddress(const Address& address);

// Creates a socket. Fails as ConnectError().
StatusOr<Fd> NewSocket(const SocketAddress& address);

// Creates a listening socket that owns its port exclusively. [::] listens on IPv4, too. Only this
// user can connect to a Unix socket. The error messages are parts of a sentence.
//   UNAVAILABLE         The port is taken, or the address cannot be used.
//   RESOURCE_EXHAUSTED  No descriptor is available.
StatusOr<Fd> ListenOn(const SocketAddress& address);

// Creates `options.acceptors` sockets that listen on one port, and fails as above. A Unix socket has
// none of the options.
StatusOr<std::vector<Fd>> ListenOn(const SocketAddress& address, const SocketOptions& options);

// Makes a socket of the user's non-blocking and CLOEXEC.
//   INVALID_ARGUMENT  It is not a connected stream socket.
Status PrepareForAdoption(int fd);

// Returns the number of descriptors that this process may have.
size_t DescriptorsMax();

SocketAddress LocalAddress(int fd);
SocketAddress PeerAddressOf(int fd);

// Returns true if the socket is connected to itself. That happens when a dead ephemeral port is
// dialled and the kernel assigns the same port to the dialling socket (simultaneous open, RFC 793).
// A Unix socket that dials has no name, so it is never connected to itself.
bool IsConnectedToItself(int fd);

// Does nothing for a Unix socket.
void SetNoDelay(int fd);

// Calls setsockopt(). Returns false, and leaves errno set, if the kernel refuses.
bool SetOption(int fd, int level, int name, int value);

// Returns the kernel's text for `error`, to be used within a sentence: "connection refused".
std::string ErrorText(int error);

// Converts the error of a failed connect; see Transport::Connect. The message is ErrorText().
Status ConnectError(int error);

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_INTERNAL_SOCKET_H_
