// SubscriptionMoves connects the stop of a node with the stored subscriptions that pass their messages on
// to their next hosts (docs/internals/wire.md). Users never include this header.
//
// Thread-safe. Nothing waits.

#ifndef QUERN_CHANNEL_INTERNAL_SUBSCRIPTION_MOVES_H_
#define QUERN_CHANNEL_INTERNAL_SUBSCRIPTION_MOVES_H_

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/internal/unfinished_work.h"
#include "quern/runtime/system_service.h"

namespace quern::topic {

class SubscriptionMoves final : public SystemService {
 public:
  explicit SubscriptionMoves(System& /*system*/) {}

  // ---- For the stop

  // Notes that the grains of a kind have no next host.
  void NoteLastHost(const std::string& kind) {
    const absl::MutexLock lock(&mutex_);
    without_host_.insert(kind);
  }
  bool any() const {
    const absl::MutexLock lock(&mutex_);
    return begun_ != ended_;
  }
  // Returns the messages that moves have dropped so far.
  uint64_t dropped() const {
    const absl::MutexLock lock(&mutex_);
    return dropped_;
  }

  void Stop() override {}
  void AddUnfinished(std::vector<internal::UnfinishedWork>& work) const override {
    const absl::MutexLock lock(&mutex_);
    work.push_back({.place = internal::UnfinishedWork::Place::kChannel,
                    .name = "subscriptions that move",
                    .open = begun_ - ended_,
                    .done = ended_});
  }

  // ---- For the subscriptions

  bool IsLastHost(const std::string& kind) const {
    const absl::MutexLock lock(&mutex_);
    return without_host_.contains(kind);
  }
  void Begin() {
    const absl::MutexLock lock(&mutex_);
    ++begun_;
  }
  void End(uint64_t dropped) {
    const absl::MutexLock lock(&mutex_);
    ++ended_;
    dropped_ += dropped;
  }

 private:
  mutable absl::Mutex mutex_;
  std::set<std::string> without_host_ ABSL_GUARDED_BY(mutex_);
  uint32_t begun_ ABSL_GUARDED_BY(mutex_) = 0;
  uint32_t ended_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t dropped_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace quern::topic

#endif  // QUERN_CHANNEL_INTERNAL_SUBSCRIPTION_MOVES_H_
