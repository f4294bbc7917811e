// The warnings about a control plane that works, but could lose records. A node has a gauge for each
// (service/node/src/control_plane/store_risks.h).

#ifndef QUERN_ADMIN_SRC_METHODS_STORE_RISKS_H_
#define QUERN_ADMIN_SRC_METHODS_STORE_RISKS_H_

namespace quern::admin {

struct StoreRisk {
  const char* gauge;
  const char* id;
  const char* text;
  const char* advice;
};

inline constexpr StoreRisk kStoreRisks[] = {
    {.gauge = "quern_cluster_planes_without_replicas",
     .id = "no_replicas",
     .text = "a control plane keeps its records on fewer than three servers of its NATS cluster",
     .advice = "The loss of one server can stop or lose them. The log of the node has the "
               "arguments, unless its variables are set for this command: quern replicas"},
    {.gauge = "quern_cluster_planes_on_old_servers",
     .id = "old_nats_server",
     .text = "when it started, the local nats-server was older than 2.15.2, and so can lose "
             "acknowledged "
             "writes in a power failure",
     .advice = "The log of the node names the server. Upgrade it and then restart the node, or "
               "accept the risk with QUERN_ALLOW_OLD_NATS_SERVER=yes."},
    {.gauge = "quern_state_stores_with_async_standbys",
     .id = "no_synchronous_standby",
     .text = "PostgreSQL has standbys of which none is synchronous, so a failover can lose "
             "acknowledged saves",
     .advice = "Set synchronous_standby_names, and keep synchronous_commit above local. After such "
               "a loss, all grains answer DATA_LOSS."},
    {.gauge = "quern_state_stores_without_sync",
     .id = "store_does_not_sync",
     .text = "when it started, PostgreSQL had fsync off, and so can lose acknowledged saves in a "
             "power failure",
     .advice = "Set fsync = on in postgresql.conf, reload the server, and then restart the node."},
};

}  // namespace quern::admin

#endif  // QUERN_ADMIN_SRC_METHODS_STORE_RISKS_H_
