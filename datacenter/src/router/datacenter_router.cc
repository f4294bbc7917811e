#include "router/datacenter_router.h"

#include <utility>

#include "quern/cluster/actor_address.h"
#include "quern/cluster/name_check.h"
#include "router/home_finder.h"

namespace quern::datacenter {

DatacenterRouter::DatacenterRouter(Options options, Registry& registry, remoting::Network& network,
                                   Executor& executor, Clock& clock)
    : options_(std::move(options)),
      registry_(registry),
      network_(network),
      executor_(executor),
      clock_(clock),
      scopes_(options_.claims),
      gateways_(registry, network, clock, options_.gateway_try_timeout),
      spawner_(options_.datacenter, options_.own_cluster, registry, gateways_, scopes_, executor),
      locator_([this](const GrainId& id) { return EntryOf(id); }, gateways_),
      caller_({.locations_max = options_.locations_max}, locator_, network, nullptr, executor,
              clock) {}

Status DatacenterRouter::CheckRoute(const GrainId& id) const {
  const StatusOr<std::string> by_rule = HomeByRule(options_.home, id);
  if (!by_rule.ok()) return by_rule.status();
  const std::string& home = *by_rule;
  if (IsOwn(home)) return absl::OkStatus();
  if (home.empty()) {
    if (scopes_.WayOf(id.kind, /*has_rule=*/false) == Way::kByClaim) return absl::OkStatus();
    return absl::FailedPreconditionError(
        "call " + id.ToString() +
        ": without a home rule, a client does not know its datacenter; set ClientOptions::home");
  }
  Status usable = registry_.Check(home);
  const bool goes_there = !usable.ok() && scopes_.WayOf(id.kind, /*has_rule=*/true) == Way::kFixed;
  return goes_there ? usable : absl::OkStatus();
}

// Any gateway leads a client to a global grain, and claims a new one for its own datacenter.
std::string DatacenterRouter::EntryOf(const GrainId& id) const {
  std::string home = HomeByRule(options_.home, id).value_or("");
  if (scopes_.WayOf(id.kind, !home.empty()) == Way::kFixed || registry_.Check(home).ok())
    return home;
  if (std::string nearest = NearestHost(registry_, id.kind); !nearest.empty()) return nearest;
  for (const DatacenterInfo& info : registry_.All()) {
    if (home.empty() || registry_.Check(info.id).ok()) home = info.id;
  }
  return home;  // it says why the call fails
}

TellResult DatacenterRouter::RouteGrain(const GrainId& target, RemoteMessage message) {
  if (Status route = CheckRoute(target); !route.ok()) {
    std::move(message).Fail(std::move(route));
    return TellResult::kUnreachable;
  }
  if (options_.own_cluster == nullptr) return RouteFromClient(target, std::move(message));
  return options_.own_cluster->RouteGrain(target, std::move(message));
}

TellResult DatacenterRouter::RouteFromClient(const GrainId& target, RemoteMessage message) {
  if (!cluster::IsLookUp(target, message)) return caller_.Route(target, std::move(message));
  const auto check = [this](const GrainId& id, Time deadline, const auto& done) {
    gateways_.Call(EntryOf(id), cluster::NameRequestFor(id), deadline,
                   [id, done](const auto& answer) { done(cluster::ReadNameReply(id, answer)); });
  };
  cluster::RouteLookUp(
      target, std::move(message), executor_, clock_, check,
      [this, target](RemoteMessage checked) { caller_.Route(target, std::move(checked)); });
  return TellResult::kAccepted;
}

void DatacenterRouter::RouteBatch(std::vector<GrainAsk> asks) {
  auto* const own_cluster = dynamic_cast<BatchRouter*>(options_.own_cluster);
  const bool batches = own_cluster != nullptr || options_.own_cluster == nullptr;
  std::vector<GrainAsk> together;
  for (GrainAsk& ask : asks) {
    if (batches && CheckRoute(ask.target).ok()) {
      together.push_back(std::move(ask));
    } else {
      RouteGrain(ask.target, std::move(ask.message));
    }
  }
  if (own_cluster != nullptr) return own_cluster->RouteBatch(std::move(together));
  caller_.RouteBatch(std::move(together));
}

TellResult DatacenterRouter::RouteIfActive(const GrainId& target, RemoteMessage message) {
  if (GrainFinder* own = Finder()) return own->RouteIfActive(target, std::move(message));
  std::move(message).Fail(NeedsMember(target));
  return TellResult::kUnreachable;
}

void DatacenterRouter::Explain(const GrainId& target, Duration timeout, Explained done) {
  if (GrainFinder* own = Finder()) return own->Explain(target, timeout, std::move(done));
  done(NeedsMember(target));
}

TellResult DatacenterRouter::RouteActor(const std::string& address, RemoteMessage message) {
  if (options_.own_cluster != nullptr) {
    return options_.own_cluster->RouteActor(address, std::move(message));
  }
  const auto parsed = cluster::ActorAddress::Parse(address);
  if (!parsed.ok()) {
    std::move(message).Fail(parsed.status());
    return TellResult::kUnreachable;
  }
  return cluster::SendToActor(network_, *parsed, std::move(message));
}

void DatacenterRouter::Spawn(std::string_view where, std::string_view kind, std::string_view name,
                             std::string encoded_arguments, Duration timeout,
                             std::function<void(StatusOr<std::string>)> done) {
  SpawnActor({.datacenter = std::string(where),
              .kind = std::string(kind),
              .name = std::string(name),
              .arguments = std::move(encoded_arguments)},
             timeout, std::move(done));
}

void DatacenterRouter::SpawnActor(const ActorSpawn& spawn, Duration timeout,
                                  std::function<void(StatusOr<std::string>)> done) {
  spawner_.Spawn(spawn, timeout, std::move(done));
}

void DatacenterRouter::RequestActor(ActorRequest request, Duration timeout, FoundDone done) {
  if (options_.own_cluster != nullptr) {
    return options_.own_cluster->RequestActor(std::move(request), timeout, std::move(done));
  }
  if (request.actor.starts_with("//")) {
    return done(absl::FailedPreconditionError(
        "find " + request.actor +
        ": a datacenter::Client does not know the names of nodes; use a ClusterClient"));
  }
  cluster::SendActorRequest(network_, std::move(request), timeout, std::move(done));
}

void DatacenterRouter::WatchActor(const std::string& address,
                                  std::shared_ptr<const ActorWatch> watch) {
  if (options_.own_cluster != nullptr) {
    return options_.own_cluster->WatchActor(address, std::move(watch));
  }
  watch->on_begun(absl::FailedPreconditionError("watch " + address +
                                                ": only members of a cluster can watch actors"));
}

void DatacenterRouter::UnwatchActor(const std::string& address,
                                    std::shared_ptr<const ActorWatch> watch) {
  if (options_.own_cluster != nullptr) {
    options_.own_cluster->UnwatchActor(address, std::move(watch));
  }
}

void DatacenterRouter::OnDeactivated(const GrainId& id, const Epoch& epoch) {
  if (options_.own_cluster != nullptr) options_.own_cluster->OnDeactivated(id, epoch);
}

}  // namespace quern::datacenter
