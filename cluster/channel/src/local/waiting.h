// A call that waits on one or more channels, its places in their queues, and the wake-ups that are
// collected while a channel is locked. As in Go's runtime, the other side completes the send or
// receive for the waiting call, so a woken call never has to compete again.

#ifndef QUERN_CHANNEL_SRC_LOCAL_WAITING_H_
#define QUERN_CHANNEL_SRC_LOCAL_WAITING_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

#include "wait/intrusive_list.h"
#include "wait/parker.h"

namespace quern::channel {

// One waiting call. It lives on the stack of the caller.
class Waiting {
 public:
  static constexpr size_t kOpen = SIZE_MAX;
  static constexpr size_t kNoCase = SIZE_MAX - 1;  // the wait ends, and the caller tries again

  // A call is `shared` if it waits in several places. Otherwise the lock of its channel guards it.
  Waiting(const WaitContext& context, bool shared) : parker_(context), shared_(shared) {}

  bool shared() const { return shared_; }
  Parker& parker() { return parker_; }

  // Decides the call for one of its cases. Returns false if it is decided already. A claim by other
  // code than the caller's must be followed by Unpark(), which also publishes the result.
  bool Claim(size_t index) {
    if (!shared_) {
      winner_.store(index, std::memory_order_relaxed);
      return true;
    }
    size_t open = kOpen;
    return winner_.compare_exchange_strong(open, index, std::memory_order_relaxed);
  }
  size_t winner() const { return winner_.load(std::memory_order_relaxed); }

 private:
  friend class Aftermath;

  Parker parker_;
  const bool shared_;
  std::atomic<size_t> winner_{kOpen};
  Waiting* next_woken_ = nullptr;
};

// The place of a waiting call in one queue.
struct Place : ListNode {
  Waiting* waiting = nullptr;  // null: the caller holds the lock itself, or has not waited
  size_t index = 0;            // of its case in a Select

  bool shared() const { return waiting != nullptr && waiting->shared(); }
  bool Claim() const { return waiting == nullptr || waiting->Claim(index); }
};

// A function that wakes the network or a feed. It is shared, because it is called after the lock was released.
using NetworkWake = std::shared_ptr<const std::function<void()>>;

// Collects the work that must not happen under the lock of a channel, and does it in its destructor:
// system calls, and code of the program or the network.
class Aftermath {
 public:
  Aftermath() = default;
  [[gnu::always_inline]] ~Aftermath() { Run(); }
  Aftermath(const Aftermath&) = delete;
  Aftermath& operator=(const Aftermath&) = delete;

  // Wakes the call of a place that was claimed.
  void Wake(const Place& place) {
    if (place.waiting == nullptr) return;
    (first_ == nullptr ? first_ : last_->next_woken_) = place.waiting;
    last_ = place.waiting;
  }

  // Wakes the call of a place without a result, unless it is decided already.
  void Retry(const Place& place) {
    if (place.waiting != nullptr && place.waiting->Claim(Waiting::kNoCase)) Wake(place);
  }

  void Wake(const NetworkWake& wake) {
    if (wake != nullptr) Add(wake);
  }

  // Keeps an object until the lock is released, because its destructor may run code of the program.
  void Keep(std::shared_ptr<void> object);

 protected:
  // Does the work now. No lock may be held.
  [[gnu::always_inline]] void Run() {
    if (first_ != nullptr) UnparkAll();
    if (rare_ != nullptr) [[unlikely]]
      RunRare();
  }

 private:
  struct Rare;  // the work that a message within one process seldom has

  void Add(const NetworkWake& wake);
  Rare& rare();
  void UnparkAll();
  void RunRare();

  Waiting* first_ = nullptr;
  Waiting* last_ = nullptr;
  Rare* rare_ = nullptr;  // owned; RunRare() deletes it
};

}  // namespace quern::channel

#endif  // QUERN_CHANNEL_SRC_LOCAL_WAITING_H_
