// Makes a simulated node behave like one below cluster::kPeerLeaseLevel. Such a node keeps the fields of
// peer leases as unknown ones, so this hides them from its Membership, and restores them in what it writes.

#ifndef QUERN_CLUSTER_TESTING_SRC_SIM_OLDER_VERSION_H_
#define QUERN_CLUSTER_TESTING_SRC_SIM_OLDER_VERSION_H_

#include <memory>
#include <string>
#include <string_view>

#include "quern/cluster/control_plane.h"
#include "quern/remoting/network.h"

namespace quern::testing {

// Hides the fields in a message that the node receives, or restores them in one that it sends.
remoting::SystemBody Translated(remoting::SystemBody body);

// Returns a plane that does the same for the records in `inner`, which must outlive it.
std::unique_ptr<cluster::ControlPlane> OlderVersionOf(cluster::ControlPlane& inner);

}  // namespace quern::testing

#endif  // QUERN_CLUSTER_TESTING_SRC_SIM_OLDER_VERSION_H_
