// The methods Actors, Kinds and Grains.

#include <algorithm>
#include <tuple>

#include "methods/method.h"
#include "methods/own_parts.h"
#include "text/text.h"

namespace quern::admin {
namespace {

// ---- Actors

Status ListActors(const Call& call, const v1::ActorsRequest& request,
                  v1::ActorsResponse& response) {
  using enum ActorQuery::Depth;
  const auto [after_node, after_path] = SplitCursor(request.after());
  if (call.node.name < after_node) return absl::OkStatus();
  std::string path = request.path().empty() ? request.under() : request.path();
  while (path.ends_with('/')) path.pop_back();
  const ActorQuery query{.path = path,
                         .depth = !request.path().empty()   ? kItself
                                  : request.children_only() ? kChildren
                                                            : kDescendants,
                         .after = call.node.name == after_node ? after_path : "",
                         .limit = PageRows(request.limit()) + 1,
                         .hides_class = request.without_own() ? IsOwnClass : nullptr};
  for (const ListedActor& actor : call.node.inspector.Actors(query, call.patience())) {
    v1::Actor& row = *response.add_actors();
    row.set_node(call.node.name);
    row.set_path(actor.info.path);
    row.set_actor_class(actor.info.actor_class);
    row.set_state(std::string(actor.info.state));
    row.set_waiting(actor.info.waiting);
    if (actor.info.queued.has_value()) row.set_queued(static_cast<uint32_t>(*actor.info.queued));
    row.set_children(static_cast<uint32_t>(actor.children));
  }
  return absl::OkStatus();
}

// The rows of a node keep its order.
void ReduceActors(const v1::ActorsRequest& request, v1::ActorsResponse& response) {
  KeepFirst(PageRows(request.limit()) + 1, *response.mutable_actors(),
            [](const v1::Actor& row) { return std::tie(row.node()); });
}

std::string ActorCursor(const v1::Actor& row) { return JoinCursor(row.node(), row.path()); }

// ---- Kinds

std::string KindCursor(const v1::Kind& row) {
  return JoinCursor(JoinCursor(row.kind(), row.node()), row.of_grains() ? "grains" : "actors");
}

Status ListKinds(const Call& call, const v1::KindsRequest& request, v1::KindsResponse& response) {
  for (const KindInfo& kind : call.node.inspector.Kinds()) {
    v1::Kind row;
    row.set_kind(kind.kind);
    row.set_node(call.node.name);
    row.set_of_grains(kind.of_grains);
    row.set_active(static_cast<double>(kind.active));
    if (KindCursor(row) > request.after()) *response.add_kinds() = std::move(row);
  }
  return absl::OkStatus();
}

void ReduceKinds(const v1::KindsRequest& request, v1::KindsResponse& response) {
  KeepFirst(PageRows(request.limit()) + 1, *response.mutable_kinds(), KindCursor);
}

// ---- Grains

std::string StateName(ActivationState state) {
  return state == ActivationState::kActivating ? "activating"
         : state == ActivationState::kActive   ? "active"
                                               : "deactivating";
}

// Returns the grains from `first` on. System::ListGrains() begins after it.
std::vector<GrainInfo> GrainsFrom(System& system, const std::string& kind, const GrainId& first,
                                  size_t limit) {
  std::vector<GrainInfo> grains =
      system.ListGrains({.kind = kind, .after = first, .limit = limit}).grains;
  const auto itself =
      kind.empty() || kind == first.kind ? internal::PeekGrain(system.core(), first) : std::nullopt;
  if (itself.has_value()) grains.insert(grains.begin(), *itself);
  return grains;
}

// Several nodes may have the same grain: stateless workers, and grains of different datacenters.
Status ListGrains(const Call& call, const v1::GrainsRequest& request,
                  v1::GrainsResponse& response) {
  if (request.kind().empty() && !request.key_prefix().empty())
    return absl::InvalidArgumentError("key_prefix needs a kind");
  System& system = call.node.system;
  const auto [after_kind, rest] = SplitCursor(request.after());
  const auto [after_key, after_node] = SplitCursor(rest);
  const GrainId after(after_kind, after_key);
  const GrainId first = std::max(after, GrainId(request.kind(), request.key_prefix()));
  for (const GrainInfo& grain :
       GrainsFrom(system, request.kind(), first, PageRows(request.limit()) + 1)) {
    if (grain.id == after && call.node.name <= after_node) continue;
    if (!grain.id.key.starts_with(request.key_prefix())) break;
    v1::Grain& row = *response.add_grains();
    row.set_kind(grain.id.kind);
    row.set_key(grain.id.key);
    row.set_node(call.node.name);
    row.set_state(StateName(grain.state));
    row.set_epoch(grain.epoch.ToString());
    row.set_queued(static_cast<uint32_t>(grain.messages));
    row.set_idle_ms(http::Milliseconds(grain.idle));
    if (grain.active_since.has_value())
      row.set_active_for_ms(http::Milliseconds(system.clock().Now() - *grain.active_since));
  }
  return absl::OkStatus();
}

void ReduceGrains(const v1::GrainsRequest& request, v1::GrainsResponse& response) {
  KeepFirst(PageRows(request.limit()) + 1, *response.mutable_grains(),
            [](const v1::Grain& row) { return std::tie(row.kind(), row.key(), row.node()); });
}

std::string GrainCursor(const v1::Grain& row) {
  return JoinCursor(row.kind(), JoinCursor(row.key(), row.node()));
}

}  // namespace

constinit const Method kActorList = {.name = "Actors",
                                     .answer = kTyped<ListActors>,
                                     .reduce = kTyped<ReduceActors>,
                                     .rows = "actors",
                                     .cursor = kTyped<ActorCursor>};
constinit const Method kKindList = {.name = "Kinds",
                                    .answer = kTyped<ListKinds>,
                                    .reduce = kTyped<ReduceKinds>,
                                    .rows = "kinds",
                                    .cursor = kTyped<KindCursor>};
constinit const Method kGrainList = {.name = "Grains",
                                     .answer = kTyped<ListGrains>,
                                     .reduce = kTyped<ReduceGrains>,
                                     .rows = "grains",
                                     .cursor = kTyped<GrainCursor>};

}  // namespace quern::admin
