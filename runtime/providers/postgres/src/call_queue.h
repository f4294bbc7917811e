// The calls that wait for a connection. A sender takes all of them at once, so batches grow with the load.
// The queue is bounded because each grain has at most one call in progress.
//
// Thread-safe.

#ifndef QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_CALL_QUEUE_H_
#define QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_CALL_QUEUE_H_

#include <atomic>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "call.h"

namespace quern::postgres {

class CallQueue {
 public:
  void Add(std::unique_ptr<Call> call);
  // Queues calls again, before all others except those of the store's lease.
  void PutBack(Calls calls);
  // Queues a call that has met a lock again, after an exponential backoff.
  void Defer(std::unique_ptr<Call> call);

  // Waits until there are calls and all senders with a lower number are busy, so that a quiet store uses
  // one connection. The sender is busy until it calls this again. Returns false after Close().
  //
  // A commit costs the server as much as many rows, so a few writes wait for the one that is under way. With
  // `gathers`, a sender that has just written also waits briefly for the next saves of those grains.
  bool AwaitTurn(int sender, bool gathers);
  bool empty();
  // Removes and returns the oldest call, with others of its operation. There may be none.
  Calls Take();

  // Fails the calls whose deadline passes while they wait, until Close(). Then fails the others.
  // It also ends the backoffs.
  void WatchDeadlines();

  // Waits for `pause` at most. Returns false at once after Close().
  bool Pause(Duration pause);
  void Close();
  bool is_closed() const { return closed_ != 0; }

  // Sets the cause that a timeout names, and returns the former one. Empty: the server answers.
  std::string SetTrouble(std::string trouble);

 private:
  // Releases the mutex until that time or EndNaps(). Returns false at once if the time has passed.
  bool Nap(Time until) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void EndNaps() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Resume(Time now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  Calls TakeExpired(Time now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  absl::Mutex mutex_;
  std::deque<std::unique_ptr<Call>> calls_ ABSL_GUARDED_BY(mutex_);
  Calls deferred_ ABSL_GUARDED_BY(mutex_);
  uint64_t idle_senders_ ABSL_GUARDED_BY(mutex_) = 0;  // one bit each
  uint64_t writers_ ABSL_GUARDED_BY(mutex_) = 0;       // likewise
  Time write_began_ ABSL_GUARDED_BY(mutex_);
  bool has_naps_ ABSL_GUARDED_BY(mutex_) = false;
  std::atomic<uint32_t> naps_ended_ = 0;  // a futex; changed under the mutex
  std::string trouble_ ABSL_GUARDED_BY(mutex_);
  std::atomic<uint32_t> closed_ = 0;  // set under the mutex; Pause() waits for it without that
};

}  // namespace quern::postgres

#endif  // QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_CALL_QUEUE_H_
