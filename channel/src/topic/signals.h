// Signals carries news from subscribers to their hub: that one has room again, or has closed. It has
// a lock of its own, because a subscriber may signal while the hub's lock is held.
//
// Thread-safe. It is shared with subscribers that outlive the hub.

#ifndef QUERN_CHANNEL_SRC_TOPIC_SIGNALS_H_
#define QUERN_CHANNEL_SRC_TOPIC_SIGNALS_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <set>
#include <utility>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "wait/event_count.h"

namespace quern::topic {

class Signals {
 public:
  // Publishers and other callers wait here.
  channel::EventCount& changes() { return changes_; }

  // Notes that a subscription has changed, and wakes the callers and the network.
  void Wake(uint64_t subscription) {
    {
      const absl::MutexLock lock(&mutex_);
      woken_.insert(subscription);
      any_woken_ = true;
    }
    changes_.NotifyAll();
    Poke();
  }

  std::set<uint64_t> TakeWoken() {
    if (!any_woken_) return {};
    const absl::MutexLock lock(&mutex_);
    any_woken_ = false;
    return std::exchange(woken_, {});
  }

  // Sets the function that posts work to the network's executor, or removes it with null.
  void SetNetwork(std::function<void()> post) {
    const absl::MutexLock lock(&mutex_);
    post_.swap(post);
    poked_ = false;
  }

  // Calls that function, unless an earlier call has not been served yet.
  void Poke() {
    if (poked_.exchange(true)) return;
    const absl::MutexLock lock(&mutex_);
    if (post_ != nullptr) post_();
  }

  // Allows the next Poke(). The network calls it before it looks for work.
  void Served() { poked_ = false; }

 private:
  channel::EventCount changes_;
  std::atomic<bool> any_woken_{false};
  std::atomic<bool> poked_{false};
  absl::Mutex mutex_;
  std::set<uint64_t> woken_ ABSL_GUARDED_BY(mutex_);
  std::function<void()> post_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::topic

#endif  // QUERN_CHANNEL_SRC_TOPIC_SIGNALS_H_
