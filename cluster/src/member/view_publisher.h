// Describes each new view to programs and higher layers.
//
//   views.Publish(*view);                             // the executor
//   const ViewInfo info = views.latest();             // any thread

#ifndef QUERN_CLUSTER_SRC_NODE_VIEW_PUBLISHER_H_
#define QUERN_CLUSTER_SRC_NODE_VIEW_PUBLISHER_H_

#include <functional>
#include <utility>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "member/member_projections.h"
#include "quern/cluster/node.h"
#include "quern/cluster/view.h"

namespace quern::cluster {

class ViewPublisher {
 public:
  using Observer = std::function<void(const ViewInfo&)>;

  // `self` is the process of this node.
  explicit ViewPublisher(const remoting::ProcessId& self) : self_(self) {}

  // Must be called before the first view. Executor only.
  void SetStoreId(uint64_t id) { store_id_ = id; }

  // Reports the view to all observers. Executor only.
  void Publish(const View& view) {
    const ViewInfo info = Describe(view);
    {
      absl::MutexLock lock(&mutex_);
      latest_ = info;
    }
    for (const Observer& observer : observers_) observer(info);
  }

  // Calls `observer` with the latest view, if there is one, and with every later one. Executor
  // only.
  void Observe(Observer observer) {
    if (const ViewInfo info = latest(); info.version != 0) observer(info);
    observers_.push_back(std::move(observer));
  }

  // Returns the latest view; version 0 before the first. Thread-safe.
  ViewInfo latest() const {
    absl::MutexLock lock(&mutex_);
    return latest_;
  }

 private:
  ViewInfo Describe(const View& view) const {
    ViewInfo info;
    info.version = view.version;
    info.control_plane_incarnation = view.control_plane_incarnation;
    for (const Member& member : view.members) info.members.push_back(ForPrograms(member));
    info.level = view.Level();
    info.store_id = store_id_;
    const Member* coordinator = view.Coordinator();
    info.is_coordinator = coordinator != nullptr && coordinator->process_id == self_;
    return info;
  }

  const remoting::ProcessId self_;
  std::vector<Observer> observers_;  // executor only
  uint64_t store_id_ = 0;            // executor only

  mutable absl::Mutex mutex_;
  ViewInfo latest_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_VIEW_PUBLISHER_H_
