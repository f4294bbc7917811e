// Routes the messages of a node's System to grains and actors of the cluster. Thread-safe.

#ifndef QUERN_CLUSTER_SRC_NODE_NODE_ROUTER_H_
#define QUERN_CLUSTER_SRC_NODE_NODE_ROUTER_H_

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "actors/remote_actors.h"
#include "member/node_context.h"
#include "quern/cluster/grain_caller.h"
#include "quern/cluster/name_check.h"

namespace quern::cluster {

class NodeRouter : public MessageRouter, public BatchRouter {
 public:
  using EndOfActivation = std::function<void(const GrainId& id, const Epoch& epoch)>;

  // `on_deactivated` is called on the executor when an activation here has ended. The network must
  // live until the System does not use this router any more.
  NodeRouter(NodeContext& context, GrainCaller& caller, RemoteActors& actors,
             EndOfActivation on_deactivated)
      : context_(context),
        caller_(caller),
        actors_(actors),
        on_deactivated_(std::move(on_deactivated)) {}

  // Makes the look-ups of named actors wait for `check`. Call it before the router is installed.
  void SetNameCheck(NameCheck check) { check_name_ = std::move(check); }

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
  void OnAskGivenUp(uint64_t number) override { context_.network->CancelAsk(number); }

 private:
  NodeContext& context_;
  GrainCaller& caller_;
  RemoteActors& actors_;
  const EndOfActivation on_deactivated_;
  NameCheck check_name_;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_NODE_ROUTER_H_
