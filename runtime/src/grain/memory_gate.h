// A MemoryGate keeps grains from activating while the memory is nearly full. It stands before the first
// turn of an activation, because the state is loaded there.
//
//   A tell    waits in the mailbox. When the memory is full, further tells for inactive grains are refused.
//   An ask    waits a moment, in which shedding usually makes room, and is then refused.
//   An order  of a cluster is refused. Its owner tries other nodes, and then the callers keep their calls.
//
// Waiting tells may be what fills the memory. So their grains get passes as long as the memory does not grow.
//
// Thread-safe.

#ifndef QUERN_RUNTIME_SRC_GRAIN_MEMORY_GATE_H_
#define QUERN_RUNTIME_SRC_GRAIN_MEMORY_GATE_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "grain/activation.h"
#include "quern/runtime/internal/process_memory.h"

namespace quern::internal {

class MemoryGate {
 public:
  explicit MemoryGate(const Clock& clock) : clock_(clock) {}

  // Decides whether a message may create an activation.
  //   UNAVAILABLE         an ask, if the gate has been closed for a while
  //   RESOURCE_EXHAUSTED  a tell, if the memory is full
  Status CheckFirst(const GrainId& id, const Envelope& message) {
    return is_closed() ? CheckWhileClosed(id, message) : absl::OkStatus();
  }
  // Decides whether an activation may begin, and refuses the asks that cannot wait. For its turn.
  StoreTurn::Verdict Admit(Activation& activation, Turn& turn) {
    return is_closed() ? AdmitWhileClosed(activation, turn) : StoreTurn::Verdict::kBegin;
  }
  // Returns the UNAVAILABLE for a grain that is not admitted. Callers in a cluster treat it as a busy store.
  Status Refusal(const GrainId& id) const;

  // Opens or closes the gate, and wakes some of the activations that wait.
  void OnReading(const MemoryReading& reading, Time now);
  // Implements NoteTellsWaitForMemory().
  void NoteWaitingTells();
  // Opens the gate and forgets the activations, which the stop ends. No reading may follow.
  void Stop();

  bool is_closed() const { return refuses_from_.load(std::memory_order_relaxed) != kNever; }
  bool has_waiting() const;
  uint64_t refusals() const { return refusals_; }

 private:
  // The memory up to which passes are given. It rises ever more seldom, so that it cannot reach the limit soon.
  struct Probe {
    size_t ceiling = 0;
    size_t passes = 0;  // of the last reading
    Time rises_at = Time::min();
    int64_t rises = 0;
  };

  Status CheckWhileClosed(const GrainId& id, const Envelope& message);
  StoreTurn::Verdict AdmitWhileClosed(Activation& activation, Turn& turn);
  size_t NextPasses(Time now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  std::string Shortage(const GrainId& id) const;

  const Clock& clock_;
  std::atomic<Time> refuses_from_{kNever};  // asks wait until then; kNever: the gate is open
  std::atomic<bool> is_full_{false};
  std::atomic<uint64_t> refusals_{0};

  mutable absl::Mutex mutex_;
  MemoryReading reading_ ABSL_GUARDED_BY(mutex_);
  std::map<uint64_t, CellPtr<Activation>> waiting_
      ABSL_GUARDED_BY(mutex_);  // by the id of the cell
  Time tells_wait_until_ ABSL_GUARDED_BY(mutex_) = Time::min();
  size_t passes_ ABSL_GUARDED_BY(mutex_) = 0;
  Probe probe_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_MEMORY_GATE_H_
