// Threads for functions that block. A thread is started when a function finds none idle, and stays.
// Thread-safe.

#ifndef QUERN_HTTP_SRC_SERVER_THREAD_POOL_H_
#define QUERN_HTTP_SRC_SERVER_THREAD_POOL_H_

#include <cstddef>
#include <deque>
#include <functional>
#include <string>
#include <thread>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

namespace quern::http {

class ThreadPool {
 public:
  struct Options {
    std::string name;  // of the threads; at most 15 bytes
    size_t threads_max = 1;
    size_t waiting_max = 0;
  };

  explicit ThreadPool(Options options) : options_(std::move(options)) {}
  ~ThreadPool() { Stop(); }

  // Runs `work` soon. Returns false if too many functions wait (unless `always`), no thread can be started, or the pool has
  // stopped.
  bool Post(std::function<void()> work, bool always = false);

  // Drops the functions that wait, and waits for the running ones. Idempotent. Blocks the thread.
  void Stop();

 private:
  void Run();

  const Options options_;
  absl::Mutex mutex_;
  absl::CondVar changed_;
  std::deque<std::function<void()>> waiting_ ABSL_GUARDED_BY(mutex_);
  std::vector<std::thread> threads_ ABSL_GUARDED_BY(mutex_);
  size_t busy_ ABSL_GUARDED_BY(mutex_) = 0;
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_SERVER_THREAD_POOL_H_
