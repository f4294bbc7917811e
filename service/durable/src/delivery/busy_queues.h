// BusyQueues lists the stored queues in which running producers of one System have messages. A StateStore
// has no read without a claim, and a claim would fence that producer. Thread-safe.

#ifndef QUERN_DURABLE_SRC_DELIVERY_BUSY_QUEUES_H_
#define QUERN_DURABLE_SRC_DELIVERY_BUSY_QUEUES_H_

#include <map>
#include <string>
#include <string_view>
#include <utility>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "delivery/stored_window.h"

namespace quern::delivery {

class BusyQueues {
 public:
  using Key = std::pair<const StateStore*, std::string>;  // with the name of the producer

  void Add(const Key& key, const void* producer, QueueUse use) {
    const absl::MutexLock lock(&mutex_);
    entries_[key] = {producer, std::move(use)};
  }

  // Has no effect if the queue is listed for another producer.
  void Remove(const Key& key, const void* producer) {
    const absl::MutexLock lock(&mutex_);
    const auto found = entries_.find(key);
    if (found != entries_.end() && found->second.producer == producer) entries_.erase(found);
  }

  // Fails as QueueUse::Admit() if the queue is listed.
  Status Admit(const Key& key, std::string_view type, const std::string& consumer) const {
    const absl::MutexLock lock(&mutex_);
    const auto found = entries_.find(key);
    return found == entries_.end() ? absl::OkStatus() : found->second.use.Admit(type, consumer);
  }

 private:
  struct Entry {
    const void* producer = nullptr;
    QueueUse use;
  };

  mutable absl::Mutex mutex_;
  std::map<Key, Entry> entries_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::delivery

#endif  // QUERN_DURABLE_SRC_DELIVERY_BUSY_QUEUES_H_
