// A changed home rule may have led a grain away from its state, or from its other activation. So an activation
// passes this gate, behind which the datacenter module asks the global control plane
// (docs/internals/datacenters.md). Users never include this header.
//
// Thread-safe. Nothing blocks or suspends.

#ifndef QUERN_RUNTIME_INTERNAL_HOME_GATE_H_
#define QUERN_RUNTIME_INTERNAL_HOME_GATE_H_

#include <atomic>
#include <functional>
#include <utility>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/clock.h"
#include "quern/runtime/grain_id.h"
#include "quern/runtime/status.h"

namespace quern {
class System;
}

namespace quern::internal {

class HomeGate {
 public:
  using Done = std::function<void(Status)>;
  // Calls `done` on any thread, with OK if the grain belongs here. A node that ends may drop `done`.
  using Check = std::function<void(const GrainId& id, Duration timeout, Done done)>;

  // Returns the gate of a System, which lives as long as that.
  static HomeGate& Of(System& system);

  // Replaces the check. The former one does not run after this call.
  void Set(Check check) {
    const absl::MutexLock lock(&mutex_);
    check_ = std::move(check);
    is_set_ = true;
  }
  bool is_set() const { return is_set_; }

  // Runs the check. Requires is_set().
  void Pass(const GrainId& id, Duration timeout, Done done) const {
    const absl::ReaderMutexLock lock(&mutex_);
    check_(id, timeout, std::move(done));
  }

 private:
  std::atomic<bool> is_set_{false};
  mutable absl::Mutex mutex_;
  Check check_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_HOME_GATE_H_
