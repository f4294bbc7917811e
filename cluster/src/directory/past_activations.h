// Past activations of a host, which late orders and questions refer to. Each class is bounded, and
// drops its oldest entry.
//
//   ended.Add(id, epoch);
//   if (order.epoch <= ended.Below(id, order.epoch.home_term)) Refuse(order);
//   failed.Add(id, {epoch, status, now + 5s});
//   if (const Status* why = failed.Find(id, epoch, now)) ..

#ifndef QUERN_CLUSTER_SRC_DIRECTORY_PAST_ACTIVATIONS_H_
#define QUERN_CLUSTER_SRC_DIRECTORY_PAST_ACTIVATIONS_H_

#include <algorithm>
#include <deque>
#include <unordered_map>
#include <utility>

#include <absl/base/thread_annotations.h>
#include <absl/container/flat_hash_map.h>
#include <absl/synchronization/mutex.h>

#include "quern/cluster/limits.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/epoch.h"
#include "quern/runtime/grain_id.h"
#include "quern/runtime/internal/shrinking.h"
#include "quern/runtime/status.h"

namespace quern::cluster::internal {

// Epochs of ended activations. When the oldest entry is dropped, its epoch raises a minimum that
// applies to all grains. Refusing an order that would have been fine costs the owner one more
// attempt; accepting one that should be refused would break the directory's guarantee.
//
// The minimum has no term: an owner can raise its counter, but never the term of a grain's home.
// Thread-safe.
class EndedEpochs {
 public:
  explicit EndedEpochs(size_t max) : max_(max) {}

  // Forgets all epochs, and sets the limit.
  void Reset(size_t max) {
    const absl::MutexLock lock(&mutex_);
    max_ = max;
    by_id_.clear();
    order_.clear();
    floor_ = {};
  }

  void Add(const GrainId& id, const Epoch& epoch) {
    const absl::MutexLock lock(&mutex_);
    const auto [entry, added] = by_id_.try_emplace(id, epoch);
    if (!added) {
      entry->second = std::max(entry->second, epoch);
      return;
    }
    order_.push_back(id);
    if (order_.size() > max_) DropOldest();
  }

  // Drops all but the latest entries, and frees their memory.
  void Shrink(size_t entries) {
    const absl::MutexLock lock(&mutex_);
    while (order_.size() > entries) DropOldest();
    quern::internal::ShrinkIfSparse(by_id_);
  }

  // An activation of `id` under that term must have a higher epoch than this one.
  Epoch Below(const GrainId& id, uint64_t term = 0) const {
    const absl::MutexLock lock(&mutex_);
    Epoch floor = floor_;
    floor.home_term = term;
    return std::max(Find(id), floor);
  }

  // Returns the last epoch; zero when unknown.
  Epoch Last(const GrainId& id) const {
    const absl::MutexLock lock(&mutex_);
    return Find(id);
  }

 private:
  void DropOldest() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    const auto oldest = by_id_.find(order_.front());
    oldest->second.home_term = 0;
    floor_ = std::max(floor_, oldest->second);
    by_id_.erase(oldest);
    order_.pop_front();
  }

  Epoch Find(const GrainId& id) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    const auto found = by_id_.find(id);
    return found == by_id_.end() ? Epoch{} : found->second;
  }

  mutable absl::Mutex mutex_;
  size_t max_ ABSL_GUARDED_BY(mutex_);
  absl::flat_hash_map<GrainId, Epoch, GrainIdHash> by_id_ ABSL_GUARDED_BY(mutex_);
  std::deque<GrainId> order_ ABSL_GUARDED_BY(mutex_);
  Epoch floor_ ABSL_GUARDED_BY(mutex_);
};

// The reasons why activations failed before they served anything, kept for some time under their
// epochs. An owner that missed the answer to its order can still learn the reason.
class FailedActivations {
 public:
  struct Failure {
    Epoch epoch;
    Status why;
    Time until;
  };

  void Add(const GrainId& id, Failure failure) {
    if (!by_id_.insert_or_assign(id, std::move(failure)).second) return;
    order_.push_back(id);
    if (order_.size() <= kFailedActivationsMax) return;
    by_id_.erase(order_.front());
    order_.pop_front();
  }

  // Returns the reason, or nullptr if that activation served or has been forgotten. Valid until the
  // next call.
  const Status* Find(const GrainId& id, const Epoch& epoch, Time now) const {
    const auto found = by_id_.find(id);
    if (found == by_id_.end()) return nullptr;
    const Failure& failure = found->second;
    return failure.epoch == epoch && now < failure.until ? &failure.why : nullptr;
  }

 private:
  std::unordered_map<GrainId, Failure, GrainIdHash> by_id_;
  std::deque<GrainId> order_;
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_DIRECTORY_PAST_ACTIVATIONS_H_
