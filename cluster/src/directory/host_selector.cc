#include "directory/host_selector.h"

#include <algorithm>
#include <utility>

#include "quern/cluster/limits.h"

namespace quern::cluster::internal {

void HostSelector::OnView(const View& view) {
  for (const Member& member : view.members) {
    for (const std::string& kind : member.kinds) {
      if (known_kinds_.size() < kKnownKindsMax) known_kinds_.insert(kind);
    }
  }
  std::erase_if(loads_, [&view](const auto& load) { return view.Find(load.first) == nullptr; });
  preferred_.clear();
}

const Member* HostSelector::Choose(const GrainId& id, const PlacementRule& rule,
                                   const remoting::ProcessId& asker) {
  const std::vector<const Member*>& candidates = rule.candidates;
  const auto candidate = [&](const remoting::ProcessId& process) -> const Member* {
    const auto found = std::ranges::find(candidates, process, &Member::process_id);
    return found == candidates.end() ? nullptr : *found;
  };
  if (const auto preferred = preferred_.extract(id)) {
    if (const Member* member = candidate(preferred.mapped().host)) return member;
  }
  switch (rule.strategy) {
    case PlacementStrategy::kLocal:
      if (const Member* member = candidate(asker)) return member;
      break;  // the asker cannot host it: fall back to the hash
    case PlacementStrategy::kRandom:
      return candidates[core_.random.Below(candidates.size())];
    case PlacementStrategy::kRoundRobin:
      return candidates[round_robin_++ % candidates.size()];
    case PlacementStrategy::kLeastLoaded:
      return LeastLoaded(candidates);
    case PlacementStrategy::kHash:
      break;
  }
  return HostByHash(id, *core_.view, candidates);
}

void HostSelector::Prefer(const GrainId& id, const remoting::ProcessId& host) {
  if (preferred_.size() < kAnnouncedMovesMax) preferred_[id] = {host, core_.local->Take(id)};
}

void HostSelector::RemoveActivation(const remoting::ProcessId& host) {
  if (const auto found = loads_.find(host); found != loads_.end()) --found->second.activations;
}

// The power of two choices (Mitzenmacher, 2001): loads are up to a second old, and all owners would
// send their grains to the one member that was the best then.
const Member* HostSelector::LeastLoaded(std::vector<const Member*> candidates) {
  constexpr size_t kAllAreCompared = 3;
  if (candidates.size() > kAllAreCompared) {
    for (size_t i = 0; i < 2; ++i) {
      std::swap(candidates[i], candidates[i + core_.random.Below(candidates.size() - i)]);
    }
    candidates.resize(2);
  }
  return *std::ranges::min_element(candidates, {}, [this](const Member* member) {
    const Load& load = LoadOf(*member);
    const size_t local =
        member->process_id == core_.self ? core_.local->count(LocalActivations::Part::kBoth) : 0;
    return std::pair(load.pressure, load.activations + local);
  });
}

// Returns what is known now, and asks the member for later placements.
const HostSelector::Load& HostSelector::LoadOf(const Member& member) {
  Load& load = loads_[member.process_id];
  const Time now = core_.clock.Now();
  if (now < load.stale_at) return load;
  load.stale_at = now + kLoadLifetime;
  v1::LoadRequest request;
  request.set_view_version(core_.version());
  core_.Call<v1::LoadReply>(member.peer(), std::move(request),
                            [this, process = member.process_id](const auto& reply) {
                              const auto found = loads_.find(process);
                              if (found == loads_.end()) return;
                              found->second.pressure = reply.ok() ? reply->pressure() : UINT32_MAX;
                            });
  return load;
}

Status HostSelector::WhyNone(const GrainId& id, const PlacementRule& rule) const {
  const std::string what = "place " + id.ToString() + ": no active member" +
                           (rule.needs.empty() ? "" : " with " + rule.needs) + " hosts kind " +
                           id.kind;
  if (known_kinds_.contains(id.kind)) {
    return absl::UnavailableError(what + " now; one that did has left, restarts or is drained");
  }
  const auto lacks_needs = [&](const Member& member) { return member.PlacementOf(id.kind); };
  if (std::ranges::any_of(core_.view->members, lacks_needs)) {
    return absl::UnavailableError(what + "; start one with these roles and labels");
  }
  return absl::NotFoundError(what +
                             "; a member hosts the kinds in ClusterNodeOptions::kinds, and those "
                             "that System::Host() was called for before its Node::Start()");
}

}  // namespace quern::cluster::internal
