// A LocationExpiry removes the locations that a large LocationCache has not used for a while. No host tells a
// caller that a grain has ended, so the cache would otherwise keep each grain of a scan.
//
// It ages one shard at a time, so that the executor is not held, and has no timer while the cache is small.
// Thread-safe.

#ifndef QUERN_CLUSTER_SRC_NODE_LOCATION_EXPIRY_H_
#define QUERN_CLUSTER_SRC_NODE_LOCATION_EXPIRY_H_

#include <atomic>
#include <chrono>
#include <cstddef>
#include <functional>
#include <utility>

#include "quern/cluster/call_limits.h"
#include "quern/cluster/location_cache.h"
#include "quern/runtime/internal/process_memory.h"

namespace quern::cluster {

class LocationExpiry {
 public:
  // Runs a function on the executor after a pause, unless this object is gone.
  using Later = std::function<void(Duration, std::function<void()>)>;

  LocationExpiry(LocationCache& cache, Later later) : cache_(cache), later_(std::move(later)) {}

  // Call it after a location was added.
  void OnPut() {
    if (cache_.is_large() && !runs_.load() && !runs_.exchange(true)) AgeLater(0);
  }

 private:
  // With LocationCache::kAgeMax, an unused location stays as long as a tell may wait for its grain.
  static constexpr Duration kRoundTime = kTellPatience / LocationCache::kAgeMax;
  static constexpr size_t kTrimAfterLocations = 4096;

  void AgeLater(size_t shard) {
    later_(kRoundTime / kLocationShards, [this, shard] {
      removed_ += cache_.Age(shard);
      if (shard + 1 < kLocationShards) return AgeLater(shard + 1);
      if (removed_ >= kTrimAfterLocations && quern::internal::ReturnFreedMemory()) removed_ = 0;
      runs_ = false;
      OnPut();
    });
  }

  LocationCache& cache_;
  const Later later_;
  std::atomic<bool> runs_{false};
  size_t removed_ = 0;  // since memory was last returned; executor only
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_LOCATION_EXPIRY_H_
