#include "projection/versions.h"

#include <algorithm>
#include <set>
#include <string_view>
#include <vector>

#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

namespace quern::projection {

using internal::KindDescription;
using internal::ProjectionVersions;

namespace {

// Returns the types that the feed may have, and that the projection does not list.
std::set<std::string> OtherTypes(const KindDescription& kind, const ProjectionVersions& versions,
                                 const std::vector<std::string>& listed) {
  std::set<std::string> types = versions.ever_listed;
  for (const internal::KindRelease& release : kind.releases) {
    for (const auto& [type, layout] : release.events) types.insert(type);
  }
  for (const std::string& type : listed) types.erase(type);
  return types;
}

ProjectionVersions VersionsOf(const KindDescription& kind, const std::string& name) {
  const auto found = kind.projections.find(name);
  return found == kind.projections.end() ? ProjectionVersions() : found->second;
}

}  // namespace

// A rebuild by a version that a newer one has followed is a rollback. It gives up the types that it lacks, until a
// version that lists one of them returns.
std::function<void(KindDescription&)> NoteVersion(const internal::ProjectionPlan& plan,
                                                  bool rebuilds) {
  return [options = plan.options, types = plan.types, rebuilds](KindDescription& kind) {
    ProjectionVersions& versions = kind.projections[options.name];
    const bool returns = std::ranges::find_first_of(types, versions.given_up) != types.end();
    if (returns) versions.given_up.clear();
    versions.Add(types, options.leaves_out, /*replaces=*/returns);
    if (rebuilds && versions.types != std::set(types.begin(), types.end())) {
      versions.given_up = OtherTypes(kind, versions, types);
      versions.Add(types, options.leaves_out, /*replaces=*/true);
    }
    if (versions.tables == 0 && !options.reset.empty())
      versions.tables = StableHash({"", absl::StrJoin(options.reset, ";")}, 0);
  };
}

// A program that has a History of these events knows all types of its own release. Any other type comes from a
// newer one, or was renamed. A type that was once listed must still stand beside those that are.
Status CheckLeftOut(const internal::ProjectionPlan& plan, const KindDescription& kind,
                    const std::string& type) {
  const ProjectionVersions versions = VersionsOf(kind, plan.options.name);
  if (versions.types.contains(type)) {
    return absl::FailedPreconditionError(absl::StrCat(
        "a newer version of the projection lists its type ", type,
        ", and will handle it. After a rollback, call Rebuild(), or add the type to leaves_out"));
  }
  if (versions.given_up.contains(type) || std::ranges::count(plan.options.leaves_out, type) != 0)
    return absl::OkStatus();
  const bool was_listed = versions.ever_listed.contains(type);
  bool should_know = was_listed;
  for (const std::vector<std::string_view>& history : internal::RegisteredHistories()) {
    const auto has = [&history](const std::string& name) {
      return std::ranges::count(history, name) != 0;
    };
    if (has(type) && (!was_listed || std::ranges::all_of(plan.types, has))) return absl::OkStatus();
    should_know |= std::ranges::any_of(plan.types, has);
  }
  if (!should_know) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("this program does not know its type ", type,
                   ". A newer one will handle it. Otherwise give a renamed type its former "
                   "kQuernName, or add it to leaves_out"));
}

Status CheckRebuild(const internal::ProjectionPlan& plan, KindDescription kind) {
  NoteVersion(plan, /*rebuilds=*/true)(kind);
  for (const std::string& type :
       OtherTypes(kind, VersionsOf(kind, plan.options.name), plan.types)) {
    const Status known = CheckLeftOut(plan, kind, type);
    if (!known.ok())
      return absl::FailedPreconditionError(
          absl::StrCat("a rebuild could stop at an event: ", known.message()));
  }
  return absl::OkStatus();
}

bool MayHaveRows(const KindDescription& kind, const std::string& name) {
  const auto own = kind.projections.find(name);
  if (own == kind.projections.end()) return false;
  const auto is_twin = [&own](const auto& other) {
    return other.first != own->first && other.second.tables == own->second.tables &&
           other.second.types == own->second.types;
  };
  return own->second.is_removed ||
         (own->second.tables != 0 && std::ranges::any_of(kind.projections, is_twin));
}

}  // namespace quern::projection
