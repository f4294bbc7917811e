#include "client/client_router.h"

#include <utility>

#include "actors/actor_wire.h"
#include "node/datacenter_lookup.h"

namespace quern::cluster {
namespace {

constexpr std::string_view kNodePrefix = "//";

using SpawnDone = std::function<void(StatusOr<std::string>)>;

void SpawnAmong(const View& view, remoting::Network& network, const remoting::SystemBody& request,
                Duration timeout, SpawnDone done) {
  StatusOr<SpawnOrder> order = ReadSpawnOrder(request);
  if (!order.ok()) return done(order.status());
  const Member* const host = ChooseSpawnHost(view, order->request);
  if (host == nullptr) return done(WhyNoSpawnHost(view, order->request));
  order->request.set_node_id(host->node_id);
  network.CallSystem(host->peer(), ToBody(*order), timeout,
                     [done = std::move(done)](const StatusOr<remoting::SystemBody>& answer) {
                       if (!answer.ok()) return done(answer.status());
                       done(SpawnedAddress(answer));
                     });
}

}  // namespace

ClientRouter::ClientRouter(NodeContext& context, GrainCaller& caller, RemoteActors& actors,
                           Contacts& contacts, ForeignSessions& sessions)
    : NodeRouter(context, caller, actors, [](const GrainId&, const Epoch&) {}),
      client_(context),
      remote_actors_(actors),
      contacts_(contacts),
      sessions_(sessions) {}

TellResult ClientRouter::RouteActor(const std::string& address, RemoteMessage message) {
  sessions_.OnMessageTo(address);
  return NodeRouter::RouteActor(address, std::move(message));
}

void ClientRouter::SpawnActor(const ActorSpawn& spawn, Duration timeout, SpawnDone done) {
  if (spawn.datacenter.empty() && !spawn.choice.has_value()) {
    return NodeRouter::SpawnActor(spawn, timeout, std::move(done));
  }
  const Time deadline = TimeAfter(Now(), timeout);
  const auto send = [this, request = SpawnRequestFor(spawn), on_placed = spawn.on_placed, deadline,
                     done = std::move(done)](const StatusOr<remoting::SystemBody>& answer) {
    const StatusOr<FoundDatacenter> found = ReadLookupReply(answer);
    // A cluster without datacenters stands for every name and every choice.
    if (!found.ok() && !absl::IsPermissionDenied(found.status())) return done(found.status());
    if (found.ok() && on_placed) on_placed(found->name, found->why);
    SpawnAmong(found.ok() ? *found->view : *client_.view, *client_.network, request,
               deadline - Now(), done);
  };
  client_.io->Post([this, lookup = LookupRequestFor(spawn), deadline, send] {
    contacts_.Call(lookup, deadline, send);
  });
}

void ClientRouter::RequestActor(ActorRequest request, Duration timeout, FoundDone done) {
  client_.io->Post([this, request = std::move(request), timeout, done = std::move(done)] {
    const Status known = request.actor.starts_with(kNodePrefix)
                             ? FindByNode(*client_.view, request.actor).status()
                             : absl::OkStatus();
    if (!absl::IsNotFound(known)) return remote_actors_.requests().Send(request, timeout, done);
    SendToDatacenter(request, known, TimeAfter(Now(), timeout), done);
  });
}

void ClientRouter::SendToDatacenter(ActorRequest request, const Status& unknown, Time deadline,
                                    FoundDone done) {
  const std::string rest = request.actor.substr(kNodePrefix.size());
  const std::string datacenter = rest.substr(0, rest.find('/'));
  request.actor.erase(kNodePrefix.size(), datacenter.size() + 1);
  auto send = [this, request = std::move(request), unknown, deadline,
               done = std::move(done)](const StatusOr<remoting::SystemBody>& answer) mutable {
    const StatusOr<FoundDatacenter> found = ReadLookupReply(answer);
    if (absl::IsPermissionDenied(found.status())) {
      return done(absl::NotFoundError(
          std::string(unknown.message()) +
          "; the cluster has no datacenters, or its nodes are too old to show them to a client"));
    }
    if (!found.ok()) return done(absl::IsNotFound(found.status()) ? unknown : found.status());
    const StatusOr<ActorAddress> address = FindByNode(*found->view, request.actor);
    if (!address.ok()) return done(address.status());
    request.actor = address->ToString();
    remote_actors_.requests().Send(request, deadline - Now(), done);
  };
  contacts_.Call(LookupRequestFor(datacenter), deadline, std::move(send));
}

}  // namespace quern::cluster
