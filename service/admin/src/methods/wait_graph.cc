#include "methods/wait_graph.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include <absl/strings/match.h>
#include <absl/strings/str_replace.h>

#include "quern/cluster/actor_address.h"
#include "text/text.h"

namespace quern::admin {
namespace {

// Says what the local actor at `target` is, if its name was generated. Otherwise it returns "".
std::string TitleOf(LocalNode& node, const std::string& target) {
  constexpr std::pair<std::string_view, std::string_view> kOwnTitles[] = {
      {"quern::workflow::", "the run of a workflow"},
      {"quern::outbox::", "the sender of an outbox"},
      {"quern::delivery::", "a reliable delivery"},
      {"quern::schedule::", "the keeper of schedules"},
      {"quern::channel::", "a subscription or channel"}};
  if (!target.starts_with('/') || !absl::StrContains(target, "/$")) return "";
  const std::vector<ListedActor> found = node.inspector.Actors(
      {.path = target, .depth = ActorQuery::Depth::kItself}, Duration::zero());
  if (found.empty()) return "an actor that has ended";
  const std::string& name = found.front().info.actor_class;
  for (const auto& [prefix, title] : kOwnTitles) {
    if (name.starts_with(prefix)) return std::string(title);
  }
  return absl::StrReplaceAll(name, {{"(anonymous namespace)::", ""}, {"{anonymous}::", ""}});
}

// Sets the target of a wait, which is KIND/KEY, a local path, or the address of an actor on another node.
void SetTarget(const LocalNode& node, const cluster::ViewInfo& view, const std::string& target,
               v1::Wait& row) {
  row.set_waits_for(target);
  if (target.starts_with('/')) return row.set_waits_for_node(node.name);
  const StatusOr<cluster::ActorAddress> address = cluster::ActorAddress::Parse(target);
  if (!address.ok()) return;
  const auto actor = LocalActor::Parse(cluster::SplitActorPath(address->path).path);
  if (!actor.has_value()) return;
  const auto member = std::ranges::find(view.members, address->peer, &cluster::MemberInfo::address);
  row.set_waits_for(actor->path);
  row.set_waits_for_node(member == view.members.end()
                             ? address->peer.address
                             : FullName(node.facts.datacenter, member->node_id));
}

// Paths are unique per node, grains everywhere.
using Vertex = std::pair<std::string, std::string>;
Vertex VertexOf(const std::string& node, const std::string& target) {
  return {target.starts_with('/') ? node : "", target};
}

}  // namespace

void AddWaits(LocalNode& node, const std::vector<WaitingHandler>& handlers, size_t count,
              WaitRows& rows) {
  const cluster::ViewInfo view =
      handlers.empty() ? cluster::ViewInfo() : node.host.membership().view;
  for (const WaitingHandler& handler :
       std::span(handlers).first(std::min(count, handlers.size()))) {
    v1::Wait& row = *rows.Add();
    row.set_node(node.name);
    row.set_target(handler.target);
    row.set_message(handler.message);
    row.set_asked(handler.asked);
    row.set_waited_ms(http::Milliseconds(handler.waited));
    row.set_blocks(handler.blocks);
    if (handler.queued.has_value()) row.set_queued(static_cast<uint32_t>(*handler.queued));
    SetTarget(node, view, handler.waits_for, row);
    row.set_title(TitleOf(node, handler.target));
    row.set_waits_for_title(TitleOf(node, handler.waits_for));
  }
}

std::string NameWithTitle(LocalNode& node, const std::string& target) {
  const std::string title = TitleOf(node, target);
  return title.empty() ? target : target + " (" + title + ")";
}

// Each actor has one edge, so a walk from any vertex ends in at most one cycle.
std::vector<v1::Cycle> MarkCycles(WaitRows& rows) {
  std::map<Vertex, v1::Wait*> unvisited;
  for (v1::Wait& row : rows) {
    const bool counts = row.blocks() && !row.waits_for().empty() &&
                        row.waited_ms() >= http::Milliseconds(kAnswerTimeDefault);
    if (counts) unvisited.emplace(VertexOf(row.node(), row.target()), &row);
  }
  std::vector<v1::Cycle> cycles;
  while (!unvisited.empty()) {
    std::vector<v1::Wait*> walk;
    Vertex at = unvisited.begin()->first;
    while (const auto step = unvisited.extract(at)) {
      walk.push_back(step.mapped());
      at = VertexOf(walk.back()->waits_for_node(), walk.back()->waits_for());
    }
    auto row = std::ranges::find(
        walk, at, [](v1::Wait* wait) { return VertexOf(wait->node(), wait->target()); });
    if (row != walk.end()) cycles.emplace_back();
    for (; row != walk.end(); ++row) {
      (*row)->set_in_cycle(true);
      cycles.back().add_targets((*row)->target());
    }
  }
  return cycles;
}

bool IsFeed(const WaitingHandler& wait) {
  // Compilers differ in how they spell the unnamed namespace between these parts.
  return wait.waits_for.empty() && wait.message.starts_with("quern::channel::") &&
         wait.message.ends_with("::RunFeed");
}

}  // namespace quern::admin
