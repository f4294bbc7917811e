// An Alarm calls a function after a delay, on a thread of its own that starts with the first Set(). It
// works while all other threads of a node are blocked.
//
// Thread-safe. The function may call Set() and Cancel().

#ifndef QUERN_NODE_SRC_PROCESS_ALARM_H_
#define QUERN_NODE_SRC_PROCESS_ALARM_H_

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/remoting/asio_io.h"

namespace quern::internal {

class Alarm {
 public:
  explicit Alarm(std::string thread_name) : thread_name_(std::move(thread_name)) {}
  ~Alarm() { Close(); }

  // Replaces the former function, unless that has begun. Does nothing after Close().
  //   RESOURCE_EXHAUSTED  No thread or file descriptor is available.
  Status Set(Duration delay, std::function<void()> ring);

  void Cancel();

  // Waits for a function that runs, and calls no further one. Idempotent. Blocks the thread.
  void Close();

 private:
  const std::string thread_name_;
  absl::Mutex mutex_;
  std::unique_ptr<remoting::AsioIo> thread_ ABSL_GUARDED_BY(mutex_);
  Executor::TimerId timer_ ABSL_GUARDED_BY(mutex_) = 0;
  bool closed_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_PROCESS_ALARM_H_
