// The FeedGate lets the Feeds of a System finish their values before it stops. Without it, the stop
// would cancel the waits of a handler, the handler would return, and its value would be acknowledged
// although the work was not done. It concerns only values that come again without an acknowledgement.
//
// Thread-safe.

#ifndef QUERN_CHANNEL_SRC_SYSTEM_FEED_GATE_H_
#define QUERN_CHANNEL_SRC_SYSTEM_FEED_GATE_H_

#include <atomic>
#include <cstddef>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/channel/limits.h"
#include "quern/runtime/system_service.h"
#include "wait/event_count.h"

namespace quern {
class System;
}

namespace quern::channel {

class FeedGate final : public SystemService {
 public:
  explicit FeedGate(System& system) : system_(system) {}

  // Makes the stop of the System call Close(). Idempotent.
  void CloseWithTheSystem();

  // Begins the delivery of a value. Returns false if the gate is closed.
  bool Enter();
  // Ends it, and calls `acknowledge` first unless Close() has given up waiting for it.
  void Leave(absl::FunctionRef<void()> acknowledge);
  bool closed() const;

  void set_timeout(Duration timeout) { timeout_ = timeout; }

  // Refuses further values, and waits up to that timeout for the others. It is for shutdown
  // hooks. Idempotent. Blocks the thread.
  void Close();

  void Stop() override {}

 private:
  System& system_;
  std::atomic<Duration> timeout_{kFeedFinishTimeout};
  EventCount left_;
  mutable absl::Mutex mutex_;
  size_t inside_ ABSL_GUARDED_BY(mutex_) = 0;
  bool hooked_ ABSL_GUARDED_BY(mutex_) = false;
  bool closed_ ABSL_GUARDED_BY(mutex_) = false;
  bool given_up_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace quern::channel

#endif  // QUERN_CHANNEL_SRC_SYSTEM_FEED_GATE_H_
