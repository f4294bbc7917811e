// StateCopies is the way from a System to the store that keeps copies of its global grains
// (docs/internals/stores.md). Users never include this header. Thread-safe.

#ifndef QUERN_RUNTIME_INTERNAL_STATE_COPIES_H_
#define QUERN_RUNTIME_INTERNAL_STATE_COPIES_H_

#include <functional>
#include <utility>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/epoch.h"
#include "quern/runtime/grain_id.h"
#include "quern/runtime/internal/await_result.h"
#include "quern/runtime/system_service.h"

namespace quern::internal {

class StateCopies final : public SystemService {
 public:
  struct Request {
    GrainId id;
    Epoch epoch;            // only its term is set unless `is_owner`
    bool is_owner = false;  // the activation with that epoch has just erased its record
    Time deadline = {};
  };
  // It must not block, and may call `done` on any thread.
  using Eraser = std::function<void(const Request& request, std::function<void(Status)> done)>;

  explicit StateCopies(System& system) : system_(system) {}
  void Stop() override {}

  void Set(Eraser eraser) {
    const absl::MutexLock lock(&mutex_);
    eraser_ = std::move(eraser);
  }

  // Succeeds at once if no store keeps copies. Suspends; blocks a plain thread.
  Status Erase(const Request& request) {
    absl::ReleasableMutexLock lock(&mutex_);
    const Eraser eraser = eraser_;
    lock.Release();
    if (eraser == nullptr) return absl::OkStatus();
    return AwaitResult<Status>(system_, request.deadline,
                               [&](auto done) { eraser(request, std::move(done)); });
  }

 private:
  System& system_;
  absl::Mutex mutex_;
  Eraser eraser_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_STATE_COPIES_H_
