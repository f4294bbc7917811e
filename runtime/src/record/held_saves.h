// The saves of one activation for which its handlers do not wait (State::SaveSoon). A fiber beside the
// handlers writes them: one write is under way, and the next one takes the newest snapshot. An OutputGate
// holds what the grain sends in the meantime.
//
// Each save encodes the value. Encoding once per write would be cheaper, but a handler that asks
// after half of a change would then force that half into the store, or wait for ever.
//
// Add() is for the activation's turns; the gate is thread-safe.

#ifndef QUERN_RUNTIME_SRC_RECORD_HELD_SAVES_H_
#define QUERN_RUNTIME_SRC_RECORD_HELD_SAVES_H_

#include <cstdint>
#include <optional>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "cell/turn.h"
#include "quern/runtime/state_store.h"
#include "record/write_queue.h"
#include "scheduler/output_gate.h"

namespace quern::internal {

class HeldSaves {
 public:
  explicit HeldSaves(RecordHost& host) : host_(host) {}

  // Closes the gate, and has `snapshot` or a later one written. `write` is its number in `queue`,
  // which must live until the gate has opened. Suspends only if no fiber can be started.
  // If `reply_follows`, the write begins only when the handler suspends, or with the next Add().
  void Add(Turn& turn, WriteQueue& queue, uint64_t write, StateSnapshot&& snapshot,
           bool reply_follows);

  OutputGate& gate() { return gate_; }

 private:
  struct Save {
    uint64_t number;
    StateSnapshot snapshot;
    WriteQueue* queue;
    uint64_t write;
    bool is_released;  // it may be written
  };

  // The fiber first releases the save with that number, unless it is 0.
  bool StartFiber(Worker& worker, uint64_t released);
  // Returns true if the caller has to write.
  bool Release(uint64_t number);
  // Returns the next save. If there is none, the next Add() starts a fiber again.
  std::optional<Save> TakeNext();
  void WriteAll();

  RecordHost& host_;
  OutputGate gate_;
  absl::Mutex mutex_;
  std::optional<Save> next_ ABSL_GUARDED_BY(mutex_);
  bool writes_ ABSL_GUARDED_BY(mutex_) = false;  // stays true after a failure
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_RECORD_HELD_SAVES_H_
