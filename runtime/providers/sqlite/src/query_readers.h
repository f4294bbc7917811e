// QueryReaders run the queries on a state file, each on a connection of its own, so that neither saves nor
// other queries wait for a slow one.
//
// Thread-safe. The threads start when they are needed. The queue is bounded, because each query has a
// caller that waits for it, and ends at its timeout.

#ifndef QUERN_RUNTIME_PROVIDERS_SQLITE_SRC_QUERY_READERS_H_
#define QUERN_RUNTIME_PROVIDERS_SQLITE_SRC_QUERY_READERS_H_

#include <atomic>
#include <cstddef>
#include <deque>
#include <functional>
#include <thread>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "sqlite_writer.h"

namespace quern::internal {

class QueryReaders {
 public:
  using Done = std::function<void(StatusOr<JsonRows>)>;

  // `writer` must outlive this object.
  explicit QueryReaders(SqliteWriter& writer) : writer_(writer) {}
  // Fails the queries that are left.
  ~QueryReaders();

  // Acts as HistoryTables::FindStates().
  void Find(JsonQuery query, Duration timeout, Done done);

 private:
  struct Job {
    JsonQuery query;
    Time deadline;
    Done done;
    OutsideWork outside = {};
  };

  void Serve();
  void RunJob(const Job& job);
  // Returns false if only the writer can read the file.
  bool PrepareLog();
  StatusOr<JsonRows> ReadSnapshot(const Job& job);

  SqliteWriter& writer_;
  absl::Mutex snapshots_;  // each snapshot holds it shared
  absl::Mutex mutex_;
  std::deque<Job> jobs_ ABSL_GUARDED_BY(mutex_);
  std::atomic<size_t> unfinished_ = 0;  // jobs that wait or run
  std::atomic<bool> stops_ = false;     // set under the mutex
  std::vector<std::thread> threads_;    // changed under the mutex, until it stops
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_PROVIDERS_SQLITE_SRC_QUERY_READERS_H_
