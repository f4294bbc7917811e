#include "router/home_finder.h"

#include <algorithm>

#include "quern/runtime/internal/guarded_call.h"
#include "quern/runtime/internal/named_kind.h"
#include "quern/runtime/internal/schedule_homes.h"
#include "quern/support/fixed_homes.h"

namespace quern::datacenter {
namespace {

Status NotKnownYet(const GrainId& id) {
  return WithReason(absl::AbortedError("locate " + id.ToString() +
                                       ": this node has not learnt the datacenters from the global "
                                       "control plane yet"),
                    Reason::kNotOwner);
}

Status NeedsRule(const GrainId& id) {
  return absl::FailedPreconditionError(
      "place " + id.ToString() +
      ": a region with a store of its own takes only grains whose home the rule names: return a "
      "datacenter for it "
      "from ClusterNodeOptions::home, or give its kind GrainScope::kDatacenter");
}

}  // namespace

// The key comes from a caller, and the rule also runs on the I/O thread.
StatusOr<std::string> HomeByRule(const HomeRule& rule, const GrainId& id) {
  if (id.kind == quern::internal::kHomeShardKind || id.kind == support::kShardRelayKind)
    return quern::internal::HomeOfShard(id.key);
  std::string home;
  if (!rule) return home;
  const auto thrown = quern::internal::ThrownBy([&] { home = rule(id); });
  if (!thrown.has_value()) return home;
  return absl::InvalidArgumentError("locate " + id.ToString() +
                                    ": the home rule threw: " + *thrown);
}

std::string NearestHost(const Registry& registry, std::string_view kind) {
  std::optional<std::pair<Duration, std::string>> nearest;
  for (const DatacenterInfo& info : registry.All()) {
    if (std::ranges::count(info.kinds, kind) == 0 || !registry.Check(info.id).ok()) continue;
    std::pair candidate(info.round_trip.value_or(Duration::max()), info.id);
    if (!nearest.has_value() || candidate < *nearest) nearest = std::move(candidate);
  }
  return nearest.has_value() ? nearest->second : "";
}

bool HomeFinder::IsGlobal(const GrainId& id) const {
  const Way way = WayOf(id);
  return way == Way::kByHome || way == Way::kByClaim;
}

std::string HomeFinder::FixedHomeOf(const GrainId& id) const {
  const std::string named = HomeByRule(rule_, id).value_or("");
  return scopes_.WayOf(id.kind, !named.empty()) == Way::kFixed ? named : "";
}

std::optional<uint64_t> HomeFinder::KnownTerm(const GrainId& id) const {
  const StatusOr<std::string> named = HomeByRule(rule_, id);
  if (!named.ok()) return std::nullopt;
  const Way way = scopes_.WayOf(id.kind, !named->empty());
  if (way == Way::kByHome) return homes_.member().TermOf(*named);
  if (way == Way::kCallers || (way == Way::kFixed && *named == homes_.context().datacenter))
    return 0;
  return std::nullopt;
}

void HomeFinder::ConfirmNamed(const GrainId& id, Duration timeout,
                              std::function<void(Status)> done) {
  const HomeContext& context = homes_.context();
  const StatusOr<std::string> named = HomeByRule(rule_, id);
  if (!named.ok() || named->empty() || !context.options.claims_named(id.kind))
    return done(named.status());
  const Way way = scopes_.WayOf(id.kind, /*has_rule=*/true);
  if (way == Way::kCallers) return done(absl::OkStatus());
  const ClaimRecord claim{
      *named, way == Way::kFixed ? ClaimRecord::Origin::kFixed : ClaimRecord::Origin::kRule};
  context.executor->Post([this, id, claim, deadline = TimeAfter(context.clock.Now(), timeout),
                          done = std::move(done)] {
    homes_.claims().Confirm(id, claim, deadline,
                            [done](const StatusOr<std::string>& home) { done(home.status()); });
  });
}

std::string HomeFinder::ProposalFor(const GrainId& id) const {
  return scopes_.HostedHere(id.kind) ? homes_.context().datacenter
                                     : NearestHost(registry_, id.kind);
}

std::string HomeFinder::StoreRegionOf(const std::string& datacenter) const {
  const HomeContext& context = homes_.context();
  if (datacenter == context.datacenter) return context.options.store_region;
  for (const DatacenterInfo& info : registry_.All()) {
    if (info.id == datacenter) return info.store_region;
  }
  return "";
}

bool HomeFinder::IsStarting() const {
  return !homes_.member().knows_all_homes() ||
         std::ranges::count(registry_.All(), homes_.context().datacenter, &DatacenterInfo::id) == 0;
}

void HomeFinder::Find(const GrainId& id, IfUnclaimed if_unclaimed, Time deadline, Done done) {
  const std::string& own = homes_.context().datacenter;
  const StatusOr<std::string> by_rule = HomeByRule(rule_, id);
  if (!by_rule.ok()) return done(by_rule.status());
  const std::string& named = *by_rule;
  const Way way = scopes_.WayOf(id.kind, !named.empty());
  if (way == Way::kCallers) return done(GrainHome{way, own});
  if (way == Way::kFixed) return done(GrainHome{way, named});
  if (way == Way::kByHome) return done(HolderOf(id, way, named));
  std::string proposal = if_unclaimed == IfUnclaimed::kClaim ? ProposalFor(id) : "";
  // If its claim were lost, a call from another region would start the grain empty.
  const bool needs_rule = !proposal.empty() && quern::internal::IsProgramKind(id.kind) &&
                          !StoreRegionOf(proposal).empty();
  homes_.claims().Find(
      id, needs_rule ? "" : std::move(proposal), deadline,
      [this, id, if_unclaimed, needs_rule,
       done = std::move(done)](const StatusOr<std::string>& home) {
        if (home.ok()) return done(HolderOf(id, Way::kByClaim, *home));
        if (!absl::IsNotFound(home.status()) || if_unclaimed == IfUnclaimed::kFail) {
          return done(home.status());
        }
        if (needs_rule) return done(NeedsRule(id));
        if (IsStarting()) return done(NotKnownYet(id));
        done(absl::NotFoundError("place " + id.ToString() + ": no member hosts the kind " +
                                 id.kind + ", here or in a datacenter that can be used"));
      });
}

StatusOr<GrainHome> HomeFinder::HolderOf(const GrainId& id, Way way,
                                         const std::string& home) const {
  if (const HomeInfo* known = homes_.table().Find(home))
    return GrainHome{way, known->holder, *known};
  if (IsStarting()) return NotKnownYet(id);
  const std::string what = "locate " + id.ToString() + ": its home " + home;
  const Status record = registry_.Check(home);
  if (way == Way::kByHome && absl::IsNotFound(record)) {
    return absl::NotFoundError(
        what + " is unknown; check the home rule: " + std::string(record.message()));
  }
  return WithReason(absl::AbortedError(what + " has no lease in the global control plane yet"),
                    Reason::kNotOwner);
}

}  // namespace quern::datacenter
