// The nodes of a run, all in this process, and callers on them. Several nodes talk over loopback, and have
// a nats-server as their control plane. Functions that run callers are for the main thread, and block it.

#ifndef QUERN_BENCH_SERVICE_NODES_H_
#define QUERN_BENCH_SERVICE_NODES_H_

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "http_caller.h"
#include "loads.h"
#include "quern/cluster/nats_server.h"
#include "quern/cluster_node.h"

namespace quern::bench {

class Nodes {
 public:
  // `options` has the kinds, and what the HTTP port exposes.
  Nodes(const Trial& trial, ClusterNodeOptions options);

  // Returns the node of a caller. Thread-safe.
  ClusterNode& of(int caller) const { return *nodes_[static_cast<size_t>(caller) % nodes_.size()]; }

  // Calls run(0) to run(callers - 1) at the same time, each in an actor on its node.
  void InActors(int callers, const std::function<void(int)>& run);
  // Calls each(0) to each(count - 1), many at a time.
  void ForEach(int count, const std::function<void(int)>& each);
  // Returns a connection per caller, to its node.
  std::vector<HttpCaller> ConnectHttp(int callers) const;

 private:
  std::unique_ptr<cluster::NatsServer> nats_;
  std::vector<std::unique_ptr<ClusterNode>> nodes_;
  int spawned_ = 0;
};

}  // namespace quern::bench

#endif  // QUERN_BENCH_SERVICE_NODES_H_
