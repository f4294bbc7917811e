#include "home/evacuation.h"

#include <algorithm>

#include <absl/strings/match.h>

namespace quern::datacenter {

bool Evacuation::IsSuccessor(const DatacenterInfo& other) const {
  const auto& successors = context_.options.successors;
  const auto names_it = [&](const auto& name) { return absl::EqualsIgnoreCase(name, other.id); };
  return other.id != context_.datacenter && other.state == DatacenterState::kActive &&
         !other.drained && !other.stale &&
         (successors.empty() || std::ranges::any_of(successors, names_it));
}

bool Evacuation::IsPossible() const {
  const auto& members = context_.view.members;
  return context_.options.failover_after == Duration::zero() && !members.empty() &&
         std::ranges::all_of(members, &cluster::MemberInfo::departs) &&
         std::ranges::any_of(context_.port.Datacenters(),
                             [this](const DatacenterInfo& other) { return IsSuccessor(other); });
}

bool Evacuation::Request(const HomeInfo& home) {
  if (!IsPossible()) return false;
  const Time now = context_.clock.Now();
  const Requested fresh{home.term, TimeAfter(now, context_.lease.length / 2)};
  const Requested& first = requested_.try_emplace(home.name, fresh).first->second;
  return first.term == home.term && now < first.given_up;
}

bool Evacuation::Includes(const HomeInfo& home) const {
  const auto found = requested_.find(home.name);
  const bool wanted = home.moving || (found != requested_.end() && found->second.term == home.term);
  return wanted && IsPossible();
}

}  // namespace quern::datacenter
