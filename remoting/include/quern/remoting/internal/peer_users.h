// Finds the user at the other end of a connection on this machine, so that a port without a key can be
// closed to other users. The kernel names the user, so the peer needs no secret and no new protocol.
//
// Thread-safe; no function waits for a peer.

#ifndef QUERN_REMOTING_INTERNAL_PEER_USERS_H_
#define QUERN_REMOTING_INTERNAL_PEER_USERS_H_

#include <sys/types.h>

#include <optional>

#include <absl/synchronization/mutex.h>

#include "quern/remoting/internal/socket.h"

namespace quern::remoting {

class PeerUsers {
 public:
  // Takes a descriptor, so that it also works when the process has none left.
  PeerUsers();

  // Returns the user who has dialled the accepted socket `fd`. Returns nothing if the peer is not in this
  // network namespace, or has closed its socket.
  std::optional<uid_t> OfClient(int fd);

  // Returns the user who listens where the socket `fd` has dialled, or nothing as above.
  std::optional<uid_t> OfServer(int fd);

 private:
  std::optional<uid_t> OwnerOf(const SocketAddress& local, const SocketAddress& remote);

  absl::Mutex mutex_;  // keeps a request and its answer together
  const Fd netlink_;
};

// Returns true for the user of this process, and for root.
bool IsOwnUserOrRoot(std::optional<uid_t> user);

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_INTERNAL_PEER_USERS_H_
