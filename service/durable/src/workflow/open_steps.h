// A run shares its OpenSteps with its grain, so that an activation can end without cutting a step. The grain
// takes no message in OnDeactivate(), so it finds the results here that it has not confirmed. Thread-safe.

#ifndef QUERN_DURABLE_SRC_WORKFLOW_OPEN_STEPS_H_
#define QUERN_DURABLE_SRC_WORKFLOW_OPEN_STEPS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <utility>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/workflow/internal/record.h"

namespace quern::workflow {

class OpenSteps {
 public:
  struct Left {
    std::map<uint32_t, Note> notes;
    std::optional<Doubt> doubt;  // unset if an attempt still runs
  };

  explicit OpenSteps(const Doubt& doubt) : doubt_(doubt) {}

  // ---- For the run

  // Returns false after Close().
  bool BeginAttempt() {
    const absl::MutexLock lock(&mutex_);
    open_ += is_closed_ ? 0 : 1;
    return !is_closed_;
  }
  void EndAttempt(const std::optional<Note>& note) {
    const absl::MutexLock lock(&mutex_);
    --open_;
    if (note.has_value()) unconfirmed_[note->position] = *note;
  }
  void Confirm(uint32_t position) {
    const absl::MutexLock lock(&mutex_);
    unconfirmed_.erase(position);
  }

  // The doubt is about the attempts of the first open call that no entry shows.
  Doubt doubt() const {
    const absl::MutexLock lock(&mutex_);
    return doubt_;
  }
  void AddDoubt(const Doubt& doubt) {
    const absl::MutexLock lock(&mutex_);
    doubt_.Add(doubt);
  }
  void ClearDoubt() {
    const absl::MutexLock lock(&mutex_);
    doubt_ = {};
  }

  // ---- For the grain

  // Lets no further attempt begin. Returns true if none runs.
  bool Close() {
    const absl::MutexLock lock(&mutex_);
    is_closed_ = true;
    return open_ == 0;
  }
  Left TakeLeft() {
    const absl::MutexLock lock(&mutex_);
    return {std::exchange(unconfirmed_, {}), open_ == 0 ? std::optional(doubt_) : std::nullopt};
  }

 private:
  mutable absl::Mutex mutex_;
  int open_ ABSL_GUARDED_BY(mutex_) = 0;
  bool is_closed_ ABSL_GUARDED_BY(mutex_) = false;
  std::map<uint32_t, Note> unconfirmed_ ABSL_GUARDED_BY(mutex_);
  Doubt doubt_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::workflow

#endif  // QUERN_DURABLE_SRC_WORKFLOW_OPEN_STEPS_H_
