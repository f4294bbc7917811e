#include "actors/actor_spawner.h"

#include <memory>
#include <string>
#include <utility>

#include <absl/strings/str_cat.h>

#include "quern/cluster/process_id.h"
#include "quern/cluster/protocol_message.h"
#include "quern/remoting/internal/worker_lanes.h"
#include "quern/runtime/check.h"

namespace quern::cluster {
namespace {

constexpr Duration kForwardTimeout = std::chrono::seconds(5);

bool IsNamedBy(const v1::SpawnRequest& request, const Member& member) {
  return (request.node_id().empty() || member.node_id == request.node_id()) &&
         (request.role().empty() || member.HasRole(request.role()));
}

StatusOr<remoting::SystemBody> SpawnAt(NetworkPort& port, const SpawnOrder& order,
                                       const remoting::NodeIdentity& self) {
  const StatusOr<LocalActor> actor = port.SpawnActor({.kind = order.request.kind(),
                                                      .name = order.request.name(),
                                                      .arguments = order.request.arguments(),
                                                      .options = &order.options});
  if (!actor.ok()) return actor.status();
  v1::SpawnReply reply;
  reply.set_path(order.request.kind() + "@" + actor->path);
  reply.set_node_id(self.node_id);
  reply.set_address(self.advertised_address);
  reply.set_process_id(ToBytes(self.process_id));
  reply.set_actor_id(actor->id);
  return Pack(reply);
}

}  // namespace

Status WhyNoSpawnHost(const View& view, const v1::SpawnRequest& request) {
  const std::string node =
      request.node_id().empty() ? "" : absl::StrCat(" on node \"", request.node_id(), "\"");
  const std::string role =
      request.role().empty() ? "" : absl::StrCat(" with the role \"", request.role(), "\"");
  const std::string what = absl::StrCat("spawn ", request.name(), node, ": no active member", role,
                                        " hosts the kind \"", request.kind(), "\"; ");
  bool any_is_named = false;
  for (const Member& member : view.members) {
    if (!IsNamedBy(request, member)) continue;
    any_is_named = true;
    if (!member.Hosts(request.kind())) continue;
    const char* const state = member.drained ? "drained" : "joining or leaving";
    return absl::UnavailableError(absl::StrCat(what, member.node_id, " does, but is ", state));
  }
  if (!any_is_named && !view.members.empty()) {
    return absl::NotFoundError(
        absl::StrCat("spawn ", request.name(), node, role, "; the cluster has no such member"));
  }
  return absl::NotFoundError(
      absl::StrCat(what, "call System::HostActor for it before the node starts"));
}

const Member* ChooseSpawnHost(const View& view, const v1::SpawnRequest& request) {
  const Member* chosen = nullptr;
  uint64_t best = 0;
  for (const Member& member : view.members) {
    if (!IsNamedBy(request, member)) continue;
    if (member.state != MemberState::kActive || !member.Hosts(request.kind())) continue;
    const uint64_t weight =
        StableHash(GrainId(request.kind(), request.name() + "@" + member.node_id), 0);
    if (chosen != nullptr && weight < best) continue;
    chosen = &member;
    best = weight;
  }
  return chosen;
}

void ActorSpawner::OnRequest(const remoting::SystemBody& body, const Done& reply) {
  if (reply) Spawn(body, kForwardTimeout, reply);
}

void ActorSpawner::Spawn(const remoting::SystemBody& request, Duration timeout, Done done) {
  QUERN_DCHECK(context_.io->IsCallerSerialized());
  StatusOr<SpawnOrder> order = ReadSpawnOrder(request);
  if (!order.ok()) return done(order.status());
  const ViewPtr view = context_.view != nullptr ? context_.view : std::make_shared<const View>();
  const Member* host = ChooseSpawnHost(*view, order->request);
  if (host == nullptr) return done(WhyNoSpawnHost(*view, order->request));
  if (host->process_id == context_.process_id) return SpawnHere(*order, done);
  order->request.set_node_id(host->node_id);
  context_.network->CallSystem(host->peer(), ToBody(*order), timeout,
                               [done = std::move(done)](StatusOr<remoting::SystemBody> answer) {
                                 if (!answer.ok()) return done(answer.status());
                                 done(std::move(answer));
                               });
}

// The arguments have a codec, so a real node spawns beside its executor.
void ActorSpawner::SpawnHere(const SpawnOrder& order, const Done& done) {
  const auto spawn = [&port = context_.port, order, self = context_.network->identity()] {
    return SpawnAt(port, order, self);
  };
  const bool is_beside =
      remoting::RunBesideExecutor(*context_.network, [spawn, done, io = context_.scoped_io] {
        io->Post([done, reply = spawn()] { done(reply); });
      });
  if (!is_beside) done(spawn());
}

}  // namespace quern::cluster
