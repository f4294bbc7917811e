// A NodeExtension lets the datacenter layer take part in the work of a cluster::Node: it finds grains
// beyond the cluster, supplies the terms of their homes, and answers messages of its own. Users never
// include this header.
//
// The node calls it on its executor, and runs each `done` there.

#ifndef QUERN_CLUSTER_NODE_EXTENSION_H_
#define QUERN_CLUSTER_NODE_EXTENSION_H_

#include <cstdint>
#include <functional>

#include "quern/cluster/grain_caller.h"
#include "quern/remoting/network.h"

namespace quern::cluster {

// The functions of a node that its extension may call. Executor only.
class NodeInterior {
 public:
  // Finds a grain in this cluster, like GrainDirectory::Locate().
  virtual void LocateInCluster(const GrainId& id, const Epoch& stale, Time deadline,
                               std::function<void(StatusOr<Location>)> done) = 0;

  // Makes the next calls locate the grains again that are known to be in this process.
  virtual void ForgetLocations(const remoting::ProcessId& process) = 0;

 protected:
  ~NodeInterior() = default;
};

// Its Locate() replaces the directory for the calls of this node and of clients.
class NodeExtension : public Locator {
 public:
  // Called once, before the node joins.
  virtual void Attach(NodeInterior& node) = 0;

  // Act as the functions of DirectoryPort.
  virtual bool NeedsTerm(const GrainId& id) = 0;
  virtual void FindTerm(const GrainId& id, std::function<void(StatusOr<uint64_t>)> done) = 0;

  // Handles a message that the node does not know, from a member, another datacenter or a client.
  // Returns false if the extension does not know it either. `reply` is empty for a one-way message.
  virtual bool OnMessage(const remoting::NodeIdentity& from, const remoting::SystemBody& body,
                         const remoting::NetworkHandler::ReplySystem& reply) = 0;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_NODE_EXTENSION_H_
