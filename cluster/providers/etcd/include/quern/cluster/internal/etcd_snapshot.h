// Lets the program `quern` read a table of etcd at one revision. Users never include this header.

#ifndef QUERN_CLUSTER_INTERNAL_ETCD_SNAPSHOT_H_
#define QUERN_CLUSTER_INTERNAL_ETCD_SNAPSHOT_H_

#include <string_view>

namespace quern::cluster {

// With this as the first cursor of EtcdControlPlane::Scan(), all pages show the same moment. A later page
// fails with ABORTED if etcd has compacted that revision.
inline constexpr std::string_view kEtcdSnapshotCursor = "@";

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_INTERNAL_ETCD_SNAPSHOT_H_
