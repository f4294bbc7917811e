// The method Down, which removes a node from its cluster.

#include <algorithm>
#include <chrono>
#include <string>
#include <vector>

#include "methods/method.h"
#include "text/text.h"

namespace quern::admin {
namespace {

// A first request waits only this long, because the check of an exit may have taken most of its time.
constexpr Duration kFirstRemovalWait = std::chrono::seconds(1);

// A repeated command is no mistake, but a mistyped name is.
Status CheckFormerMember(const LocalNode& node, const std::string& name,
                         const Membership& membership) {
  const auto is_its_end = [&](const Timeline::Event& event) {
    return (event.type == "evicted" || event.type == "left") && event.subject == name;
  };
  if (std::ranges::any_of(node.timeline.Events(), is_its_end)) return absl::OkStatus();
  std::vector<std::string> names;
  for (const cluster::MemberInfo& member : membership.view.members) {
    names.push_back(FullName(node.facts.datacenter, member.node_id));
  }
  return absl::NotFoundError("no node \"" + name + "\" is a member: " + http::Choices(name, names));
}

Status NoMemberItself(const LocalNode& node) {
  return absl::FailedPreconditionError(
      node.name + " is no member of its cluster at present, so ask another node");
}

// Begins the removal, and notes the incarnation. Sets `done` if there is nothing to remove.
Status BeginRemoval(const Call& call, const std::string& id, bool exited,
                    v1::DownResponse& response) {
  LocalNode& node = call.node;
  const Membership membership = node.host.membership();
  const auto& members = membership.view.members;
  if (members.empty()) return NoMemberItself(node);
  const auto member = std::ranges::find(members, id, &cluster::MemberInfo::node_id);
  if (member == members.end()) {
    response.set_done(true);
    return CheckFormerMember(node, response.node(), membership);
  }
  response.set_incarnation(static_cast<double>(member->incarnation));
  const Status begun = node.host.Down(id, exited);
  if (begun.ok()) call.NoteChange(response.node(), exited ? "down, as it has exited" : "down");
  return absl::IsNotFound(begun) ? absl::OkStatus() : begun;  // it has been evicted meanwhile
}

Status TakeDown(const Call& call, const v1::DownRequest& request, v1::DownResponse& response) {
  LocalNode& node = call.node;
  const std::string prefix = FullName(node.facts.datacenter, "");
  const std::string id =
      request.node().substr(request.node().starts_with(prefix) ? prefix.size() : 0);
  const bool begins = request.incarnation() == 0;
  response.set_node(FullName(node.facts.datacenter, id));
  response.set_incarnation(request.incarnation());
  if (begins) {
    Status begun = BeginRemoval(call, id, request.exited(), response);
    if (!begun.ok() || response.done()) return begun;
  }
  const auto is_gone = [&](const cluster::ViewInfo& view) {
    return std::ranges::none_of(view.members, [&](const cluster::MemberInfo& member) {
      return member.node_id == id &&
             static_cast<double>(member.incarnation) == response.incarnation();
    });
  };
  node.host.AwaitView(is_gone, begins ? std::min(call.timeout, kFirstRemovalWait) : call.timeout);

  const Membership membership = node.host.membership();
  // A node that is no member has an empty view, which says nothing about the others.
  if (membership.view.members.empty() && id != node.facts.node) return NoMemberItself(node);
  response.set_done(is_gone(membership.view));
  for (const auto& waiting : membership.health.waiting_evictions) {
    if (waiting.node == id && !response.done()) {
      response.set_peer_lease_ms(http::Milliseconds(waiting.at_most));
    }
  }
  return absl::OkStatus();
}

}  // namespace

constinit const Method kDown = {
    .name = "Down", .reach = Method::Reach::kItsCluster, .answer = kTyped<TakeDown>};

}  // namespace quern::admin
