#include "cluster/audience.h"

#include <algorithm>
#include <set>
#include <utility>

#include <absl/strings/match.h>

#include "local/timeline.h"
#include "quern/runtime/internal/named_kind.h"
#include "text/text.h"

namespace quern::admin {
namespace {

Destination ToMember(const NodeFacts& self, const cluster::MemberInfo& member) {
  return {FullName(self.datacenter, member.node_id), {member.address}};
}

Destination ToDatacenter(const datacenter::DatacenterInfo& info) {
  return {info.id + "/", info.gateways, info.id};
}

bool Selects(const std::string& wanted, const std::string& name) {
  return wanted.empty() || wanted == name;
}

// Returns the other datacenters that have nodes.
std::vector<datacenter::DatacenterInfo> OtherDatacenters(const Surroundings& around) {
  std::vector<datacenter::DatacenterInfo> others = around.membership.datacenters;
  std::erase_if(others, [&](const datacenter::DatacenterInfo& info) {
    return info.id == around.self.datacenter || (info.drained && info.stale) ||
           info.state == datacenter::DatacenterState::kInactive;
  });
  return others;
}

// Returns the one of `names` that differs from `given` at most in letter case, or else `given`.
std::string Spelled(const std::string& given, const std::vector<std::string>& names) {
  const auto is_like = [&](const std::string& name) { return absl::EqualsIgnoreCase(name, given); };
  return std::ranges::count_if(names, is_like) == 1 ? *std::ranges::find_if(names, is_like) : given;
}

Status NoneSelected(const Surroundings& around, const Selection& selection) {
  const NodeFacts& self = around.self;
  std::vector<std::string> names;
  if (selection.datacenter != self.datacenter) {
    if (!self.datacenter.empty()) names.push_back(self.datacenter);
    for (const datacenter::DatacenterInfo& other : OtherDatacenters(around))
      names.push_back(other.id);
    return absl::NotFoundError("no datacenter \"" + selection.datacenter +
                               "\": " + http::Choices(selection.datacenter, names));
  }
  for (const cluster::MemberInfo& member : around.membership.view.members)
    names.push_back(member.node_id);
  const std::string where = self.datacenter.empty() ? "" : " in " + self.datacenter;
  const std::string hint =
      OtherDatacenters(around).empty() ? "" : " (write DATACENTER/NODE for another datacenter)";
  return absl::NotFoundError("no node \"" + selection.node + "\"" + where + hint + ": " +
                             http::Choices(selection.node, names));
}

}  // namespace

std::string WithFullKind(const std::string& target, const Membership& membership) {
  const auto is_hosted = [&](const std::string& kind) {
    const auto hosts = [&](const auto& place) {
      return std::ranges::count(place.kinds, kind) != 0;
    };
    return std::ranges::any_of(membership.view.members, hosts) ||
           std::ranges::any_of(membership.datacenters, hosts);
  };
  const std::string kind = target.substr(0, target.find('/'));
  const std::string prefix(internal::kNamedKindPrefix);
  return !is_hosted(kind) && is_hosted(prefix + kind) ? prefix + target : target;
}

Selection Surroundings::Normalize(Selection selection) const {
  const auto is_member = std::ranges::count(membership.view.members, selection.node,
                                            &cluster::MemberInfo::node_id) != 0;
  std::vector<std::string> datacenters;
  for (const datacenter::DatacenterInfo& known : membership.datacenters)
    datacenters.push_back(known.id);
  selection.datacenter = Spelled(selection.datacenter, datacenters);
  const size_t slash = selection.node.find('/');
  if (!self.datacenter.empty() && slash != std::string::npos && !is_member) {
    const std::string prefix = Spelled(selection.node.substr(0, slash), datacenters);
    if (Selects(selection.datacenter, prefix)) return {prefix, selection.node.substr(slash + 1)};
  }
  if (selection.datacenter.empty() && !selection.node.empty())
    selection.datacenter = self.datacenter;
  return selection;
}

StatusOr<Audience> Surroundings::All(const Selection& selection) const {
  Audience audience;
  if (Selects(selection.datacenter, self.datacenter)) {
    audience.this_node = Selects(selection.node, self.node);
    for (const cluster::MemberInfo& member : membership.view.members) {
      // A member that joins or leaves has closed its streams, or will have before it can answer.
      const bool answers = member.active || member.drained || !selection.node.empty();
      if (member.node_id != self.node && answers && Selects(selection.node, member.node_id))
        audience.others.push_back(ToMember(self, member));
    }
  }
  for (const datacenter::DatacenterInfo& other : OtherDatacenters(*this)) {
    if (Selects(selection.datacenter, other.id)) audience.others.push_back(ToDatacenter(other));
  }
  if (!audience.this_node && audience.others.empty()) return NoneSelected(*this, selection);
  return audience;
}

StatusOr<Audience> Surroundings::HostOf(const std::string& kind, const Selection& selection,
                                        const std::vector<std::string>& hosted_here) const {
  if (const StatusOr<Audience> all = All(selection); !all.ok() || !selection.node.empty())
    return all;
  std::set<std::string> known;
  const auto hosts = [&](const std::vector<std::string>& kinds) {
    known.insert(kinds.begin(), kinds.end());
    return known.contains(kind);
  };
  if (Selects(selection.datacenter, self.datacenter)) {
    if (hosts(hosted_here)) return Audience{.this_node = true};
    for (const cluster::MemberInfo& member : membership.view.members) {
      if ((member.active || member.drained) && hosts(member.kinds))
        return Audience{.others = {ToMember(self, member)}};
    }
  }
  for (const datacenter::DatacenterInfo& other : OtherDatacenters(*this)) {
    if (Selects(selection.datacenter, other.id) && hosts(other.kinds))
      return Audience{.others = {ToDatacenter(other)}};
  }
  return absl::NotFoundError("no node hosts the kind \"" + kind +
                             "\": " + http::Choices(kind, std::vector(known.begin(), known.end())));
}

}  // namespace quern::admin
