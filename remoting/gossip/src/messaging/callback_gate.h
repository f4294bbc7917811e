// The state behind a Registration. It calls one function as a handler, on request, and never twice at
// a time, even if the function waits.
//
// Thread-safe.

#ifndef QUERN_GOSSIP_SRC_MESSAGING_CALLBACK_GATE_H_
#define QUERN_GOSSIP_SRC_MESSAGING_CALLBACK_GATE_H_

#include <functional>
#include <memory>
#include <utility>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "messaging/bridge.h"

namespace quern::gossip {

class CallbackGate : public std::enable_shared_from_this<CallbackGate> {
 public:
  // `step` returns true if it should be called again at once.
  CallbackGate(std::shared_ptr<Bridge> bridge, std::function<bool()> step)
      : bridge_(std::move(bridge)), step_(std::move(step)) {}

  // Returns a function that requests a call, and does not keep the gate alive. Requests that come
  // before the call begins count as one.
  std::function<void()> Trigger();

  void Close();  // as Registration::Cancel()

 private:
  void Request();
  void Run();
  bool MayStep(bool again);

  const std::shared_ptr<Bridge> bridge_;
  const std::function<bool()> step_;
  absl::Mutex mutex_;
  bool requested_ ABSL_GUARDED_BY(mutex_) = false;
  bool posted_ ABSL_GUARDED_BY(mutex_) = false;  // Run() is queued or running
  bool running_ ABSL_GUARDED_BY(mutex_) = false;
  bool closed_ ABSL_GUARDED_BY(mutex_) = false;
  Wakeups ended_;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_MESSAGING_CALLBACK_GATE_H_
