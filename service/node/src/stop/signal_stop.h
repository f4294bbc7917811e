// A SignalStop stops a serving node gracefully on a SIGINT or SIGTERM that would otherwise kill it, because
// the program has not reached RunUntilSignal(), or never calls it.
//
// It takes only signals that have their default action. If the program installs a handler within
// kSignalGrace of the signal, as RunUntilSignal() does, that handler gets it. Otherwise a thread stops all
// nodes of the process, the latest first, and the signal then ends the process. After a failed stop the
// status is 1. A second signal ends the process at once.
//
// Thread-safe.

#ifndef QUERN_NODE_SRC_STOP_SIGNAL_STOP_H_
#define QUERN_NODE_SRC_STOP_SIGNAL_STOP_H_

#include <functional>

#include "quern/runtime/status.h"

namespace quern::internal {

class SignalStop {
 public:
  struct Outcome {
    Status stopped;
    bool is_awaited =
        false;  // the program has reached RunUntilSignal() meanwhile, and ends by itself
  };

  // `stop` runs on another thread, and not after the destructor.
  explicit SignalStop(std::function<Outcome()> stop);
  // Waits until a signal that has arrived has had its effect. The last one restores the default actions.
  ~SignalStop();
  SignalStop(const SignalStop&) = delete;
  SignalStop& operator=(const SignalStop&) = delete;

 private:
  const std::function<Outcome()> stop_;
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_STOP_SIGNAL_STOP_H_
