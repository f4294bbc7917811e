// Finds the datacenter of a grain, from the scope of its kind, the home rule, its claim and the table of
// homes. Executor only.

#ifndef QUERN_DATACENTER_SRC_ROUTER_HOME_FINDER_H_
#define QUERN_DATACENTER_SRC_ROUTER_HOME_FINDER_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "home/home_protocol.h"
#include "quern/datacenter/node.h"
#include "router/kind_scopes.h"

namespace quern::datacenter {

// Returns the home that the rule names for the grain, or "". The rule may be null. It is not asked
// about the shard of a home's schedules, nor about a relay, whose keys name the home.
//   INVALID_ARGUMENT  The rule has thrown.
StatusOr<std::string> HomeByRule(const HomeRule& rule, const GrainId& id);

struct GrainHome {
  Way way = Way::kCallers;
  std::string datacenter{};
  std::optional<HomeInfo> home{};  // with Way::kByHome and kByClaim
};

// Returns the usable datacenter with the shortest round trip that hosts the kind, or "".
std::string NearestHost(const Registry& registry, std::string_view kind);

class HomeFinder {
 public:
  using Done = std::function<void(const StatusOr<GrainHome>&)>;
  enum class IfUnclaimed : uint8_t { kClaim, kFail };

  // The references must outlive this object.
  HomeFinder(HomeRule rule, const KindScopes& scopes, const Registry& registry, HomeProtocol& homes)
      : rule_(std::move(rule)), scopes_(scopes), registry_(registry), homes_(homes) {}

  // Calls `done` with the grain's place, perhaps within this call. A claim is for the home of this
  // datacenter, or of the nearest one that hosts the kind. Fails as Claims::Find(), and with:
  //   NOT_FOUND  The grain has no claim and gets none, or its home is that of no datacenter.
  //   ABORTED    Its home or its hosts are not known here yet (not_owner); ask again shortly.
  void Find(const GrainId& id, IfUnclaimed if_unclaimed, Time deadline, Done done);

  // Implements HomeGate::Check: confirms the claim of a grain whose home the rule names. Fails as
  // Claims::Confirm(). Thread-safe.
  void ConfirmNamed(const GrainId& id, Duration timeout, std::function<void(Status)> done);

  // Returns true if the grain's home can fail over. Thread-safe.
  bool IsGlobal(const GrainId& id) const;

  // Returns the datacenter of a grain that never leaves it, or "" for any other grain. Thread-safe.
  std::string FixedHomeOf(const GrainId& id) const;

  // Implements NodeExtension::KnownTerm(). A claim is never known without asking. Thread-safe.
  std::optional<uint64_t> KnownTerm(const GrainId& id) const;

  Way WayOf(const GrainId& id) const {
    return scopes_.WayOf(id.kind, !HomeByRule(rule_, id).value_or("").empty());
  }

  // Returns the home that a call from here would claim for the grain, or "" if it would claim none.
  std::string ProposalFor(const GrainId& id) const;

  // Returns the HomeOptions::store_region of a datacenter, as far as the registry knows it. Executor only.
  std::string StoreRegionOf(const std::string& datacenter) const;

 private:
  // Returns true while a datacenter may be missing here only because this node has just joined.
  bool IsStarting() const;
  StatusOr<GrainHome> HolderOf(const GrainId& id, Way way, const std::string& home) const;

  const HomeRule rule_;
  const KindScopes& scopes_;
  const Registry& registry_;
  HomeProtocol& homes_;
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_ROUTER_HOME_FINDER_H_
