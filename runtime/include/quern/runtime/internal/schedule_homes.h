// The schedules of a global grain are held by shards that belong to its home, and so fail over with
// it (docs/internals/durable-work.md). The datacenter module knows the homes and the channel module has
// the shards. They meet here, so neither links the other. Users never include this header.
//
// Thread-safe. Nothing blocks or suspends.

#ifndef QUERN_RUNTIME_INTERNAL_SCHEDULE_HOMES_H_
#define QUERN_RUNTIME_INTERNAL_SCHEDULE_HOMES_H_

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/grain_id.h"
#include "quern/runtime/status.h"
#include "quern/runtime/system_service.h"

namespace quern {
class System;
}

namespace quern::internal {

inline constexpr std::string_view kHomeShardKind = "quern.schedules.home";

inline std::string HomeShardKey(std::string_view home, std::string_view number) {
  return std::string(home).append("/").append(number);
}

// Returns the home that the key of such a shard names, or "".
inline std::string HomeOfShard(std::string_view key) {
  const size_t slash = key.rfind('/');
  return std::string(key.substr(0, slash == std::string_view::npos ? 0 : slash));
}

// A node's knowledge of the homes that hold schedules.
class ScheduleHomes {
 public:
  using Found = std::function<void(StatusOr<std::string> home)>;

  virtual ~ScheduleHomes() = default;

  // Returns true once the upgrade is final. Until then no home holds schedules.
  virtual bool HaveBegun() const = 0;

  // Returns false if the schedules of this receiver are known to stay in their datacenter.
  virtual bool MayFollow(const GrainId& receiver) const = 0;

  // Calls `found` on any thread with the home that holds the receiver's schedules, or with "" if they
  // stay. With `may_claim` a grain without a home gets one. A node that ends may drop `found`.
  //   UNAVAILABLE  The home cannot be found at present.
  virtual void Find(const GrainId& receiver, bool may_claim, Found found) = 0;

  // Returns the homes with schedules that this datacenter holds.
  virtual std::vector<std::string> Held() const = 0;
};

// The ScheduleHomes of the node that a System is at present.
class ScheduleHomesSlot final : public SystemService {
 public:
  explicit ScheduleHomesSlot(System& /*system*/) {}
  void Stop() override {}

  // Says that the state of this System's global grains follows their homes. Call it before kinds are
  // hosted.
  void Enable() { enabled_ = true; }
  bool enabled() const { return enabled_; }

  void Set(std::shared_ptr<ScheduleHomes> homes) {
    const absl::MutexLock lock(&mutex_);
    homes_ = std::move(homes);
  }

  // Returns null until the node has read the record of its datacenter.
  std::shared_ptr<ScheduleHomes> Get() const {
    const absl::MutexLock lock(&mutex_);
    return homes_;
  }

  // Set and ask whether the home rule names a datacenter for a grain. They need no Enable().
  void SetTies(std::function<bool(const GrainId&)> is_tied) {
    const absl::MutexLock lock(&mutex_);
    is_tied_ = std::move(is_tied);
  }
  bool IsTied(const GrainId& grain) const {
    const absl::ReaderMutexLock lock(&mutex_);
    return is_tied_ != nullptr && is_tied_(grain);
  }

 private:
  std::atomic<bool> enabled_{false};
  mutable absl::Mutex mutex_;
  std::shared_ptr<ScheduleHomes> homes_ ABSL_GUARDED_BY(mutex_);  // shards may outlive the node
  std::function<bool(const GrainId&)> is_tied_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_SCHEDULE_HOMES_H_
