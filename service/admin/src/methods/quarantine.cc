#include "methods/quarantine.h"

#include <string>

#include "methods/problem_list.h"
#include "quern/runtime/internal/quarantine.h"

namespace quern::admin {
namespace {

using quern::internal::Quarantine;

// Further grains are only counted, so that other findings keep their place.
constexpr size_t kQuarantinedNamedMax = 20;

Status FreeGrain(const Call& call, const v1::FreeGrainRequest& request,
                 v1::FreeGrainResponse& response) {
  const std::string& target = request.target();
  const size_t slash = target.find('/');
  if (slash == 0 || slash == std::string::npos) {
    return absl::InvalidArgumentError("\"" + target + "\" is no grain: write KIND/KEY");
  }
  auto* const keeper = call.node.system.Service<Quarantine>().keeper();
  if (keeper == nullptr) return absl::NotFoundError("free " + target + ": it is not in quarantine");
  Status freed = keeper->Free({target.substr(0, slash), target.substr(slash + 1)});
  if (!freed.ok()) return freed;
  call.NoteChange(target, "end of a quarantine");
  response.set_node(call.node.name);
  response.set_target(target);
  return absl::OkStatus();
}

}  // namespace

// The nodes of a datacenter report the same text, which the overview shows once.
void AddQuarantineProblems(LocalNode& node, v1::OverviewResponse& overview) {
  const Quarantine::Grains grains = node.system.Service<Quarantine>().grains();
  const bool has_datacenters = !node.facts.datacenter.empty();
  const std::string place = has_datacenters ? " in " + node.facts.datacenter : "";
  const Problems problems{overview};
  size_t named = 0;
  for (const auto& [id, why] : grains) {
    if (named++ == kQuarantinedNamedMax) {
      return problems.Add(kCritical, "grains_quarantined",
                          http::Counted(grains.size(), "grain") + " are in quarantine" + place,
                          "The log of each node names all of them. Deploy a new release.");
    }
    problems.Add(
        kCritical, "grain_quarantined",
        id.ToString() + " is in quarantine" + place + ", because " + why,
        "Its stored messages wait. Deploy a new release, or let it run again: quern free " +
            http::PastableName(id.ToString(), "KIND/KEY") +
            (has_datacenters ? " --node " + http::PastableName(node.name, "NODE") : ""));
  }
}

constinit const Method kFreeGrain = {
    .name = "FreeGrain", .reach = Method::Reach::kOneNode, .answer = kTyped<FreeGrain>};

}  // namespace quern::admin
