// A member of etcd that was wiped may have started as a cluster of its own. A process without a history
// can notice that only by comparing the endpoints in its URL. Their versions may differ too.

#ifndef QUERN_CLUSTER_SRC_ETCD_SURVEY_H_
#define QUERN_CLUSTER_SRC_ETCD_SURVEY_H_

#include <cstdint>
#include <string>

#include "etcd_link.h"

namespace quern::cluster {

// Asks the endpoints other than `address` for their cluster id, until most have `cluster_id` or each has been
// tried. Ignores the logger and the callbacks of `options`. Blocks the thread.
//   FAILED_PRECONDITION  One has another id, and `cluster_id` has no majority.
Status CheckOneEtcdCluster(const EtcdLink::Options& options, const std::string& address,
                           uint64_t cluster_id);

// Asks each endpoint that can be reached for its version. Blocks the thread.
//   FAILED_PRECONDITION  One can lose acknowledged writes in a crash.
//   UNAVAILABLE          None has answered.
Status CheckEtcdVersions(const EtcdLink::Options& options);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_ETCD_SURVEY_H_
