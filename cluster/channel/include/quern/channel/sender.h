// A Sender<T> is a handle to the sending end of a channel. Receivers in this process and in others
// look the same to it.
//
// A copy is a reference of its own to the same end: closing or destroying one handle never closes
// another. A default-constructed or moved-from handle is empty; it behaves like a closed one.
//
// Thread-safe, except for assignment. "Waits" means that a call suspends the handler of an actor,
// and blocks a plain thread. A handle may outlive its System or hub.

#ifndef QUERN_CHANNEL_SENDER_H_
#define QUERN_CHANNEL_SENDER_H_

#include <cstddef>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "quern/channel/close_reason.h"
#include "quern/channel/internal/handles.h"
#include "quern/channel/options.h"
#include "quern/channel/receipt.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/status.h"

namespace quern {

template <typename T>
class Sender {
 public:
  using value_type = T;

  Sender() = default;
  // For channels themselves.
  explicit Sender(channel::SendHandle handle) : handle_(std::move(handle)) {}

  // Returns false if the handle is empty.
  explicit operator bool() const { return handle_.end() != nullptr; }

  // Sends a value. Waits while there is no room for it, in the order of the calls, and at most until
  // its deadline. A value whose deadline has passed is not sent. receipt.h lists the outcomes.
  Receipt Send(T value, const SendCall& call = {}) const {
    return handle_.Send(std::addressof(value), call, /*waits=*/true);
  }
  Receipt Send(T value, Duration timeout) const {
    return handle_.Send(std::addressof(value), {.timeout = timeout}, /*waits=*/true);
  }
  Receipt Send(T value, Time deadline) const {
    return handle_.Send(std::addressof(value), {.deadline = deadline}, /*waits=*/true);
  }

  // Sends a value if there is room for it now. Otherwise it is rejected, and `value` is untouched.
  // Waits only for a State::SaveSoon() of the calling grain.
  Receipt TrySend(T&& value, const SendCall& call = {}) const {
    return handle_.Send(std::addressof(value), call, /*waits=*/false);
  }
  Receipt TrySend(const T& value, const SendCall& call = {}) const {
    return TrySend(T(value), call);
  }

  // Waits until no value of this end is pending.
  //   DEADLINE_EXCEEDED  Some still are after `timeout`.
  //   CANCELLED          The calling actor was asked to stop.
  Status Flush(Duration timeout = Duration::max()) const { return handle_.Flush(timeout); }

  // Gives up this reference; the last copy then calls Flush(). When no sender is left, receivers get the
  // remaining values and then `reason`. Idempotent.
  //
  // The destructor gives up the reference without waiting; pending values stay on their way. On a
  // channel without a name that counts as Close(). On a named one, receivers wait for a new sender.
  Status Close(const Status& reason = {}) const { return handle_.Close(reason); }

  // Returns why sends are rejected now, if they are.
  std::optional<CloseReason> close_reason() const { return handle_.close_reason(); }
  bool closed() const { return close_reason().has_value(); }

  // Return how many values wait in the buffer of this end, and SendOptions::buffer. On a channel
  // without a name, which has only one buffer, they describe that.
  size_t size() const { return handle_.size(); }
  size_t capacity() const { return handle_.capacity(); }

  // Returns the name of the channel, or "". Valid as long as the handle.
  std::string_view name() const { return handle_.name(); }

  // For channels themselves.
  const channel::SendHandle& handle() const { return handle_; }

 private:
  channel::SendHandle handle_;
};

}  // namespace quern

#endif  // QUERN_CHANNEL_SENDER_H_
