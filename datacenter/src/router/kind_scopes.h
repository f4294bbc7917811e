// The scope of each kind of grains, for callers that may not host it. The members of the own cluster
// announce it in the view, other datacenters in their records. Thread-safe.

#ifndef QUERN_DATACENTER_SRC_ROUTER_KIND_SCOPES_H_
#define QUERN_DATACENTER_SRC_ROUTER_KIND_SCOPES_H_

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/cluster/node.h"
#include "quern/datacenter/registry.h"
#include "quern/runtime/placement.h"

namespace quern::datacenter {

// Says how the datacenter of a grain is found.
enum class Way : uint8_t {
  kCallers,  // it is that of the caller
  kFixed,    // the rule names it
  kByHome,   // the rule names a home, and its holder is the datacenter
  kByClaim,  // a claim names that home
};

class KindScopes {
 public:
  // `claims` is HomeOptions::claims. A client passes false, and follows the datacenters.
  explicit KindScopes(bool claims) : may_claim_(claims) {}

  // Returns true if the way may have changed for grains that are active.
  bool OnView(const cluster::ViewInfo& view);
  void OnDatacenters(const std::vector<DatacenterInfo>& datacenters);

  // Returns the way for a grain of this kind. `has_rule`: the home rule names a datacenter for it.
  Way WayOf(std::string_view kind, bool has_rule) const;

  // Returns true if a member of the own cluster hosts the kind.
  bool HostedHere(std::string_view kind) const;

 private:
  using Scopes = std::map<std::string, GrainScope, std::less<>>;

  const bool may_claim_;
  mutable absl::Mutex mutex_;
  Scopes here_ ABSL_GUARDED_BY(mutex_);
  Scopes elsewhere_ ABSL_GUARDED_BY(mutex_);
  bool is_member_ ABSL_GUARDED_BY(mutex_) = false;
  bool claims_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_ROUTER_KIND_SCOPES_H_
