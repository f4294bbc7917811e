#include "router/datacenter_ranking.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include <absl/strings/match.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_format.h>
#include <absl/strings/str_join.h>

#include "quern/cluster/option_text.h"
#include "registry/labels.h"

namespace quern::datacenter {
namespace {

// An error describes at most so many datacenters.
constexpr size_t kDescribedMax = 16;

Status Validate(const DatacenterChoice& choice) {
  Status valid = cluster::CheckText("DatacenterChoice::region", choice.region);
  if (valid.ok()) valid = cluster::CheckText("DatacenterChoice::zone", choice.zone);
  return valid.ok() ? CheckLabels("DatacenterChoice::labels", choice.labels) : valid;
}

// Returns, for example, `the region "eu", the label gpu=yes and the kind "reader"`.
std::string Wanted(const RankingRequest& request) {
  std::vector<std::string> parts;
  const DatacenterChoice& choice = request.choice;
  if (!choice.region.empty()) parts.push_back("the region \"" + choice.region + "\"");
  if (!choice.zone.empty()) parts.push_back("the zone \"" + choice.zone + "\"");
  for (const std::string& label : choice.labels) parts.push_back("the label " + label);
  return absl::StrCat(absl::StrJoin(parts, ", "), parts.empty() ? "" : " and ", "the kind \"",
                      request.kind, "\"");
}

// Returns why a datacenter does not fit, or nothing.
std::string Mismatch(const RankingRequest& request, const DatacenterInfo& info) {
  const DatacenterChoice& choice = request.choice;
  if (!choice.region.empty() && !absl::EqualsIgnoreCase(choice.region, info.region)) {
    return info.region.empty() ? "has no region" : "has the region \"" + info.region + "\"";
  }
  if (!choice.zone.empty() && !absl::EqualsIgnoreCase(choice.zone, info.zone)) {
    return info.zone.empty() ? "has no zone" : "has the zone \"" + info.zone + "\"";
  }
  for (const std::string& label : choice.labels) {
    if (std::ranges::count(info.labels, label) > 0) continue;
    return info.labels.empty() ? "has no labels" : "has only " + absl::StrJoin(info.labels, ", ");
  }
  const bool hosts = info.id == request.own ? request.hosted_here
                                            : std::ranges::count(info.kinds, request.kind) > 0;
  return hosts ? "" : "does not host the kind";
}

// Returns why another datacenter cannot be used, in the order of Registry::Find().
std::pair<Reason, std::string> Obstacle(const DatacenterInfo& info) {
  if (info.state == DatacenterState::kDraining || info.state == DatacenterState::kInactive) {
    return {Reason::kDcDraining, "is " + std::string(DatacenterStateName(info.state))};
  }
  if (info.stale) return {Reason::kDcStale, "is stale"};
  if (info.unreachable) return {Reason::kDcUnreachable, "is unreachable"};
  return {Reason::kNone, ""};
}

Status NoneFits(const RankingRequest& request, std::vector<std::string> left_out, Reason reason) {
  if (const size_t count = left_out.size(); count > kDescribedMax) {
    left_out.resize(kDescribedMax);
    left_out.push_back(absl::StrCat("there are ", count - kDescribedMax, " more"));
  }
  const std::string list =
      left_out.empty() ? "the global control plane knows none" : absl::StrJoin(left_out, "; ");
  if (reason == Reason::kNone) {
    return absl::NotFoundError("no datacenter has " + Wanted(request) + ": " + list);
  }
  return WithReason(
      absl::UnavailableError("no datacenter with " + Wanted(request) + " can be used: " + list),
      reason);
}

std::string Why(const RankingRequest& request, const DatacenterInfo& info) {
  const std::string among = " with " + Wanted(request);
  if (info.id == request.own && info.drained) return "it was the last datacenter" + among;
  if (request.choice.prefer == Prefer::kLeastLoaded) {
    return absl::StrCat("it was among the least loaded datacenters", among, ", at a load of ",
                        info.load);
  }
  if (info.id == request.own) return "the spawner's own datacenter was the nearest" + among;
  if (!info.round_trip.has_value()) return "it was a datacenter" + among + ", not measured yet";
  return absl::StrFormat("it was the nearest datacenter%s, at a round trip of %.1f ms", among,
                         std::chrono::duration<double, std::milli>(*info.round_trip).count());
}

double Cost(const RankingRequest& request, const DatacenterInfo& info) {
  if (request.choice.prefer == Prefer::kLeastLoaded) return request.score(info);
  if (info.id == request.own) return -1;
  return std::chrono::duration<double>(info.round_trip.value_or(Duration::max())).count();
}

}  // namespace

StatusOr<std::vector<RankedDatacenter>> RankDatacenters(const RankingRequest& request,
                                                        const std::vector<DatacenterInfo>& all) {
  if (Status valid = Validate(request.choice); !valid.ok()) return valid;
  std::vector<std::tuple<bool, double, size_t>> order;
  std::vector<std::string> left_out;  // those that fit come first
  size_t unusable = 0;
  Reason first_reason = Reason::kNone;
  for (size_t i = 0; i < all.size(); ++i) {
    const DatacenterInfo& info = all[i];
    const auto [reason, obstacle] = Obstacle(info);
    if (const std::string mismatch = Mismatch(request, info); !mismatch.empty()) {
      left_out.push_back(info.id + " " + mismatch);
    } else if (reason == Reason::kNone || info.id == request.own) {
      order.emplace_back(info.drained, Cost(request, info), i);
    } else {
      if (unusable == 0) first_reason = reason;
      left_out.insert(left_out.begin() + static_cast<ptrdiff_t>(unusable++),
                      info.id + " " + obstacle);
    }
  }
  if (order.empty()) return NoneFits(request, std::move(left_out), first_reason);
  std::ranges::sort(order);
  std::vector<RankedDatacenter> ranked;
  for (const auto& [drained, cost, index] : order) {
    const DatacenterInfo& info = all[index];
    ranked.push_back({.id = info.id,
                      .why = Why(request, info),
                      .measured = request.choice.prefer != Prefer::kNearest ||
                                  info.id == request.own || info.round_trip.has_value()});
  }
  return ranked;
}

}  // namespace quern::datacenter
