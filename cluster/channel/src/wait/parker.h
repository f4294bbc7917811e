// A Parker suspends a fiber, or blocks a plain thread, until Unpark() is called. Every wait of this
// module is built on it. It allocates nothing, and works in programs that do not link the runtime.
//
// It lives on the stack of the code that waits, and is used for one wait. Unpark() is called at most
// once, from any thread. After a timeout or a cancellation the owner must make sure that Unpark()
// will never be called, or else call AwaitUnpark(). No lock is held across a wait.

#ifndef QUERN_CHANNEL_SRC_WAIT_PARKER_H_
#define QUERN_CHANNEL_SRC_WAIT_PARKER_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>

#include "quern/runtime/clock.h"
#include "quern/runtime/internal/runtime_waits.h"
#include "quern/runtime/status.h"

namespace quern::channel {

// The same as gossip::WaitFunction: passes a function to `arm`, and runs a simulation until that is
// called or `timeout` has passed. Returns false if the wait was cancelled.
using WaitFunction =
    std::function<bool(Duration timeout, const std::function<void(std::function<void()>)>& arm)>;

// Says how callers wait, and by which clock.
struct WaitContext {
  // Null: the clock of the System whose handler calls, and SystemClock() on a plain thread.
  Clock* clock = nullptr;
  // For simulations: replaces the waits of plain threads. It may be null.
  WaitFunction simulated_wait{};

  Time Now() const;
  // Returns kNever for Duration::max(), without reading the clock.
  Time DeadlineAfter(Duration timeout) const {
    return timeout == Duration::max() ? kNever : TimeAfter(Now(), timeout);
  }
};

// Notes that the caller sends something. If it is a handler, a retry of its ask would repeat that.
// Then does what AwaitSaves() does.
Status BeginSend();

// Waits for the saves that the calling grain has begun (State::SaveSoon). After an error, nothing may be
// sent or acknowledged. Suspends only such a grain.
Status AwaitSaves();
// As RuntimeWaits::awaits_reply and after_saves. The second is only for callers to which the first says yes.
bool SavesAwaitReply();
void RunAfterSaves(std::function<void()> effect);
// Likewise, and returns `verdict` unless a save has failed.
inline Status AfterSaves(const Status& verdict) {
  Status saved = AwaitSaves();
  return saved.ok() ? verdict : saved;
}

// As RuntimeWaits::handler_local; null on a plain thread.
std::unique_ptr<internal::HandlerLocal>* LocalOfHandler();

enum class WaitEnd : uint8_t {
  kWoken,
  kTimedOut,
  kCancelled,  // the calling actor was asked to stop
};

// Returns the error of a wait that has ended with WaitEnd::kCancelled.
Status CancelledWait();

class Parker {
 public:
  explicit Parker(const WaitContext& context);
  ~Parker();
  Parker(const Parker&) = delete;
  Parker& operator=(const Parker&) = delete;

  // Waits. Returns kWoken at once if Unpark() has been called. It may be called again after kTimedOut.
  // `slack` is that of RuntimeWaits::wait.
  WaitEnd Park(Time deadline, bool cancellable = true, size_t slack = 0);

  // Waits for an Unpark() that is known to be on its way.
  void AwaitUnpark() { Park(kNever, /*cancellable=*/false); }

  // Ends the wait. The Parker may be destroyed before this returns. Thread-safe.
  void Unpark();

 private:
  WaitEnd ParkThread(Time deadline);
  WaitEnd Sleep(Time deadline);
  WaitEnd ParkSimulated(Time deadline, bool cancellable);

  const WaitContext& context_;
  const internal::RuntimeWaits* const runtime_;  // null unless the runtime does the waiting
  std::atomic<uint32_t> word_{0};                // the futex of a plain thread
  std::function<void()> end_simulated_wait_;
  internal::WaiterMemory waiter_;
};

}  // namespace quern::channel

#endif  // QUERN_CHANNEL_SRC_WAIT_PARKER_H_
