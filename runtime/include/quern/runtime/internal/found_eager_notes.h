// FoundEagerNotes are the notes that a node has read for eager grains that it restores. Their activations
// need not claim them, which would be a write per grain.
//
// Users never include this header. Thread-safe.

#ifndef QUERN_RUNTIME_INTERNAL_FOUND_EAGER_NOTES_H_
#define QUERN_RUNTIME_INTERNAL_FOUND_EAGER_NOTES_H_

#include <unordered_map>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/epoch.h"
#include "quern/runtime/grain_id.h"
#include "quern/runtime/system_service.h"

namespace quern {
class System;
}

namespace quern::internal {

class FoundEagerNotes final : public SystemService {
 public:
  explicit FoundEagerNotes(System& /*system*/) {}

  void Add(const GrainId& id, const Epoch& epoch) {
    const absl::MutexLock lock(&mutex_);
    epochs_[id] = epoch;
  }

  // Returns true if the note was found for the activation with this epoch.
  bool Take(const GrainId& id, const Epoch& epoch) {
    const absl::MutexLock lock(&mutex_);
    const auto found = epochs_.extract(id);
    return !found.empty() && found.mapped() == epoch;
  }

  void Stop() override {}

 private:
  absl::Mutex mutex_;
  std::unordered_map<GrainId, Epoch, GrainIdHash> epochs_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_FOUND_EAGER_NOTES_H_
