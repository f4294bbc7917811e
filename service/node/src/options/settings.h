// Completes and checks the options of a ClusterNode.

#ifndef QUERN_NODE_SRC_OPTIONS_SETTINGS_H_
#define QUERN_NODE_SRC_OPTIONS_SETTINGS_H_

#include <string>
#include <vector>

#include "options/control_plane_url.h"
#include "options/environment.h"
#include "quern/cluster/lease_times.h"
#include "quern/cluster_node.h"
#include "quern/remoting/security.h"

namespace quern::internal {

// The program's options, completed by the file, the environment and the defaults.
struct Settings {
  ClusterNodeOptions options;
  remoting::SecurityOptions security{};
  ControlPlaneUrl url{};
  ControlPlaneUrl global_url{};
  std::vector<std::string> origins{};  // of the values of NodeSettings, in that order
};

// INVALID_ARGUMENT names the option that is wrong.
StatusOr<Settings> CompleteOptions(ClusterNodeOptions given);

// Makes those checks of CompleteOptions() that hold whatever further options are set later.
Status CheckEachValue(const ClusterNodeOptions& options);

// Returns the times of a lease of that length.
cluster::LeaseTimes LeaseOf(Duration length, Duration outage_max = Duration::zero());

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_OPTIONS_SETTINGS_H_
