#include "node/node_options.h"

#include <string>

#include "base/global_plane_error.h"
#include "quern/cluster/option_text.h"
#include "quern/datacenter/home_limits.h"
#include "registry/labels.h"

namespace quern::datacenter {
namespace {

// The list may name this datacenter, and one twice, so that all datacenters can share one list.
Status ValidateHomes(const HomeOptions& homes) {
  const std::string what = "datacenter node: HomeOptions::";
  if (homes.successors.size() > kSuccessorsMax) {
    return absl::InvalidArgumentError(what + "successors has more than " +
                                      std::to_string(kSuccessorsMax) + " names");
  }
  for (const std::string& name : homes.successors) {
    if (name.empty()) return absl::InvalidArgumentError(what + "successors has an empty name");
    if (Status valid = cluster::CheckName(what + "successors", name); !valid.ok()) return valid;
  }
  if (homes.failover_after < Duration::zero()) {
    return absl::InvalidArgumentError(what + "failover_after is negative");
  }
  return absl::OkStatus();
}

}  // namespace

Status Validate(const NodeOptions& options) {
  if (options.cluster.datacenter.empty()) {
    return absl::InvalidArgumentError("datacenter node: NodeOptions::cluster.datacenter is empty");
  }
  if (options.global == nullptr) {
    return BlameGlobalPlane(absl::InvalidArgumentError(
        "datacenter node: NodeOptions::global, the global control plane, is missing"));
  }
  Status valid = cluster::CheckText("datacenter node: NodeOptions::region", options.region);
  if (valid.ok()) valid = cluster::CheckText("datacenter node: NodeOptions::zone", options.zone);
  if (valid.ok()) valid = CheckLabels("datacenter node: NodeOptions::labels", options.labels);
  if (valid.ok()) valid = ValidateHomes(options.homes);
  return valid;
}

}  // namespace quern::datacenter
