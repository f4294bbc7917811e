// Carries values from any thread to one of the HTTP server, in batches. Its senders may outlive the server.
// Thread-safe.

#ifndef QUERN_HTTP_SRC_PORT_SERVER_INBOX_H_
#define QUERN_HTTP_SRC_PORT_SERVER_INBOX_H_

#include <cstddef>
#include <functional>
#include <utility>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "server/http_server.h"

namespace quern::http {

template <typename T>
class ServerInbox {
 public:
  // `take` runs on the thread of the server. This object must live until that has ended.
  ServerInbox(HttpLoop& server, std::function<void(T&)> take)
      : server_(&server), take_(std::move(take)) {}

  void Add(T value) {
    const absl::MutexLock lock(&mutex_);
    if (server_ == nullptr) return;
    values_.push_back(std::move(value));
    if (values_.size() == 1) server_->Post([this] { TakeAll(); });
  }

  // Waits until the server has taken all values, or Close() was called. Blocks the thread.
  void AwaitEmpty() {
    const auto is_empty = [this]() ABSL_NO_THREAD_SAFETY_ANALYSIS { return values_.empty(); };
    const absl::MutexLock lock(&mutex_);
    mutex_.Await(absl::Condition(&is_empty));  // ThreadSanitizer does not see LockWhen()
  }

  // Drops all values from now on. Call it before the server is destroyed.
  void Close() {
    const absl::MutexLock lock(&mutex_);
    server_ = nullptr;
    values_.clear();
  }

 private:
  void TakeAll() {
    {
      const absl::MutexLock lock(&mutex_);
      taken_.swap(values_);
    }
    for (T& value : taken_) take_(value);
    taken_.clear();
  }

  absl::Mutex mutex_;
  HttpLoop* server_ ABSL_GUARDED_BY(mutex_);
  std::vector<T> values_ ABSL_GUARDED_BY(mutex_);
  const std::function<void(T&)> take_;
  std::vector<T> taken_;  // only for the thread of the server
};

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_PORT_SERVER_INBOX_H_
