// FormerWakeUps deletes the wake-up that a grain has left in the own store when it became global. That
// happens just before its first write: by then it has another wake-up or needs none, whatever the global
// store can keep (docs/internals/datacenters.md). Thread-safe.

#ifndef QUERN_DATACENTER_SRC_STATE_FORMER_WAKE_UPS_H_
#define QUERN_DATACENTER_SRC_STATE_FORMER_WAKE_UPS_H_

#include <functional>
#include <set>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "state/state_context.h"

namespace quern::datacenter {

class FormerWakeUps {
 public:
  explicit FormerWakeUps(StateContext& context) : context_(context) {}

  // Notes a global grain that begins with waiting work, which may be that of its former record.
  void OnClaimed(const ClaimedState& state);
  bool IsNoted(const GrainId& id) const;

  // Deletes the wake-up, and calls `done` on the executor. If the own store fails, the grain stays noted.
  void Delete(const StateClaim& claim, Duration timeout, std::function<void()> done);

 private:
  StateContext& context_;
  mutable absl::Mutex mutex_;
  std::set<GrainId> noted_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_STATE_FORMER_WAKE_UPS_H_
