// Lets a thread wait until a descriptor is readable or another thread wakes it. It polls for a moment
// before it sleeps (SpinPolicy), and a Wake() during that moment makes no system call.
//
// Wait() belongs to one thread. Wake() is thread-safe; one that comes before Wait() ends it at once.
// Shared, because a postponed wake-up may outlive its owner.

#ifndef QUERN_REMOTING_SRC_LANES_SOCKET_POLLER_H_
#define QUERN_REMOTING_SRC_LANES_SOCKET_POLLER_H_

#include <poll.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include <absl/functional/function_ref.h>

#include "asio/spin_policy.h"
#include "quern/remoting/internal/socket.h"

namespace quern::remoting {

class SocketPoller : public std::enable_shared_from_this<SocketPoller> {
 public:
  // Returns null if no descriptor is available.
  static std::shared_ptr<SocketPoller> New();
  explicit SocketPoller(Fd event) : event_(std::move(event)) {}

  // Sets `revents` in `descriptors`. May return early.
  void Wait(std::vector<pollfd>& descriptors, std::optional<Duration> timeout, bool may_spin);
  // As above with a spin, which calls `is_ready` in the place of poll(2).
  void Wait(std::vector<pollfd>& descriptors, std::optional<Duration> timeout,
            absl::FunctionRef<bool()> is_ready);
  void Wake();

 private:
  enum class State : uint8_t { kAwake, kWoken, kAsleep };

  bool TakeWakeUp();
  void Sleep(std::vector<pollfd>& descriptors, std::optional<Duration> timeout);

  const Fd event_;
  std::atomic<State> state_ = State::kAwake;
  SpinPolicy spin_{std::chrono::microseconds(50)};
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_LANES_SOCKET_POLLER_H_
