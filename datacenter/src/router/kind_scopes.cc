#include "router/kind_scopes.h"

#include <algorithm>
#include <utility>

#include "quern/runtime/internal/named_kind.h"
#include "quern/runtime/internal/schedule_homes.h"

namespace quern::datacenter {
namespace {

// Except for the shards of homes, Quern's own grains work on the store of their datacenter.
bool IsBuiltIn(std::string_view kind) {
  return kind.starts_with("quern.") && !quern::internal::IsNamedKind(kind);
}

}  // namespace

// A member without a datacenter would place grains without a term, so claims begin only when the last
// of those has left.
bool KindScopes::OnView(const cluster::ViewInfo& view) {
  Scopes here;
  for (const cluster::MemberInfo& member : view.members) {
    for (const std::string& kind : member.kinds) here.try_emplace(kind, GrainScope::kAutomatic);
  }
  for (const cluster::MemberInfo& member : view.members) {
    for (const cluster::KindPlacement& placement : member.placements) {
      const auto found = here.find(placement.kind);
      if (found != here.end()) found->second = std::max(found->second, placement.scope);
    }
  }
  absl::MutexLock lock(&mutex_);
  const bool knows_homes = std::ranges::all_of(view.members, &cluster::MemberInfo::knows_homes);
  const bool begins_claims = !claims_ && may_claim_ && knows_homes;
  bool changed = begins_claims;
  for (const auto& [kind, scope] : here) {
    const auto before = here_.find(kind);
    changed |= scope != (before == here_.end() ? GrainScope::kAutomatic : before->second);
  }
  here_ = std::move(here);
  claims_ = claims_ || begins_claims;
  return std::exchange(is_member_, true) && changed;
}

void KindScopes::OnDatacenters(const std::vector<DatacenterInfo>& datacenters) {
  Scopes elsewhere;
  for (const DatacenterInfo& info : datacenters) {
    for (const std::string& kind : info.local_kinds)
      elsewhere.try_emplace(kind, GrainScope::kDatacenter);
    for (const std::string& kind : info.global_kinds) elsewhere[kind] = GrainScope::kGlobal;
  }
  absl::MutexLock lock(&mutex_);
  elsewhere_ = std::move(elsewhere);
  if (!is_member_) claims_ = std::ranges::any_of(datacenters, &DatacenterInfo::claims_homes);
}

Way KindScopes::WayOf(std::string_view kind, bool has_rule) const {
  if (has_rule && kind == quern::internal::kHomeShardKind) return Way::kByHome;
  absl::MutexLock lock(&mutex_);
  GrainScope scope = GrainScope::kAutomatic;
  if (const auto own = here_.find(kind); own != here_.end()) {
    scope = own->second;
  } else if (const auto other = elsewhere_.find(kind); other != elsewhere_.end()) {
    scope = other->second;
  }
  switch (scope) {
    case GrainScope::kDatacenter:
      return has_rule && !is_member_ ? Way::kFixed : Way::kCallers;
    case GrainScope::kGlobal:
      return has_rule ? Way::kByHome : Way::kByClaim;
    case GrainScope::kAutomatic:
      break;
  }
  if (has_rule) return Way::kFixed;
  return claims_ && !IsBuiltIn(kind) ? Way::kByClaim : Way::kCallers;
}

bool KindScopes::HostedHere(std::string_view kind) const {
  absl::MutexLock lock(&mutex_);
  return here_.contains(kind);
}

}  // namespace quern::datacenter
