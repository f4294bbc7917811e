// The saves of one activation for which its handlers do not wait (State::SaveSoon). A fiber beside the
// handlers writes them: one write is under way, and the next one takes the newest snapshot. An OutputGate
// holds what the grain sends in the meantime.
//
// Add() is for the activation's turns; the gate is thread-safe.

#ifndef QUERN_RUNTIME_SRC_GRAIN_HELD_SAVES_H_
#define QUERN_RUNTIME_SRC_GRAIN_HELD_SAVES_H_

#include <cstdint>
#include <optional>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "cell/turn.h"
#include "quern/runtime/state_store.h"
#include "scheduler/output_gate.h"

namespace quern::internal {

class Activation;

class HeldSaves {
 public:
  explicit HeldSaves(Activation& activation) : activation_(activation) {}

  // Closes the gate, and has `snapshot` or a later one written. Each write replaces `*claim`, which the
  // caller must not use until it has awaited the gate. Suspends only if no fiber can be started.
  // If `reply_follows`, the write begins only when the handler suspends, or with the next Add().
  void Add(Turn& turn, StateSnapshot snapshot, StateClaim* claim, bool reply_follows);

  OutputGate& gate() { return gate_; }

 private:
  struct Save {
    uint64_t number;
    StateSnapshot snapshot;
    StateClaim* claim;
    bool is_released;  // it may be written
  };

  // The fiber first releases the save with that number, unless it is 0.
  bool StartFiber(Worker& worker, uint64_t released);
  // Returns true if the caller has to write.
  bool Release(uint64_t number);
  // Returns the next save. If there is none, the next Add() starts a fiber again.
  std::optional<Save> TakeNext();
  void WriteAll();

  Activation& activation_;
  OutputGate gate_;
  absl::Mutex mutex_;
  std::optional<Save> next_ ABSL_GUARDED_BY(mutex_);
  bool writes_ ABSL_GUARDED_BY(mutex_) = false;  // stays true after a failure
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_HELD_SAVES_H_
