// The router of a node or a client in one of several datacenters. A node passes messages for grains to
// its cluster, whose searches HomeLocator extends. A client locates grains through gateways.

#ifndef QUERN_DATACENTER_SRC_ROUTER_DATACENTER_ROUTER_H_
#define QUERN_DATACENTER_SRC_ROUTER_DATACENTER_ROUTER_H_

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "quern/cluster/grain_caller.h"
#include "quern/datacenter/node.h"
#include "quern/datacenter/registry.h"
#include "quern/runtime/grain_finder.h"
#include "quern/runtime/network_port.h"
#include "router/datacenter_spawner.h"
#include "router/gateway_locator.h"
#include "router/kind_scopes.h"

namespace quern::datacenter {

class DatacenterRouter : public MessageRouter, public GrainFinder, public BatchRouter {
 public:
  struct Options {
    std::string datacenter;  // empty for a client
    HomeRule home;
    MessageRouter* own_cluster = nullptr;  // nullptr for a client
    Duration gateway_try_timeout = std::chrono::seconds(1);
    bool claims = false;  // as HomeOptions::claims
    size_t locations_max = cluster::kLocationsMax;
  };

  // All references outlive the router.
  DatacenterRouter(Options options, Registry& registry, remoting::Network& network,
                   Executor& executor, Clock& clock);

  TellResult RouteGrain(const GrainId& target, RemoteMessage message) override;
  void RouteBatch(std::vector<GrainAsk> asks) override;
  TellResult RouteActor(const std::string& address, RemoteMessage message) override;
  void Spawn(std::string_view where, std::string_view kind, std::string_view name,
             std::string encoded_arguments, Duration timeout,
             std::function<void(StatusOr<std::string>)> done) override;
  void SpawnActor(const ActorSpawn& spawn, Duration timeout,
                  std::function<void(StatusOr<std::string>)> done) override;
  void RequestActor(ActorRequest request, Duration timeout, FoundDone done) override;
  void WatchActor(const std::string& address, std::shared_ptr<const ActorWatch> watch) override;
  void UnwatchActor(const std::string& address, std::shared_ptr<const ActorWatch> watch) override;
  void OnDeactivated(const GrainId& id, const Epoch& epoch) override;
  void OnAskGivenUp(uint64_t number) override { network_.CancelAsk(number); }
  TellResult RouteIfActive(const GrainId& target, RemoteMessage message) override;
  void Explain(const GrainId& target, Duration timeout, Explained done) override;

  Gateways& gateways() { return gateways_; }
  KindScopes& scopes() { return scopes_; }

  // Fails what waits, and sends nothing to other datacenters any more. Must be called before the
  // network is stopped. Executor only.
  void Stop() {
    caller_.Stop();
    spawner_.Stop();
    gateways_.Stop();
  }

 private:
  bool IsOwn(std::string_view datacenter) const {
    return options_.own_cluster != nullptr &&
           (datacenter.empty() || datacenter == options_.datacenter);
  }

  // Returns the error of a call that is known to fail without a search. Thread-safe.
  Status CheckRoute(const GrainId& id) const;
  // Returns the datacenter whose gateway a client asks for a grain.
  std::string EntryOf(const GrainId& id) const;

  // Returns null for a client.
  GrainFinder* Finder() const { return dynamic_cast<GrainFinder*>(options_.own_cluster); }
  TellResult RouteFromClient(const GrainId& target, RemoteMessage message);

  const Options options_;
  Registry& registry_;
  remoting::Network& network_;
  Executor& executor_;
  Clock& clock_;
  KindScopes scopes_;
  Gateways gateways_;
  DatacenterSpawner spawner_;
  GatewayLocator locator_;       // of a client
  cluster::GrainCaller caller_;  // of a client
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_ROUTER_DATACENTER_ROUTER_H_
