// LockPeers is what the locks of a node know about the other processes that claim them. In a cluster the
// view supplies that, and between datacenters the sessions in the global control plane. Executor only.

#ifndef QUERN_CLUSTER_SRC_COORDINATION_LOCK_PEERS_H_
#define QUERN_CLUSTER_SRC_COORDINATION_LOCK_PEERS_H_

#include <functional>
#include <optional>
#include <string>

#include "quern/cluster/v1/lock.pb.h"
#include "quern/remoting/network.h"

namespace quern::cluster {

class LockPeers {
 public:
  using Located = std::function<void(const std::optional<remoting::PeerAddress>&)>;

  // Returns true if the claim has ended for ever, and no holder works under it.
  virtual bool IsGone(const v1::LockClaim& claim) = 0;

  // Keeps a close watch on a holder that is in a caller's way. Returns true if IsGone() is up to date for
  // it; otherwise the locks are notified when it is.
  virtual bool Examine(const v1::LockClaim& holder) = 0;

  // Finds the address of a process. `done` may run within the call, or never if the node ends.
  virtual void Locate(const std::string& process, Located done) = 0;

 protected:
  ~LockPeers() = default;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_COORDINATION_LOCK_PEERS_H_
