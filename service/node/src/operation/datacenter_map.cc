#include "operation/datacenter_map.h"

#include <algorithm>

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>
#include <absl/strings/match.h>
#include <absl/strings/str_join.h>

#include "quern/runtime/internal/guarded_call.h"
#include "quern/runtime/internal/named_kind.h"

namespace quern::internal {
namespace {

using datacenter::DatacenterState;
using datacenter::HomeInfo;
using Info = DatacenterMap::Info;

constexpr size_t kMapNameBytesShown = 255;

bool HasHome(const DatacenterMap& map, const Info& info) {
  return std::ranges::count(map.homes, info.id, &HomeInfo::name) > 0;
}

// A datacenter is registered a moment before it has its home. One of an older version never has one.
bool AwaitsItsHome(const DatacenterMap& map, const Info& info) {
  return (info.claims_homes || !info.global_kinds.empty()) && !HasHome(map, info);
}

bool IsGone(const Info& info) { return info.stale || info.state == DatacenterState::kInactive; }

std::string WhyCannotHold(const DatacenterMap& map, const Info& from, const Info& info) {
  if (info.store_region != from.store_region) {
    return "does not share the " + (from.store_region.empty()
                                        ? "global store"
                                        : "store of the region " + from.store_region);
  }
  if (std::string why = map.WhyNotActive(info); !why.empty()) return why;
  // A datacenter that has died has a valid record until its lease ends.
  if (info.unreachable) return "does not answer this node (if it runs, ask one of its own nodes)";
  return HasHome(map, info) ? "" : "runs a version without homes";
}

// Returns why no datacenter but `from` can hold homes, or "" if one can.
std::string WhyNoOtherCanHold(const DatacenterMap& map, const Info& from) {
  std::vector<std::string> reasons;
  for (const Info& other : map.datacenters) {
    if (other.id == from.id) continue;
    const std::string why = WhyCannotHold(map, from, other);
    if (why.empty()) return "";
    reasons.push_back(other.id + " " + why);
  }
  return reasons.empty() ? "there is no other datacenter" : absl::StrJoin(reasons, ", ");
}

// Returns true if grains of a kind with the default scope move with their home. They do unless the rule
// fixes their datacenter, for which one key has to stand.
bool MovesByDefault(const DatacenterMap& map, const Info& from, const std::string& kind) {
  const bool is_built_in = ActorKindOf(kind).starts_with("quern.");
  if (!from.claims_homes || is_built_in || std::ranges::count(from.automatic_kinds, kind) == 0) {
    return false;
  }
  std::string home;
  return !map.rule ||
         (!ThrownBy([&] { home = map.rule({kind, "0"}); }).has_value() && home.empty());
}

// Returns a kind whose grains would move from `from`, but which `to` does not host; or "".
std::string MissingKind(const DatacenterMap& map, const Info& from, const Info& to) {
  const auto lacks = [&](const std::string& kind) {
    return std::ranges::count(to.kinds, kind) == 0;
  };
  for (const std::string& kind : from.global_kinds) {
    if (lacks(kind)) return kind;
  }
  if (IsGone(from) || from.unreachable) return "";  // a manual failover must stay possible
  for (const std::string& kind : from.kinds) {
    if (lacks(kind) && MovesByDefault(map, from, kind)) return kind;
  }
  return "";
}

// Checks a drain without a recipient, which may give the homes to any datacenter that can hold them.
Status CheckAllOthersHost(const DatacenterMap& map, const Info& from) {
  std::vector<std::string> reasons;
  std::string fitting;
  for (const Info& other : map.datacenters) {
    if (other.id == from.id || !WhyCannotHold(map, from, other).empty()) continue;
    if (const std::string kind = MissingKind(map, from, other); !kind.empty()) {
      reasons.push_back(other.id + " does not host the kind " + kind);
    } else {
      fitting = other.id;
    }
  }
  if (reasons.empty()) return absl::OkStatus();
  const std::string why = absl::StrJoin(reasons, ", ");
  return absl::FailedPreconditionError(fitting.empty()
                                           ? "no other datacenter can hold its homes: " + why +
                                                 "; start a host of the kind there first"
                                           : why + "; name a recipient, such as " + fitting);
}

}  // namespace

StatusOr<const Info*> DatacenterMap::Find(std::string_view name) const {
  const std::string typed(name);
  std::vector<const Info*> similar;
  std::vector<std::string> names;
  for (const Info& info : datacenters) {
    if (info.id == typed) return &info;
    if (absl::EqualsIgnoreCase(info.id, absl::StripAsciiWhitespace(typed)))
      similar.push_back(&info);
    names.push_back(info.id);
  }
  if (similar.size() == 1) return similar.front();
  return absl::NotFoundError("there is no datacenter \"" +
                             absl::Utf8SafeCHexEscape(typed.substr(0, kMapNameBytesShown)) +
                             "\"; choose from " + absl::StrJoin(names, ", "));
}

std::string DatacenterMap::WhyNotActive(const Info& info) const {
  if (info.drained) return "is drained";
  if (info.state == DatacenterState::kInactive) return "has no nodes";
  if (info.stale) return "has not renewed its record for a lease";
  if (info.state == DatacenterState::kDraining) return "is draining";
  if (info.state != DatacenterState::kActive || AwaitsItsHome(*this, info)) return "is starting";
  return "";
}

Status DatacenterMap::CheckDrain(const Info& from, const Info* to) const {
  if (to == nullptr) {
    if (from.drained) return absl::OkStatus();
    if (const std::string why = WhyNoOtherCanHold(*this, from); !why.empty()) {
      return absl::FailedPreconditionError("no other datacenter can hold its homes: " + why);
    }
    // The grains of a datacenter that is down do not run anyway, so its drain can only help.
    return IsGone(from) || from.unreachable ? absl::OkStatus() : CheckAllOthersHost(*this, from);
  }
  if (to->id == from.id) {
    return absl::InvalidArgumentError("it cannot be its own recipient; name another, or none");
  }
  if (const std::string why = WhyCannotHold(*this, from, *to); !why.empty()) {
    return absl::FailedPreconditionError("the recipient " + to->id + " " + why);
  }
  if (const std::string kind = MissingKind(*this, from, *to); !kind.empty()) {
    return absl::FailedPreconditionError("the recipient " + to->id + " does not host the kind " +
                                         kind + ", so those grains could not run");
  }
  return absl::OkStatus();
}

std::string DatacenterMap::WhatDrainAwaits(const Info& from) const {
  std::vector<std::string> held;
  bool all_moving = true;
  for (const HomeInfo& home : homes) {
    if (home.holder != from.id) continue;
    held.push_back(home.name);
    all_moving = all_moving && home.moving;
  }
  if (held.empty()) {
    const bool knows = !AwaitsItsHome(*this, from) || (IsGone(from) && !homes.empty());
    return knows ? "" : "this node has not learnt yet which homes it holds";
  }
  const std::string holds =
      (held.size() == 1 ? "it holds the home " : "it holds the homes ") + absl::StrJoin(held, ", ");
  if (const std::string why = WhyNoOtherCanHold(*this, from); !why.empty()) {
    return holds + ", and waits for a recipient: " + why;
  }
  const std::string successor = from.drain_to.empty() ? ", or for an active successor" : "";
  if (IsGone(from) || from.unreachable) {
    return holds + " and does not answer; the drain waits for the end of its lease" + successor;
  }
  if (all_moving) return holds + ", and waits until its nodes have ended the grains";
  return holds +
         ", and waits for the copies of mirrored state (they need its own control plane and the "
         "global one; "
         "if its own stays away, stop its nodes, and the homes move without the saves that were "
         "not copied)" +
         successor;
}

}  // namespace quern::internal
