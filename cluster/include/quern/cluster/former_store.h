// The knowledge that a process keeps of its control plane when its membership has ended. With it,
// StoreRecovery can tell a store that has lost writes from a new one. A value type.

#ifndef QUERN_CLUSTER_FORMER_STORE_H_
#define QUERN_CLUSTER_FORMER_STORE_H_

#include <cstdint>
#include <map>

#include "quern/cluster/store_incarnation.h"
#include "quern/cluster/view.h"
#include "quern/runtime/clock.h"

namespace quern::cluster {

struct FormerStore {
  StoreIdentity identity = {};       // id 0: the process has not opened a store
  ViewPtr view = nullptr;            // the last one that it knew, or null
  Duration lease_length = {};        // its own
  bool lost_writes = false;          // it has seen proof of that
  remoting::ProcessId process = {};  // its own id in that view
  // For some members, a version of the view that they are known to have reached.
  std::map<remoting::ProcessId, uint64_t> view_versions = {};
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_FORMER_STORE_H_
