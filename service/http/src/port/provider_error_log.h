// A ProviderErrorLog logs the errors of other services, whose text the HTTP port keeps from its clients.
// A provider that is down fails any number of calls, so the lines per second are limited. Thread-safe.

#ifndef QUERN_HTTP_SRC_PORT_PROVIDER_ERROR_LOG_H_
#define QUERN_HTTP_SRC_PORT_PROVIDER_ERROR_LOG_H_

#include <chrono>
#include <cstdint>
#include <string_view>
#include <utility>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/clock.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/status.h"

namespace quern::http {

class ProviderErrorLog {
 public:
  // Both must outlive it.
  ProviderErrorLog(Logger& logger, const Clock& clock) : logger_(logger), clock_(clock) {}

  void Log(std::string_view call, const Status& error) {
    absl::ReleasableMutexLock lock(&mutex_);
    if (const Time now = clock_.Now(); now >= second_ends_) {
      second_ends_ = TimeAfter(now, std::chrono::seconds(1));
      lines_ = 0;
    }
    if (lines_ == kLinesPerSecond) return static_cast<void>(++skipped_);
    ++lines_;
    const int64_t skipped = std::exchange(skipped_, 0);
    lock.Release();
    logger_.Log(LogLevel::kWarn, "a call of another service has failed",
                {{"call", call}, {"why", error}, {"skipped_lines", skipped}});
  }

 private:
  static constexpr int kLinesPerSecond = 10;

  Logger& logger_;
  const Clock& clock_;
  absl::Mutex mutex_;
  Time second_ends_ ABSL_GUARDED_BY(mutex_) = Time::min();
  int lines_ ABSL_GUARDED_BY(mutex_) = 0;
  int64_t skipped_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_PORT_PROVIDER_ERROR_LOG_H_
