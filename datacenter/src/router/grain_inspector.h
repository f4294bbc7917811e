// Looks for grains of any datacenter without activating them, and without giving them a home. It asks
// the directory of the own cluster, or one gateway of the datacenter that has the grain. It also answers
// such questions of other datacenters and of clients. Executor only.

#ifndef QUERN_DATACENTER_SRC_ROUTER_GRAIN_INSPECTOR_H_
#define QUERN_DATACENTER_SRC_ROUTER_GRAIN_INSPECTOR_H_

#include <functional>
#include <optional>
#include <string>

#include "quern/cluster/node_extension.h"
#include "router/gateway_locator.h"
#include "router/home_finder.h"

namespace quern::datacenter {

class GrainInspector {
 public:
  // The references must outlive this object.
  GrainInspector(HomeFinder& finder, HomeProtocol& homes, const Registry& registry,
                 Gateways& gateways, cluster::NodeInterior& node);

  // Implement the functions of cluster::NodeExtension. They fail as HomeFinder::Find(),
  // Gateways::Call() and GrainDirectory::Inspect().
  void Inspect(const GrainId& id, Time deadline,
               std::function<void(StatusOr<cluster::Location>)> done);
  void Explain(const GrainId& id, Time deadline, std::function<void(StatusOr<Explanation>)> done);
  void CheckName(const GrainId& id, Time deadline, std::function<void(Status)> done);

 private:
  // The answer of the grain's cluster.
  struct Finding {
    std::optional<cluster::Location> where{};  // if it is active
    Explanation explanation{};                 // if that was asked for
  };
  using Found = std::function<void(const StatusOr<Finding>&)>;

  // Like HomeFinder::Find(). A grain without a claim gets the place that a call would claim, but no home.
  void FindPlace(const GrainId& id, Time deadline, HomeFinder::Done done);
  void Look(const GrainId& id, const GrainHome& place, bool explain, Time deadline, Found done);
  void LookHere(const GrainId& id, bool explain, Time deadline, Found done);
  void OnRequest(const GrainId& id, bool explain, const MessageTable::Reply& reply);
  // Returns why a grain belongs to its datacenter, as a sentence.
  std::string WhyThere(const GrainHome& place) const;

  HomeFinder& finder_;
  HomeProtocol& homes_;
  const Registry& registry_;
  Gateways& gateways_;
  cluster::NodeInterior& node_;
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_ROUTER_GRAIN_INSPECTOR_H_
