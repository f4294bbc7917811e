// Active grains may have values in memory that their store has lost. When a loss shows, and again when it is
// accepted, LostValues ends all activations of the node, so that no grain answers with a value that its store lacks.
//
// Thread-safe.

#ifndef QUERN_NODE_SRC_CONTROL_PLANE_LOST_VALUES_H_
#define QUERN_NODE_SRC_CONTROL_PLANE_LOST_VALUES_H_

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/system.h"

namespace quern::internal {

class LostValues {
 public:
  // This object must outlive `system`.
  void Attach(System& system);

  // Asks the present activations to end. Does nothing before Attach(), or once the System has stopped.
  void Drop();

 private:
  class Service;

  absl::Mutex mutex_;
  System* system_ ABSL_GUARDED_BY(mutex_) = nullptr;
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_CONTROL_PLANE_LOST_VALUES_H_
