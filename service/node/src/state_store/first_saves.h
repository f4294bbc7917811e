// A store without a probe cannot show the loss of a save that no pulse follows yet. If that was the first save of
// a grain, the grain would look new. So FirstSaves confirms such a save only after a pulse, and after a claim has
// shown that it is still there (docs/internals/stores.md).
//
// Thread-safe.

#ifndef QUERN_NODE_SRC_STATE_STORE_FIRST_SAVES_H_
#define QUERN_NODE_SRC_STATE_STORE_FIRST_SAVES_H_

#include <cstdint>
#include <functional>
#include <unordered_set>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/cluster/store_guard.h"
#include "quern/runtime/state_store.h"

namespace quern::internal {

class FirstSaves {
 public:
  using Saved = std::function<void(StatusOr<StateClaim>)>;
  using SavedAll = std::function<void(StatusOr<std::vector<StateClaim>>)>;

  // The references must outlive it.
  FirstSaves(StateStore& store, cluster::StoreGuard& guard) : store_(store), guard_(guard) {}

  // Notes whether the grain has a state after a claim or a write, or that it has ended.
  void Note(const GrainId& id, bool is_empty);

  // Returns the callback for a save. That is `done` itself if the grain has a state.
  Saved Confirming(const GrainId& id, Duration timeout, Saved done);
  // The same for a commit, which is always confirmed: only the nodes of its grains know which of them are new.
  SavedAll Confirming(const std::vector<StateWrite>& writes, Duration timeout, SavedAll done);

 private:
  void Confirm(const StateClaim& saved, Time deadline, const Saved& done);

  StateStore& store_;
  cluster::StoreGuard& guard_;
  absl::Mutex mutex_;
  std::unordered_set<uint64_t> empty_ ABSL_GUARDED_BY(mutex_);  // the hashes of the ids
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_STATE_STORE_FIRST_SAVES_H_
