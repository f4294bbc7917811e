// The router of a member of a cluster. Unlike that of a client, it can ask about a grain without
// activating it: in its directory or, through the node's extension, in any datacenter. Thread-safe.

#ifndef QUERN_CLUSTER_SRC_NODE_MEMBER_ROUTER_H_
#define QUERN_CLUSTER_SRC_NODE_MEMBER_ROUTER_H_

#include <memory>

#include "node/node_router.h"
#include "quern/cluster/grain_directory.h"
#include "quern/runtime/grain_finder.h"

namespace quern::cluster {

class MemberRouter final : public NodeRouter, public GrainFinder {
 public:
  // `directory` is read on the executor, and is null while the node has none.
  MemberRouter(NodeContext& context, GrainCaller& caller, RemoteActors& actors,
               EndOfActivation on_deactivated, const std::unique_ptr<GrainDirectory>& directory);

  TellResult RouteIfActive(const GrainId& target, RemoteMessage message) override;
  void Explain(const GrainId& target, Duration timeout, Explained done) override;

  // Acts as GrainDirectory::Inspect(). Executor only.
  void InspectInCluster(const GrainId& id, Time deadline, GrainDirectory::LocateDone done);
  // Returns a function that does the same in any datacenter.
  const GrainCaller::Inspect& inspect() const { return inspect_; }

 private:
  NodeContext& node_;
  const std::unique_ptr<GrainDirectory>& directory_;
  GrainCaller& grains_;
  const GrainCaller::Inspect inspect_;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_MEMBER_ROUTER_H_
