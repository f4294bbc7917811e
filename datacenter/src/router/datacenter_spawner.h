// A DatacenterSpawner sends each spawn to the datacenter that it names, or to the best one that fits its
// choice. It tries the next best only after an error that guarantees that nothing was spawned.
//
// Spawn() is thread-safe; all else is executor only.

#ifndef QUERN_DATACENTER_SRC_ROUTER_DATACENTER_SPAWNER_H_
#define QUERN_DATACENTER_SRC_ROUTER_DATACENTER_SPAWNER_H_

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "quern/datacenter/registry.h"
#include "quern/runtime/network_port.h"
#include "router/gateway_locator.h"
#include "router/kind_scopes.h"

namespace quern::datacenter {

class DatacenterSpawner {
 public:
  using Done = std::function<void(StatusOr<std::string>)>;

  // A client has no `own` and no `own_cluster`. The references outlive this object.
  DatacenterSpawner(std::string own, MessageRouter* own_cluster, Registry& registry,
                    Gateways& gateways, const KindScopes& scopes, Executor& executor);

  // Acts as MessageRouter::SpawnActor().
  void Spawn(const ActorSpawn& spawn, Duration timeout, Done done);

  // Tries no further datacenter from now on.
  void Stop() { stopped_ = true; }

 private:
  struct Job;
  using JobPtr = std::shared_ptr<Job>;
  // The spawns that this process has sent to a datacenter lately, which its load does not show yet.
  struct Recent {
    double spawns = 0;
    Time at{};
  };

  void Choose(const JobPtr& job);
  void TryNext(const JobPtr& job);
  void OnResult(const JobPtr& job, StatusOr<std::string> address);
  double& RecentSpawns(const std::string& datacenter);
  double Score(const DatacenterInfo& info);

  const std::string own_;
  MessageRouter* const own_cluster_;
  Registry& registry_;
  Gateways& gateways_;
  const KindScopes& scopes_;
  Executor& executor_;
  Clock& clock_;
  Random& random_;
  std::map<std::string, Recent> recent_;
  bool stopped_ = false;
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_ROUTER_DATACENTER_SPAWNER_H_
