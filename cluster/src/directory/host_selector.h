// Chooses the member on which a grain is activated, by the placement strategy of its kind.
//
//   const PlacementRule rule(core, id.kind);
//   if (rule.candidates.empty()) return Fail(hosts.WhyNone(id, rule));
//   hosts.AddActivation(hosts.Choose(id, rule, asker)->process_id);

#ifndef QUERN_CLUSTER_SRC_DIRECTORY_HOST_SELECTOR_H_
#define QUERN_CLUSTER_SRC_DIRECTORY_HOST_SELECTOR_H_

#include <map>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "directory/placement_rule.h"

namespace quern::cluster::internal {

class HostSelector {
 public:
  explicit HostSelector(DirectoryCore& core) : core_(core) {}

  // Remembers which kinds the members of a view host, and forgets the members that it lacks.
  void OnView(const View& view);

  // Returns one of the candidates, of which there must be one. `asker` is the member that asked for
  // the grain first.
  const Member* Choose(const GrainId& id, const PlacementRule& rule,
                       const remoting::ProcessId& asker);

  // Makes the next Choose() of this grain return that member, if it is a candidate.
  void Prefer(const GrainId& id, const remoting::ProcessId& host);

  // Returns the error for a grain that no member can host.
  //   UNAVAILABLE  A member has hosted the kind before, or one with the right role may come.
  //   NOT_FOUND    No member is known to have the kind.
  Status WhyNone(const GrainId& id, const PlacementRule& rule) const;

  // Count the activations per member, as far as this owner knows them.
  void AddActivation(const remoting::ProcessId& host) { ++loads_[host].activations; }
  void RemoveActivation(const remoting::ProcessId& host);
  void ForgetActivations() { loads_.clear(); }

 private:
  struct Load {
    uint32_t pressure = 0;
    size_t activations = 0;
    Time stale_at = Time::min();
  };

  struct Preference {
    remoting::ProcessId host{};
    LocalActivations::Claim claim;
  };

  const Member* LeastLoaded(std::vector<const Member*> candidates);
  const Load& LoadOf(const Member& member);

  DirectoryCore& core_;
  std::set<std::string, std::less<>> known_kinds_;  // of a member of this view or an earlier one
  std::map<remoting::ProcessId, Load> loads_;
  std::unordered_map<GrainId, Preference, GrainIdHash> preferred_;
  uint64_t round_robin_ = 0;
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_DIRECTORY_HOST_SELECTOR_H_
