// All locks of one node: a LockTable for its cluster, and in a datacenter a second one for the global
// control plane. A global grant needs two leases, that of the node and that of its session. The first lets
// the node's own cluster end the session as soon as it has evicted the node; the second lets all other
// datacenters end it (docs/internals/cluster.md).
//
// Executor only.

#ifndef QUERN_CLUSTER_SRC_COORDINATION_NODE_LOCKS_H_
#define QUERN_CLUSTER_SRC_COORDINATION_NODE_LOCKS_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "coordination/lock_table.h"
#include "coordination/view_peers.h"

namespace quern::cluster {

class NodeLocks {
 public:
  NodeLocks(LockService& service, const LockNode& node,
            std::function<void(uint64_t at_least)> fetch_view);
  ~NodeLocks();

  // Lets `plane` decide the global locks. `incarnation` is the first part of their tokens, and starts at 1.
  // `plane` must outlive this object.
  void ShareWithOtherDatacenters(const std::string& datacenter, ControlPlane& plane,
                                 uint64_t incarnation);
  // Ends the grants of all global locks. Calls wait until they are shared again.
  void EndSharing();

  // As those of LockTable.
  void OnView(const ViewPtr& view);
  void OnServingUntil(Time until);
  void OnEvicted(const Status& why);
  void OnFrozen();
  bool GiveUp();

  // Lets the records of free locks be deleted, unless the node is ending.
  void UpdateErasers();
  LockEraser& eraser() { return table_.eraser(); }  // of the cluster's own locks

  static bool Handles(std::string_view type);
  // Handles a message from a node of any datacenter.
  void OnMessage(const remoting::SystemBody& body,
                 const remoting::NetworkHandler::ReplySystem& reply);

 private:
  struct Global;

  void EndSessionsOfRemoved(const View& before, const View& now);

  LockService& service_;
  const LockNode node_;
  ViewPeers members_;
  LockTable table_;
  std::unique_ptr<Global> global_;
  ViewPtr view_;
  Time serving_until_ = Time::min();
  bool frozen_ = false;
  bool retires_ = false;
  bool ends_ = false;  // the node was evicted, or leaves
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_COORDINATION_NODE_LOCKS_H_
