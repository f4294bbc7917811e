// The ClusterReport publishes the events of events.h and counts them. It belongs to the System, so
// that its counters continue when the node joins again.
//
// Thread-safe. Subscribers run within the calls.

#ifndef QUERN_CLUSTER_SRC_NODE_CLUSTER_REPORT_H_
#define QUERN_CLUSTER_SRC_NODE_CLUSTER_REPORT_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/cluster/control_plane.h"
#include "quern/cluster/events.h"
#include "quern/cluster/membership.h"
#include "quern/cluster/view.h"
#include "quern/runtime/system.h"
#include "quern/runtime/system_service.h"

namespace quern::cluster {

class ClusterReport final : public SystemService {
 public:
  explicit ClusterReport(System& system);

  // Reports the differences between two views of the process `self`. `before` may be null.
  void OnView(const View* before, const View& view, const remoting::ProcessId& self);
  void OnMove(const GrainId& id, MoveCause cause, const Status& result);
  // These are as in MembershipObserver.
  void OnServingUntil(Time until);
  void OnPeerLease(Time latest_end);
  // The health counts until the node detaches.
  void SetHealth(const MembershipHealth& health);
  MembershipHealth health() const;

  // Claims count as frozen after OnFrozen(), and while a plane has lost writes. A node attaches
  // its planes, which replace those of the node before it, and detaches them before it ends.
  void Attach(const void* node, std::vector<const ControlPlane*> planes);
  void Detach(const void* node);
  void OnFrozen();

  void Stop() override {}
  void AddMetrics(MetricsSnapshot& snapshot) const override;

 private:
  template <typename Event>
  void Publish(std::string_view metric, std::string_view label, const Event& event);
  void NoteKinds(const View& view) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  System& system_;
  mutable absl::Mutex mutex_;
  // By the name of the metric and the value of its label, which are all constants.
  std::map<std::pair<std::string_view, std::string_view>, uint64_t> counts_ ABSL_GUARDED_BY(mutex_);
  // Whether an active member hosts a kind, for all kinds that a member has had.
  std::map<std::string, bool> hosted_ ABSL_GUARDED_BY(mutex_);
  size_t members_ ABSL_GUARDED_BY(mutex_) = 0;
  uint32_t level_ ABSL_GUARDED_BY(mutex_) = 0;
  Time serving_until_ ABSL_GUARDED_BY(mutex_) = kNever;  // or when it has stopped serving
  Time peer_lease_end_ ABSL_GUARDED_BY(mutex_) = Time::min();
  const void* node_ ABSL_GUARDED_BY(mutex_) = nullptr;
  std::vector<const ControlPlane*> planes_ ABSL_GUARDED_BY(mutex_);
  MembershipHealth health_ ABSL_GUARDED_BY(mutex_);
  bool frozen_ ABSL_GUARDED_BY(mutex_) = false;
  uint64_t peer_leases_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_CLUSTER_REPORT_H_
