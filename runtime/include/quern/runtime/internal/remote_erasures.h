// An erasure also removes what other datacenters keep of a grain (docs/internals/stores.md). The datacenter
// module reaches them, and the durable module does the work there. They meet here, so neither links the other.
// Users never include this header. Thread-safe. Nothing blocks or suspends.

#ifndef QUERN_RUNTIME_INTERNAL_REMOTE_ERASURES_H_
#define QUERN_RUNTIME_INTERNAL_REMOTE_ERASURES_H_

#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/clock.h"
#include "quern/runtime/grain_id.h"
#include "quern/runtime/status.h"
#include "quern/runtime/system_service.h"

namespace quern {
class System;
}

namespace quern::internal {

class RemoteErasures final : public SystemService {
 public:
  struct Request {
    GrainId id;
    uint64_t home_term = 0;  // in which its record was erased
    Time deadline = {};
    std::vector<std::string> skipped = {};  // datacenters
  };
  struct Counts {
    uint64_t schedules = 0;
    uint64_t parked_messages = 0;
  };
  // It may call `done` on any thread. A node that ends may drop it.
  using Call = std::function<void(const Request&, std::function<void(StatusOr<Counts>)> done)>;

  explicit RemoteErasures(System& /*system*/) {}
  void Stop() override {}

  // The first has all other datacenters erase a grain, and the second does that here. Each is null until it is set.
  struct Calls {
    Call elsewhere;
    Call here;
  };
  void Set(Call Calls::* which, Call call) {
    const absl::MutexLock lock(&mutex_);
    calls_.*which = std::move(call);
  }
  Calls Get() const {
    const absl::MutexLock lock(&mutex_);
    return calls_;
  }

 private:
  mutable absl::Mutex mutex_;
  Calls calls_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_REMOTE_ERASURES_H_
