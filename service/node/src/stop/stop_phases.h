// StopPhases gives each phase of a stop its budget, and logs how long it took. A budget is a share of the
// time that is left, so a quick phase leaves more to the later ones.
//
// Thread-safe.

#ifndef QUERN_NODE_SRC_STOP_STOP_PHASES_H_
#define QUERN_NODE_SRC_STOP_STOP_PHASES_H_

#include <cstdint>
#include <optional>
#include <string_view>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "process/systemd_notifier.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/logger.h"

namespace quern::internal {

enum class StopPhase : uint8_t { kUnready, kHooks, kFlush, kLeave, kActors, kClose };

std::string_view StopPhaseName(StopPhase phase);

class StopPhases {
 public:
  // Both must outlive this object.
  StopPhases(Logger& logger, SystemdNotifier& systemd) : logger_(logger), systemd_(systemd) {}

  // Begins a stop that may take `timeout`, which is Duration::max() for one without a limit.
  void Begin(Duration timeout);

  // Ends the present phase and begins another one. Returns its budget, which is at most `limit`. After
  // End(), or without Begin(), nothing is logged.
  Duration Enter(StopPhase phase, Duration limit = Duration::max());

  // Ends the present phase and the stop. Only the first call after Begin() has an effect.
  void End(const Status& outcome);

  // Returns the phase that was entered last.
  StopPhase present() const;

 private:
  struct Running {
    StopPhase phase;
    Time began;
    Duration budget;
  };

  void LogEnd(const Running& ended);

  Logger& logger_;
  SystemdNotifier& systemd_;
  mutable absl::Mutex mutex_;                          // never held while the logger is called
  std::optional<Time> began_ ABSL_GUARDED_BY(mutex_);  // from Begin() to End()
  Time deadline_ ABSL_GUARDED_BY(mutex_) = kNever;
  std::optional<Running> running_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_STOP_STOP_PHASES_H_
