// StalledGrains are those of a System whose outboxes are stalled. A grain counts beyond the end of its
// activation, until its next wake-up is overdue. So one that keeps failing is reported without a gap.
// Thread-safe.

#ifndef QUERN_DURABLE_SRC_SCHEDULE_STALLED_GRAINS_H_
#define QUERN_DURABLE_SRC_SCHEDULE_STALLED_GRAINS_H_

#include <atomic>
#include <cstdint>
#include <deque>
#include <map>
#include <utility>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/grain_id.h"
#include "quern/schedule/limits.h"

namespace quern::schedule {

class StalledGrains {
 public:
  explicit StalledGrains(const Clock& clock) : clock_(clock) {}

  void Set(const GrainId& grain, bool is_stalled) {
    if (!is_stalled && is_empty_) return;
    const absl::MutexLock lock(&mutex_);
    if (is_stalled) {
      until_[grain] = kNever;
    } else {
      until_.erase(grain);
    }
    Expire();
  }

  void OnEnd(const GrainId& grain) {
    if (is_empty_) return;
    const absl::MutexLock lock(&mutex_);
    const auto found = until_.find(grain);
    if (found == until_.end()) return;
    found->second = TimeAfter(clock_.Now(), 2 * kOutboxWakeEvery);
    ends_.emplace_back(*found);
  }

  int64_t Count() {
    const absl::MutexLock lock(&mutex_);
    Expire();
    return static_cast<int64_t>(until_.size());
  }

 private:
  void Expire() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    for (const Time now = clock_.Now(); !ends_.empty() && ends_.front().second <= now;
         ends_.pop_front()) {
      const auto found = until_.find(ends_.front().first);
      if (found != until_.end() && found->second <= now) until_.erase(found);
    }
    is_empty_ = until_.empty();
  }

  const Clock& clock_;
  std::atomic<bool> is_empty_{true};  // so that healthy outboxes share no lock
  absl::Mutex mutex_;
  std::map<GrainId, Time> until_ ABSL_GUARDED_BY(mutex_);
  std::deque<std::pair<GrainId, Time>> ends_ ABSL_GUARDED_BY(mutex_);  // the earliest first
};

}  // namespace quern::schedule

#endif  // QUERN_DURABLE_SRC_SCHEDULE_STALLED_GRAINS_H_
