// A Lane runs jobs on threads that each have a connection. It has one connection while that keeps up, and
// opens more when jobs wait, so a slow job does not hold up the others.
//
// Thread-safe. The first thread starts with the first job. The queue is bounded, because each job has a
// caller that waits for it, and ends at its timeout.

#ifndef QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_LANE_H_
#define QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_LANE_H_

#include <atomic>
#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/outside_work.h"
#include "quern/support/steady_cond_var.h"
#include "session.h"

namespace quern::postgres {

class Lane {
 public:
  using Task = std::function<void(const StatusOr<Session*>&)>;

  Lane(const Address& address, size_t connections_max)
      : address_(address), connections_max_(connections_max) {}
  // Fails the jobs that are left.
  ~Lane();
  Lane(const Lane&) = delete;
  Lane& operator=(const Lane&) = delete;

  // Calls `run` once, with a session or with the reason why there is none. Does not block.
  void Push(Duration timeout, Task run);

  // Calls `done` with the result of `work`, or with the reason why that has not run. Does not block.
  template <typename T, typename Work>
  void Add(Duration timeout, Work work, std::function<void(StatusOr<T>)> done) {
    Push(timeout,
         [work = std::move(work), done = std::move(done)](const StatusOr<Session*>& session) {
           session.ok() ? done(work(**session)) : done(session.status());
         });
  }

 private:
  struct Job {
    Time queued;
    Time deadline;
    Task run;
    OutsideWork outside = {};
  };

  Status AddThread() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Serve();
  void ServeOverflow();
  // Waits for `pause`, and then until a job has waited too long. Returns false if the lane stops.
  bool AwaitOverflow(Duration pause);
  // Returns none at `end`, or if the lane stops and is empty.
  std::optional<Job> Take(Time end);
  void RunJob(const Job& job, std::unique_ptr<Connection>& connection);
  StatusOr<std::unique_ptr<Connection>> Connect() const;

  const Address& address_;
  const size_t connections_max_;
  absl::Mutex mutex_;
  support::SteadyCondVar changed_;
  std::deque<Job> jobs_ ABSL_GUARDED_BY(mutex_);
  absl::Mutex growth_ ABSL_ACQUIRED_BEFORE(mutex_);  // one connection is added at a time
  std::atomic<size_t> unfinished_ = 0;               // jobs that wait or run
  std::atomic<bool> stops_ = false;                  // set under the mutex
  std::vector<std::thread> threads_;  // changed under the mutex, until the lane stops
};

}  // namespace quern::postgres

#endif  // QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_LANE_H_
