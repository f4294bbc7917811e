// Follows the replicas of a plane's buckets. While one has too few, it has them read again at
// intervals, so that a warning ends soon after an operator has raised them.
//
// For the loop's thread, except for too_few().

#ifndef QUERN_CLUSTER_SRC_REPLICA_AUDIT_H_
#define QUERN_CLUSTER_SRC_REPLICA_AUDIT_H_

#include <algorithm>
#include <atomic>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include "jetstream_wire.h"
#include "nats_limits.h"
#include "nats_loop.h"
#include "quern/cluster/internal/replica_choice.h"
#include "quern/cluster/nats_control_plane.h"

namespace quern::cluster {

class ReplicaAudit {
 public:
  // `read_again` leads to Saw() for each bucket that answers. `options` must outlive the audit.
  ReplicaAudit(NatsLoop& loop, const NatsControlPlaneOptions& options,
               std::function<void()> read_again)
      : loop_(loop), options_(options), read_again_(std::move(read_again)) {}

  void Saw(const std::string& stream, const StreamSummary& summary) {
    const int enough = options_.replicas == 2 ? 2 : ReplicaChoice::kUsual;
    seen_[stream] = {summary.replicas, summary.clustered && summary.replicas < enough};
    Seen all = seen_.begin()->second;
    for (const auto& [name, one] : seen_) {
      all = {std::min(all.replicas, one.replicas), all.too_few || one.too_few};
    }
    too_few_ = all.too_few;
    if (options_.on_replicas) options_.on_replicas(all.replicas, all.too_few);
    ReadLater();
  }

  bool too_few() const { return too_few_; }

 private:
  struct Seen {
    int replicas = 1;
    bool too_few = false;
  };

  void ReadLater() {
    if (!too_few_ || std::exchange(waiting_, true)) return;
    loop_.After(kNatsReplicaAuditPause, [this] {
      waiting_ = false;
      read_again_();
      ReadLater();
    });
  }

  NatsLoop& loop_;
  const NatsControlPlaneOptions& options_;
  const std::function<void()> read_again_;
  std::map<std::string, Seen> seen_;
  std::atomic<bool> too_few_{false};
  bool waiting_ = false;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_REPLICA_AUDIT_H_
