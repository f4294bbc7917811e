// A process proves that a member uses its control plane, and no copy of that, by writing a record which the
// member then reads. The request and the reply are empty. A member answers NOT_FOUND if it has no such record,
// and an older version PERMISSION_DENIED. A pure function.

#ifndef QUERN_CLUSTER_SRC_NODE_STORE_PROBE_H_
#define QUERN_CLUSTER_SRC_NODE_STORE_PROBE_H_

#include <string>

#include "quern/cluster/keys.h"
#include "quern/cluster/process_id.h"

namespace quern::cluster {

inline constexpr char kStoreProbeType[] = "quern.cluster.StoreProbe";
inline constexpr char kGlobalStoreProbeType[] = "quern.cluster.GlobalStoreProbe";

// Returns the key in Table::kLease, where the record expires.
inline std::string StoreProbeKey(const std::string& cluster, const remoting::ProcessId& asker) {
  return KeySpace(cluster, 0).Key("store_probe", ToHex(asker));
}

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_STORE_PROBE_H_
