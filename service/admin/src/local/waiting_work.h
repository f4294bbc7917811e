// WaitingWork finds schedules and outboxes in the stores of a node while no node hosts schedules. It only
// reads, on a thread of its own, so a store that is unavailable does not hold up the admin port.
// Thread-safe. The destructor waits for the read that is under way.

#ifndef QUERN_ADMIN_SRC_LOCAL_WAITING_WORK_H_
#define QUERN_ADMIN_SRC_LOCAL_WAITING_WORK_H_

#include <atomic>
#include <future>
#include <string>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/admin/server.h"
#include "server/thread_pool.h"

namespace quern::admin {

class WaitingWork {
 public:
  WaitingWork(System& system, const NodeFacts& facts) : system_(system), facts_(facts) {}
  ~WaitingWork() { ends_ = true; }

  // Returns what the latest search has found, such as "outboxes", or "". Begins another one if that is
  // due, and blocks the thread for a moment then.
  std::string Find(const Membership& membership);

 private:
  System& system_;
  const NodeFacts& facts_;
  std::atomic<bool> ends_{false};
  absl::Mutex mutex_;
  std::string found_ ABSL_GUARDED_BY(mutex_);
  Time search_at_ ABSL_GUARDED_BY(mutex_) = Time::min();
  std::future<StatusOr<std::string>> search_ ABSL_GUARDED_BY(mutex_);
  http::ThreadPool thread_{{.name = "quern-check", .waiting_max = 1}};
};

}  // namespace quern::admin

#endif  // QUERN_ADMIN_SRC_LOCAL_WAITING_WORK_H_
