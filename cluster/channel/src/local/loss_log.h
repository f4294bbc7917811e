// A LossLog warns of accepted values that a channel or a feed has lost. It writes at most one line
// per second; a line also counts the losses that were held back since the previous one.
//
// Thread-safe. It calls the logger, so the lock of a channel must not be held.

#ifndef QUERN_CHANNEL_SRC_LOCAL_LOSS_LOG_H_
#define QUERN_CHANNEL_SRC_LOCAL_LOSS_LOG_H_

#include <cstdint>
#include <string>
#include <string_view>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/clock.h"

namespace quern {
class Logger;
}

namespace quern::channel {

class LossLog {
 public:
  // Starts to log. The logger and the clock must live until Close().
  void Open(std::string_view channel, Logger& logger, const Clock& clock);
  // Logs the losses that were held back, and ignores later ones. Idempotent.
  void Close();

  void Add(uint64_t values, std::string_view why);

 private:
  void Write() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  absl::Mutex mutex_;
  Logger* logger_ ABSL_GUARDED_BY(mutex_) = nullptr;
  const Clock* clock_ ABSL_GUARDED_BY(mutex_) = nullptr;
  std::string channel_ ABSL_GUARDED_BY(mutex_);
  std::string why_ ABSL_GUARDED_BY(mutex_);  // of the latest loss
  uint64_t unlogged_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t total_ ABSL_GUARDED_BY(mutex_) = 0;
  Time quiet_until_ ABSL_GUARDED_BY(mutex_) = Time::min();
};

}  // namespace quern::channel

#endif  // QUERN_CHANNEL_SRC_LOCAL_LOSS_LOG_H_
