// An OutputGate holds what a grain sends until the saves that came before it are confirmed, as the gate
// of that name in Cloudflare's Durable Objects does (docs/internals/stores.md).
//
//   const uint64_t save = gate.Close();                 // the grain has begun a save
//   gate.Pass([](const Status& saved) { ... });         // runs after that save
//   gate.Confirm(save);                                 // or Fail()
//
// Thread-safe. Confirm() and Fail() are called by one fiber at a time.

#ifndef QUERN_RUNTIME_SRC_SCHEDULER_OUTPUT_GATE_H_
#define QUERN_RUNTIME_SRC_SCHEDULER_OUTPUT_GATE_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>

#include <absl/base/thread_annotations.h>
#include <absl/functional/any_invocable.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/status.h"
#include "scheduler/runnable.h"

namespace quern::internal {

// Marks the error with which a rollback drops outputs. Such a tell is no dead letter.
inline constexpr char kRolledBackPayload[] = "quern.rolled_back";

class OutputGate {
 public:
  // Sends something if its argument is OK, and drops it otherwise. Must not suspend.
  using Output = absl::AnyInvocable<void(const Status& saved)>;

  // Returns true from Close() until everything has passed, and for ever after Fail().
  bool closed() const {
    // Acquire: what the caller then sends directly follows what has passed.
    return closed_.load(std::memory_order_acquire);
  }
  size_t held() const { return held_count_.load(std::memory_order_relaxed); }

  // Notes a save, and returns its number. The first is 1.
  uint64_t Close();

  // Calls `output` when all saves so far are confirmed or one has failed, in the order of the calls.
  // That may be at once. Never suspends.
  void Pass(Output output);

  // Waits as an output does, and returns its argument. Suspends.
  Status Await();

  // Lets the outputs pass that wait for no later save than `number`.
  void Confirm(uint64_t number);
  // Fails all outputs, now and in the future.
  void Fail(const Status& why);

  // While the gate waits for a transaction, Await() and asks fail with WaitInTransaction(), because the commit
  // would wait for them. Relaxed: only the turns of the grain use it.
  void set_in_transaction(bool is) { in_transaction_.store(is, std::memory_order_relaxed); }
  bool in_transaction() const { return in_transaction_.load(std::memory_order_relaxed); }
  static Status WaitInTransaction();
  // Fails the outputs that it holds, and opens. No write may be under way.
  void Discard(const Status& why);

  // Returns the number of the last confirmed save.
  uint64_t confirmed() const;

 private:
  struct Held {
    uint64_t save;
    Output output;
  };

  mutable absl::Mutex mutex_;
  uint64_t begun_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t confirmed_ ABSL_GUARDED_BY(mutex_) = 0;
  Status failure_ ABSL_GUARDED_BY(mutex_);
  std::deque<Held> held_ ABSL_GUARDED_BY(mutex_);
  std::atomic<size_t> held_count_{0};
  std::atomic<bool> closed_{false};
  std::atomic<bool> in_transaction_{false};
};

// Returns the gate through which a turn has to send now, or null. `turn` may be null.
inline OutputGate* ClosedGateOf(const ScheduledTurn* turn) {
  if (turn == nullptr || turn->output == nullptr) [[likely]]
    return nullptr;
  OutputGate* const gate = turn->output->load(std::memory_order_acquire);
  return gate != nullptr && gate->closed() ? gate : nullptr;
}

// Waits until the saves that the calling grain has begun are confirmed, or returns their failure. Returns
// OK at once for any other caller. For effects that cannot be held. Suspends.
inline Status AwaitOutputGate() {
  OutputGate* const gate = ClosedGateOf(CurrentScheduledTurn());
  return gate == nullptr ? Status() : gate->Await();
}

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_SCHEDULER_OUTPUT_GATE_H_
