// The base class of a ControlPlaneStateStore's operations. It holds the record's key, a nonce, a
// deadline and the retries with backoff, and ensures a single answer. Used by one callback at a
// time.

#ifndef QUERN_CLUSTER_SRC_CONTROL_PLANE_STATE_OPERATION_H_
#define QUERN_CLUSTER_SRC_CONTROL_PLANE_STATE_OPERATION_H_

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <utility>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "grain_state_record.h"
#include "quern/cluster/control_plane_limits.h"
#include "quern/cluster/control_plane_state_store.h"
#include "quern/cluster/internal/read_window.h"
#include "quern/cluster/store_guard.h"
#include "quern/support/backoff.h"
#include "state_eraser.h"

namespace quern::cluster {

// Limits how many operations run at once, by a ReadWindow. The others wait in order of arrival.
//
//   TurnQueue turns(64);
//   turns.Enter([weak] { ... return true; });   // runs now, or when earlier operations have left
//   turns.Leave();                              // at the end of each operation that has started
//
// Thread-safe. `start` is called without a lock held.
class TurnQueue {
 public:
  explicit TurnQueue(size_t running_max) : window_(running_max) {}

  // Calls `start` when it is this operation's turn. It returns false if the operation does not use
  // its turn any more; Leave() is then not called.
  void Enter(std::function<bool()> start) {
    {
      absl::MutexLock lock(&mutex_);
      if (running_ == 0) window_.Restart();
      waiting_.push_back(std::move(start));
    }
    StartNext();
  }

  // Takes the size of a record that an operation has read.
  void NoteRead(size_t bytes) {
    {
      absl::MutexLock lock(&mutex_);
      window_.NoteRead(bytes);
    }
    StartNext();
  }

  void Leave() {
    {
      absl::MutexLock lock(&mutex_);
      --running_;
    }
    StartNext();
  }

 private:
  void StartNext() {
    for (;;) {
      std::function<bool()> start;
      {
        absl::MutexLock lock(&mutex_);
        if (waiting_.empty() || running_ >= window_.reads()) return;
        start = std::move(waiting_.front());
        waiting_.pop_front();
        ++running_;
      }
      if (start()) continue;
      absl::MutexLock lock(&mutex_);
      --running_;
    }
  }

  absl::Mutex mutex_;
  ReadWindow window_ ABSL_GUARDED_BY(mutex_);
  std::deque<std::function<bool()>> waiting_ ABSL_GUARDED_BY(mutex_);
  size_t running_ ABSL_GUARDED_BY(mutex_) = 0;
};

struct ControlPlaneStateStore::Core {
  // Returns the record as this process last wrote it, without its data. Empty if it is not cached
  // or was cached at another revision.
  std::optional<GrainStateRecord> Base(const GrainId& id, uint64_t revision);
  void Remember(const GrainId& id, const GrainStateRecord& written);
  void Forget(const GrainId& id);
  // Returns why the store does not take a state of this size, or "".
  std::string ExcessOf(const StateSnapshot& snapshot) const;

  ControlPlane& plane;
  Executor& executor;
  const ControlPlaneStateStoreOptions options;
  std::atomic<uint64_t> refused{0};
  std::atomic<bool> closed{false};
  std::atomic<size_t> writing_bytes{0};
  TurnQueue claims{options.claims_max};
  const std::shared_ptr<StateEraser> eraser = std::make_shared<StateEraser>(
      plane, executor, options.cluster, *options.clock, *options.random);

  absl::Mutex mutex;
  std::unordered_map<GrainId, GrainStateRecord, GrainIdHash> bases ABSL_GUARDED_BY(mutex);
};

class StateOperation : public std::enable_shared_from_this<StateOperation> {
 public:
  using Core = ControlPlaneStateStore::Core;

  StateOperation(std::shared_ptr<Core> core, const char* verb, GrainId id, Epoch epoch,
                 Duration timeout);
  virtual ~StateOperation() = default;

 protected:
  // Reads the record. OnRead() gets an empty one if there is none. Retries until the deadline.
  void Read();
  virtual void OnRead(GrainStateRecord record) = 0;

  // Stamps `next` and writes it at revision `expected` (0: creates the record).
  void Offer(GrainStateRecord& next, uint64_t expected);
  virtual void OnOffered(const CasResult& result) = 0;

  // Runs `then` with the verdict of the guard on a record that is missing; OK if there is no guard.
  using Question = void (StoreGuard::*)(Duration, StoreGuard::Done);
  void AskGuard(Duration timeout, std::function<void(const Status&)> then,
                Question question = &StoreGuard::Verify);

  // Runs `then` with true if a record that was at `revision` has been retired, as far as the census
  // shows. False means that the store has lost it.
  void AskCensus(uint64_t revision, std::function<void(bool)> then);

  // Runs `step` after an exponential backoff with jitter.
  void Later(std::function<void()> step);

  // Answers with an error. Called at most once.
  virtual void Fail(Status status) = 0;

  Status Closed() const { return absl::CancelledError(Tried() + ": the store was closed"); }
  // Returns the status for an operation that has run out of time.
  virtual Status OutOfTime() const;
  // Returns the error for a claim that a newer activation has taken over, and counts it.
  Status Refused(const Epoch& stored);
  // Returns "save cart/42 at epoch 0.1.7.42", the beginning of error messages.
  std::string Tried() const;

  Duration Left() const;

  const std::shared_ptr<Core> core_;
  const char* const verb_;
  const GrainId id_;
  const Epoch epoch_;
  const std::string key_;
  const uint64_t nonce_;
  std::string last_error_ = "no time left";
  bool in_doubt_ = false;  // a write was sent and not answered
  int graces_left_ = 3;    // stale reads can cause refusals without end
  bool refused_ = false;   // the store refused a write: the record has changed since

 private:
  Duration ReadTimeout() const;
  void TookRead(StatusOr<Record> record);
  void TookCas(const CasResult& result);

  Time deadline_;
  support::Backoff backoff_{kStoreBackoffMin, kStoreBackoffMax};
  Duration unanswered_for_{};  // the sum of the reads that have timed out
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_CONTROL_PLANE_STATE_OPERATION_H_
