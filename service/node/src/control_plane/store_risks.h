// Reports control planes that work, but would lose records in a fault that their operator expects them
// to survive: they have too few replicas, or a server with a known defect. Each risk has a log line and
// a gauge, from which `quern check` makes a warning.
//
// Thread-safe.

#ifndef QUERN_NODE_SRC_CONTROL_PLANE_STORE_RISKS_H_
#define QUERN_NODE_SRC_CONTROL_PLANE_STORE_RISKS_H_

#include <algorithm>
#include <atomic>
#include <string>
#include <utility>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "control_plane/control_plane_source.h"
#include "quern/runtime/metrics.h"
#include "quern/runtime/system.h"
#include "quern/runtime/system_service.h"

namespace quern::internal {

class StoreRisks : public SystemService {
 public:
  explicit StoreRisks(System& system) : logger_(system.logger()) {}

  // Logs the risks of the sources that are not null. They must outlive the System. Blocks the thread.
  void Check(std::vector<const ControlPlaneSource*> sources, bool allows_old_servers) {
    std::erase(sources, nullptr);
    for (const ControlPlaneSource* source : sources) {
      CheckReplicas(*source);
      if (!allows_old_servers) CheckVersion(*source);
    }
    absl::MutexLock lock(&mutex_);
    sources_ = std::move(sources);
  }

  void Stop() override {}
  void AddMetrics(MetricsSnapshot& snapshot) const override {
    absl::MutexLock lock(&mutex_);
    const auto lacking = std::ranges::count_if(sources_, &ControlPlaneSource::LacksReplicas);
    snapshot.metrics.push_back(
        {.name = "quern_cluster_planes_without_replicas",
         .kind = MetricKind::kGauge,
         .value = static_cast<double>(lacking),
         .help = "Control planes on a NATS cluster whose records have too few replicas."});
    snapshot.metrics.push_back(
        {.name = "quern_cluster_planes_on_old_servers",
         .kind = MetricKind::kGauge,
         .value = static_cast<double>(on_old_servers_),
         .help =
             "Control planes with a nats-server that can lose writes, when this node started."});
  }

 private:
  void CheckReplicas(const ControlPlaneSource& source) {
    if (!source.LacksReplicas()) return;
    logger_.Log(LogLevel::kWarn,
                "the records have fewer than three replicas in the NATS cluster, so the loss of "
                "one server can stop or lose them",
                {{"advice", "Raise them with: quern replicas " + source.ReplicasArguments()}});
  }

  void CheckVersion(const ControlPlaneSource& source) {
    const std::string server = source.FindOldServer();
    if (server.empty()) return;
    ++on_old_servers_;
    logger_.Log(LogLevel::kWarn, server + " can lose acknowledged writes in a power failure",
                {{"advice",
                  "Use 2.15.2 or later for data that matters, or set "
                  "QUERN_ALLOW_OLD_NATS_SERVER=yes."}});
  }

  Logger& logger_;
  std::atomic<int> on_old_servers_{0};
  mutable absl::Mutex mutex_;
  std::vector<const ControlPlaneSource*> sources_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_CONTROL_PLANE_STORE_RISKS_H_
