#include "unsettled.h"

#include <algorithm>
#include <set>

namespace quern::testing::internal {
namespace {

bool Serves(const cluster::MemberInfo& member) { return member.active || member.drained; }

bool Knows(const datacenter::Node& node, const std::string& name) {
  const auto is_current = [&](const datacenter::DatacenterInfo& record) {
    return record.id == name && !record.stale &&
           record.state != datacenter::DatacenterState::kInactive;
  };
  return std::ranges::any_of(node.Datacenters(), is_current) &&
         std::ranges::count(node.Homes(), name, &datacenter::HomeInfo::name) > 0;
}

}  // namespace

const TestProcess* FirstWithOtherView(const Processes& members) {
  if (members.empty()) return nullptr;
  const cluster::ViewInfo* first = members.front()->view();
  for (const TestProcess* member : members) {
    const cluster::ViewInfo* view = member->view();
    if (view == nullptr || view->version != first->version ||
        view->members.size() != members.size() ||
        view->control_plane_incarnation != first->control_plane_incarnation ||
        !std::ranges::all_of(view->members, Serves)) {
      return member;
    }
  }
  for (const TestProcess* member : members) {
    const std::string& name = member->options().node;
    if (std::ranges::count(first->members, name, &cluster::MemberInfo::node_id) == 0) return member;
  }
  return nullptr;
}

std::string DescribeView(const TestProcess& process) {
  std::string text = process.options().node;
  if (process.view() == nullptr) {
    text += " is no member";
    if (!process.last_join().ok()) text += ": " + process.last_join().ToString();
    return text;
  }
  text += " has view " + std::to_string(process.view()->version) + " with";
  for (const cluster::MemberInfo& member : process.view()->members) {
    text += " " + member.node_id + (Serves(member) ? "" : " (not active)");
  }
  return text;
}

std::string FirstUnknownDatacenter(const Processes& members) {
  std::set<std::string> names;
  for (const TestProcess* member : members) names.insert(member->options().datacenter);
  for (const TestProcess* member : members) {
    const datacenter::Node* node = member->datacenter_node();
    for (const std::string& name : names) {
      if (node != nullptr && Knows(*node, name)) continue;
      return member->options().node + " lacks a current record or the home of " + name;
    }
  }
  return "";
}

}  // namespace quern::testing::internal
