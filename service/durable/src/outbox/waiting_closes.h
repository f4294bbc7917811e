// WaitingCloses let the closes of all outboxes of a System travel with the next batch for their receiver
// (piggybacking). A close by itself costs the receiver a save, as much as the message before it. Thread-safe.

#ifndef QUERN_DURABLE_SRC_OUTBOX_WAITING_CLOSES_H_
#define QUERN_DURABLE_SRC_OUTBOX_WAITING_CLOSES_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <utility>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "outbox/record.h"
#include "quern/runtime/system_service.h"

namespace quern {
class System;
}

namespace quern::outbox {

class WaitingCloses final : public SystemService {
 public:
  struct Close {
    const void* owner = nullptr;  // identifies it
    uint64_t stream = 0;
    uint64_t ticket = 0;
    std::function<void(bool has_arrived)> done;  // the taker calls it once
  };

  explicit WaitingCloses(System& /*system*/) {}
  void Stop() override {}

  // Returns false if too many wait for that receiver. The caller then sends the close, with those.
  bool Add(const Address& to, Close close) {
    const absl::MutexLock lock(&mutex_);
    std::vector<Close>& closes = waiting_[to];
    if (closes.size() >= kPerBatchMax) return false;
    closes.push_back(std::move(close));
    return true;
  }

  // Returns false if a batch has taken the close.
  bool Withdraw(const Address& to, const void* owner) {
    const absl::MutexLock lock(&mutex_);
    const auto found = waiting_.find(to);
    if (found == waiting_.end()) return false;
    const size_t count =
        std::erase_if(found->second, [&](const Close& close) { return close.owner == owner; });
    if (found->second.empty()) waiting_.erase(found);
    return count != 0;
  }

  std::vector<Close> Take(const Address& to) {
    const absl::MutexLock lock(&mutex_);
    auto found = waiting_.extract(to);
    return found ? std::move(found.mapped()) : std::vector<Close>();
  }

 private:
  static constexpr size_t kPerBatchMax = 128;

  absl::Mutex mutex_;
  std::map<Address, std::vector<Close>> waiting_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::outbox

#endif  // QUERN_DURABLE_SRC_OUTBOX_WAITING_CLOSES_H_
