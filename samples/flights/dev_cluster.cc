#include "flights/cluster.h"

#include <cstdlib>

#include "flights/commands.h"
#include "flights/process.h"

namespace flights {

quern::StatusOr<quern::ClusterNodeOptions> DevSettings() {
  if (std::getenv("QUERN") == nullptr) {
    return absl::FailedPreconditionError(
        "--attach needs the variables of a cluster; run: quern dev exec -- flights demo --attach");
  }
  auto settings = quern::ClusterNode::FromEnvironment({});
  if (!settings.ok() || !settings->global_control_plane.empty()) return settings;
  return absl::FailedPreconditionError(std::string("the cluster has no datacenters; run: ") +
                                       kDevCommand);
}

quern::Status KillOnDev(const std::string& node, const std::string& folder) {
  // The command takes the name of the cluster from the variables, too.
  const auto process = Process::Start({.command = {std::getenv("QUERN"), "dev", "kill", node},
                                       .output_path = folder + "/kill.log"});
  if (!process.ok()) return process.status();
  const std::string ending = (*process)->Wait();
  if (ending == "exit 0") return absl::OkStatus();
  return absl::UnavailableError("cannot kill " + node + ": " +
                                (*process)->LastLine().value_or(ending));
}

}  // namespace flights
