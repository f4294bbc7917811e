// A StateEraser deletes records of grains without a state, in batches that it first names in the census
// (docs/internals/stores.md). So a guard takes no deletion for a loss, and a stale owner does
// not put the record back. Any number of erasers may work on one store; they take turns.
//
// It gives up while the store reports a loss or keeps failing. The sweep finds those records again.
//
// Thread-safe. A shared_ptr must own it, because its callbacks may outlive its owner.

#ifndef QUERN_CLUSTER_SRC_CONTROL_PLANE_STATE_ERASER_H_
#define QUERN_CLUSTER_SRC_CONTROL_PLANE_STATE_ERASER_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "quern/cluster/callback_gate.h"
#include "quern/cluster/control_plane.h"
#include "quern/cluster/internal/typed_records.h"
#include "quern/cluster/v1/cluster.pb.h"
#include "quern/runtime/random.h"
#include "quern/support/scoped_executor.h"

namespace quern::cluster {

class StateEraser : public std::enable_shared_from_this<StateEraser> {
 public:
  // The references must be valid until Stop().
  StateEraser(ControlPlane& plane, Executor& executor, std::string_view cluster, Clock& clock,
              Random& random);

  // Deletes the record if it has no state, and is still at that revision.
  void Add(std::string key, uint64_t revision);
  // Finishes a batch that another process has left behind, if there is one.
  void Review();
  // Waits for a step that runs. No other follows.
  void Stop();

  size_t waiting() const { return waiting_; }

 private:
  using Census = internal::TypedRecord<v1::StateCensus>;
  using Deletion = v1::StateCensus::Deletion;
  using Step = std::function<void()>;

  // Returns a callback for any thread, which runs `handler` on the executor.
  template <typename Handler>
  auto OnExecutor(Handler handler);
  Step Guarded(Step step);
  void After(Duration delay, Step step) { executor_->PostAfter(delay, Guarded(std::move(step))); }

  // Executor only, in the order of their steps.
  void Wake();
  void Look();
  void OnCensus(const Census& census);
  void FoundCensus();
  void Announce(Census census);
  void DeleteAll(const Census& census);
  void DeleteNext();
  void Delete(const Deletion& deletion);
  void OnDeleted(bool is_gone);
  void Settle(uint64_t probed_at);

  void ReadCensus(std::function<void(const Census&)> then);
  void WriteCensus(const Census& census, std::function<void(const Census&)> then);
  void Probe(std::function<void(uint64_t revision)> then);
  // Continues with Look() after a pause. A refused write is no failure, because another eraser advances.
  void LookLater(bool has_failed);
  void Drop(size_t count);

  ControlPlane& plane_;
  const std::shared_ptr<support::ScopedExecutor> executor_;
  const std::string key_;  // of the census and the probe
  Clock& clock_;
  Random& random_;
  std::atomic<size_t> waiting_{0};
  CallbackGate gate_;

  // Executor only.
  std::deque<Deletion> queue_;
  bool is_busy_ = false;
  int failures_ = 0;  // in a row
  int pauses_ = 0;
  uint64_t awaited_round_ = 0;  // another batch has been in the census since then
  Time awaited_since_;

  // The batch that is being deleted.
  Census batch_;
  int next_ = 0;
  int running_ = 0;
  bool is_complete_ = false;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_CONTROL_PLANE_STATE_ERASER_H_
