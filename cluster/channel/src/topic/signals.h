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
  void SetNetwork(std::function<void()> post) { Set(network_, std::move(post)); }
  // The same for the bridge to other datacenters.
  void SetBridge(std::function<void()> post) { Set(bridge_, std::move(post)); }

  // Calls these functions, unless an earlier call has not been served yet.
  void Poke() {
    Poke(network_);
    Poke(bridge_);
  }
  void PokeNetwork() { Poke(network_); }

  // Allow the next Poke(). The network and the bridge call them before they look for work.
  void Served() { network_.poked = false; }
  void BridgeServed() { bridge_.poked = false; }

 private:
  struct Server {
    std::atomic<bool> poked{false};
    std::function<void()> post;  // guarded by mutex_
  };

  void Set(Server& server, std::function<void()> post) {
    const absl::MutexLock lock(&mutex_);
    server.post.swap(post);
    server.poked = false;
  }

  void Poke(Server& server) {
    if (server.poked || server.poked.exchange(true)) return;
    const absl::MutexLock lock(&mutex_);
    if (server.post != nullptr) server.post();
  }

  channel::EventCount changes_;
  std::atomic<bool> any_woken_{false};
  absl::Mutex mutex_;
  std::set<uint64_t> woken_ ABSL_GUARDED_BY(mutex_);
  Server network_;
  Server bridge_;
};

}  // namespace quern::topic

#endif  // QUERN_CHANNEL_SRC_TOPIC_SIGNALS_H_
