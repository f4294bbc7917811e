// A function that any thread can ask an EventLoop to call. Requests that come before the call are
// merged, and none allocates. The object is shared with the closure that it posts.

#ifndef QUERN_REMOTING_SRC_ASIO_DOORBELL_H_
#define QUERN_REMOTING_SRC_ASIO_DOORBELL_H_

#include <atomic>
#include <functional>
#include <memory>
#include <utility>

#include "asio/event_loop.h"

namespace quern::remoting {

class Doorbell : public std::enable_shared_from_this<Doorbell> {
 public:
  explicit Doorbell(EventLoop& loop) : loop_(loop) {}

  // Thread-safe.
  void Ring() {
    if (rung_.exchange(true)) return;
    loop_.PostFor(shared_from_this(), [this] {
      rung_.exchange(false);  // reads the last ring, so the call sees what was done before that
      if (connected_) on_ring_();
    });
  }

  // The loop's thread only. Disconnect() may be called inside `on_ring`.
  void Connect(std::function<void()> on_ring) {
    on_ring_ = std::move(on_ring);
    connected_ = true;
  }
  void Disconnect() { connected_ = false; }
  bool connected() const { return connected_; }

 private:
  EventLoop& loop_;
  std::atomic<bool> rung_ = false;
  std::function<void()> on_ring_;
  bool connected_ = false;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_ASIO_DOORBELL_H_
