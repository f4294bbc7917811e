// The thread that writes a state file, with its queues. They are bounded because each grain and each
// projection has at most one operation in progress.
//
// Ordinary calls share commits. A long call has a transaction of its own, and is interrupted before it makes
// other calls fail. While ordinary calls keep coming, long ones get half of the time.
//
// Thread-safe.

#ifndef QUERN_RUNTIME_PROVIDERS_SQLITE_SRC_SQLITE_WRITER_H_
#define QUERN_RUNTIME_PROVIDERS_SQLITE_SRC_SQLITE_WRITER_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <span>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>
#include <absl/synchronization/notification.h>

#include "file_lock.h"
#include "quern/support/steady_cond_var.h"
#include "sqlite_call.h"

namespace quern::internal {

// Converts the error of a transaction that was not committed.
Status NotStored(const Status& why);

class SqliteWriter {
 public:
  SqliteWriter(std::unique_ptr<StateTable> table, FileLock lock, const Clock& clock);
  ~SqliteWriter();

  Status Start();

  template <typename T>
  void Add(Duration timeout, typename SqliteCallFor<T>::Work work,
           typename SqliteCallFor<T>::Done done) {
    auto call = std::make_unique<SqliteCallFor<T>>(TimeAfter(clock_.Now(), timeout),
                                                   std::move(work), std::move(done));
    absl::MutexLock lock(&mutex_);
    queue_.push_back(std::move(call));
    added_.SignalAll();
  }

  // The same for a caller that blocks.
  template <typename T>
  StatusOr<T> Await(Duration timeout, typename SqliteCallFor<T>::Work work) {
    StatusOr<T> result;
    absl::Notification answered;
    Add<T>(timeout, std::move(work), [&](StatusOr<T> answer) {
      result = std::move(answer);
      answered.Notify();
    });
    answered.WaitForNotification();
    return result;
  }

  // Adds a long call. A save waits for it for at most `hold_max`, and any call for half its timeout.
  template <typename T>
  void AddLong(Duration timeout, Duration hold_max, typename SqliteCallFor<T>::Work work,
               typename SqliteCallFor<T>::Done done) {
    AddLong(std::make_unique<SqliteCallFor<T>>(TimeAfter(clock_.Now(), timeout), std::move(work),
                                               std::move(done)),
            hold_max);
  }
  void AddLong(std::unique_ptr<SqliteCall> call, Duration hold_max) {
    absl::MutexLock lock(&mutex_);
    long_queue_.push_back({std::move(call), hold_max});
    added_.SignalAll();
  }

  const Clock& clock() const { return clock_; }
  const std::string& path() const { return path_; }
  size_t value_bytes_max() const { return value_bytes_max_; }
  uint64_t refused() const { return refused_; }

 private:
  using Calls = std::vector<std::unique_ptr<SqliteCall>>;

  struct LongCall {
    std::unique_ptr<SqliteCall> call;
    Duration hold_max = {};
  };
  struct Turn {
    Calls calls = {};
    LongCall long_call = {};
    bool purges = false;
    bool closes = false;
  };

  void Run();
  // Waits for work, and removes it from the queues.
  Turn Take();
  // Waits for an ordinary call, or for the time of other work, which it notes in `turn`.
  void AwaitWork(Turn& turn) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void RunBatch(Calls& calls);
  void RunLong(LongCall& long_call);
  // Returns why a long call must end now. It lowers `yield_at` for the calls that wait.
  Status CheckLong(const LongCall& long_call, Time& yield_at);
  void Purge();
  // Runs the calls that overtake, and removes them.
  void AnswerReads(Calls& calls);
  Status Transact(std::span<std::unique_ptr<SqliteCall>> calls);
  void Answer(std::span<std::unique_ptr<SqliteCall>> calls, const Status& stored);

  const FileLock lock_;                // released after the table is closed
  std::unique_ptr<StateTable> table_;  // used only by thread_
  const std::string path_;
  const Clock& clock_;
  const size_t value_bytes_max_;
  std::atomic<uint64_t> refused_{0};
  absl::Mutex mutex_;
  support::SteadyCondVar added_;  // only for waits with an end
  Calls queue_ ABSL_GUARDED_BY(mutex_);
  std::deque<LongCall> long_queue_ ABSL_GUARDED_BY(mutex_);
  bool closed_ ABSL_GUARDED_BY(mutex_) = false;
  // The earliest real times of the next long call and purge; used only by thread_.
  Time long_at_ = {};
  Time purge_at_ = {};
  std::thread thread_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_PROVIDERS_SQLITE_SRC_SQLITE_WRITER_H_
