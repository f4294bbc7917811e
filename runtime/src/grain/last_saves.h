// Counts the saves in OnDeactivate that have failed. No asker learns of them, so the stop of a node
// reports them. It also counts the activations that may have lost unsaved changes. Thread-safe.

#ifndef QUERN_RUNTIME_SRC_GRAIN_LAST_SAVES_H_
#define QUERN_RUNTIME_SRC_GRAIN_LAST_SAVES_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

#include <absl/strings/str_cat.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/grain_id.h"
#include "quern/runtime/status.h"

namespace quern::internal {

class LastSaves {
 public:
  void NoteFailed(const GrainId& id, const Status& why) {
    absl::MutexLock lock(&mutex_);
    if (failed_++ == 0)
      first_ = Status(why.code(), absl::StrCat(id.ToString(), ": ", std::string(why.message())));
  }

  void NoteLoss(const std::string& kind) {
    absl::MutexLock lock(&mutex_);
    ++losses_[kind];
  }
  std::map<std::string, uint64_t> LossesByKind() const {
    absl::MutexLock lock(&mutex_);
    return losses_;
  }

  void Forget() {
    absl::MutexLock lock(&mutex_);
    failed_ = 0;
  }

  // Returns OK if none has failed, and otherwise the code of the first failure.
  Status Summary() const {
    absl::MutexLock lock(&mutex_);
    if (failed_ == 0) return absl::OkStatus();
    return {first_.code(),
            absl::StrCat(failed_, " of the saves in OnDeactivate failed, first that of ",
                         first_.message())};
  }

 private:
  mutable absl::Mutex mutex_;
  size_t failed_ ABSL_GUARDED_BY(mutex_) = 0;
  Status first_ ABSL_GUARDED_BY(mutex_);
  std::map<std::string, uint64_t> losses_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_LAST_SAVES_H_
