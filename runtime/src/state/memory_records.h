// The records of a state store in memory. Thread-safe.

#ifndef QUERN_RUNTIME_SRC_STATE_MEMORY_RECORDS_H_
#define QUERN_RUNTIME_SRC_STATE_MEMORY_RECORDS_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string_view>
#include <unordered_map>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/state_catalog.h"

namespace quern::internal {

class MemoryRecords {
 public:
  StatusOr<ClaimedState> Claim(const GrainId& id, const Epoch& epoch);
  // Writes `snapshot`. If it is null, leaves a tombstone that keeps the epoch, so that stale owners
  // are still rejected.
  StatusOr<StateClaim> Write(const StateClaim& claim, StateSnapshot* snapshot);
  // The latest retired records stay, because programs count them with MemoryStateStore::size().
  void Retire(const StateClaim& claim);
  uint64_t NextRun();

  StoredState Find(const GrainId& id) const;
  // Returns the sorted ids of all records of a kind, or of all kinds if it is empty.
  std::vector<GrainId> Ids(std::string_view kind) const;
  uint64_t refused() const;
  size_t size() const;

 private:
  struct Record {
    Epoch epoch;
    uint64_t revision = 0;  // the last write; 0: never written
    bool exists = false;    // false with a revision: cleared, or claimed and never saved
    StateSnapshot snapshot;
  };

  mutable absl::Mutex mutex_;
  std::unordered_map<GrainId, Record, GrainIdHash> by_id_ ABSL_GUARDED_BY(mutex_);
  std::deque<StateClaim> retired_ ABSL_GUARDED_BY(mutex_);
  uint64_t last_revision_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t last_run_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t refused_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_STATE_MEMORY_RECORDS_H_
