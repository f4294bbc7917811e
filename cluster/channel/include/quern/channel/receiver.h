// A Receiver<T> is a handle to a receive buffer of a channel. Senders in this process and in others
// look the same to it.
//
// A copy is a reference of its own to the same buffer: each value goes to one of the copies, and
// closing or destroying one handle never closes another. A default-constructed or moved-from handle
// is empty; it behaves like a closed one.
//
// Thread-safe, except for assignment. "Waits" means that a call suspends the handler of an actor,
// and blocks a plain thread. A handle may outlive its System or hub.

#ifndef QUERN_CHANNEL_RECEIVER_H_
#define QUERN_CHANNEL_RECEIVER_H_

#include <cstddef>
#include <exception>
#include <iterator>
#include <optional>
#include <string_view>
#include <type_traits>
#include <utility>

#include "quern/channel/close_reason.h"
#include "quern/channel/internal/handles.h"
#include "quern/channel/origin.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/status.h"

namespace quern {

class Feed;
template <typename Api>
class Ref;

template <typename T>
class Receiver {
 public:
  using value_type = T;
  class Iterator;

  Receiver() = default;
  // For channels themselves.
  explicit Receiver(channel::ReceiveHandle handle) : handle_(std::move(handle)) {}

  // Returns false if the handle is empty.
  explicit operator bool() const { return handle_.end() != nullptr; }

  // Returns the oldest value. Waits for one, in the order of the calls. A value that is there
  // already is returned even if the time has passed.
  //   OUT_OF_RANGE       The channel is closed and the buffer is empty; see close_reason().
  //   DEADLINE_EXCEEDED  No value has come in time.
  //   CANCELLED          The calling actor was asked to stop.
  StatusOr<T> Receive(AnyDuration timeout = Duration::max()) const { return Take(timeout, kNever); }
  StatusOr<T> Receive(Time deadline) const { return Take(Duration::max(), deadline); }

  // Like Receive(), and also returns which send the value came from.
  StatusOr<Received<T>> ReceiveWithOrigin(AnyDuration timeout = Duration::max()) const {
    channel::Slot<T> slot;
    Origin origin;
    if (Status status = handle_.Receive(slot.get(), &origin, timeout, kNever); !status.ok()) {
      return status;
    }
    return Received<T>{slot.Take(), origin};
  }

  // Returns the oldest value, or nothing if none is there now. Waits only for a State::SaveSoon()
  // of the calling grain.
  std::optional<T> TryReceive() const {
    channel::Slot<T> slot;
    if (!handle_.TryReceive(slot.get())) return std::nullopt;
    return slot.template Take<std::optional<T>>(std::in_place);
  }

  // A range-for receives until Receive() fails. It reads nothing ahead. Call Nack() before a break
  // that leaves the present value unhandled; an exception that leaves the loop does so itself.
  Iterator begin() const { return Iterator(*this); }
  std::default_sentinel_t end() const { return {}; }

  // Calls `handler(T&&)`, which returns void or a Status, for each value until the channel is closed.
  // OK acknowledges the value, and an error or an exception refuses it. Waits. Returns the error of
  // Receive() other than the close, or that of the handler for a value that will not come again.
  template <typename F>
  Status ForEach(F&& handler) const {
    for (;;) {
      StatusOr<T> value = Receive();
      if (!value.ok()) return absl::IsOutOfRange(value.status()) ? Status() : value.status();
      const bool comes_again = handle_.owes_confirmation();
      Status handled =
          channel::RefuseIfFailing(handle_, [&] { return handler(*std::move(value)); });
      if (!handled.ok() && !comes_again) return handled;
    }
  }

  // Delivers the values to an actor or grain as messages, for as long as the result lives. It needs
  // "quern/channel/feed.h", which has the contract.
  template <typename Api, typename F = Feed>
  [[nodiscard]] StatusOr<F> ReceiveInto(const Ref<Api>& target) const {
    return F::Start(*this, target);
  }

  // In the modes beyond at most once, a value that came from another process or from a durable
  // store is delivered again until it is acknowledged. Ack() does that for the value that the caller
  // has received last from this handle, and so does the caller's next receive and its Close(), but not
  // the destructor. Nack() reports a failure instead, and so do a Close() with an error and the failure
  // of the actor's handler that has received the value. The sender's receipt is then rejected, and a
  // durable job or topic message comes again. Threads that share a handle settle only their own values.
  void Ack() const { handle_.Confirm(absl::OkStatus()); }
  void Nack(const Status& why) const { handle_.Refuse(why); }

  // Gives up this reference. After the last one the buffer takes no more values; those in it can
  // still be received, unless they will be delivered again. When no receiver is left, sends are
  // rejected with `reason`. Another thread that is handling a value still settles it. Idempotent. Never waits.
  //
  // The destructor gives up the reference, too. On a channel without a name that counts as Close().
  // On a named one, senders wait for a new receiver, and so do the unread values that were sent in
  // this process, except for broadcasts.
  void Close(const Status& reason = {}) const { handle_.Close(reason); }

  // Returns why Receive() would fail with OUT_OF_RANGE now, if it would.
  std::optional<CloseReason> close_reason() const { return handle_.close_reason(); }
  bool closed() const { return close_reason().has_value(); }

  // Return how many values are in the buffer, and how many fit.
  size_t size() const { return handle_.size(); }
  size_t capacity() const { return handle_.capacity(); }

  // Returns the name of the channel, or "". Valid as long as the handle.
  std::string_view name() const { return handle_.name(); }

  // For channels themselves.
  const channel::ReceiveHandle& handle() const { return handle_; }

 private:
  StatusOr<T> Take(Duration timeout, Time deadline) const {
    channel::Slot<T> slot;
    if (Status status = handle_.Receive(slot.get(), nullptr, timeout, deadline); !status.ok()) {
      return status;
    }
    return slot.template Take<StatusOr<T>>(absl::in_place);
  }

  channel::ReceiveHandle handle_;
};

template <typename T>
class Receiver<T>::Iterator {
 public:
  using value_type = T;
  using difference_type = std::ptrdiff_t;

  explicit Iterator(const Receiver& receiver) : receiver_(&receiver) { ++*this; }
  Iterator(const Iterator&) = default;
  Iterator(Iterator&&) noexcept(std::is_nothrow_move_constructible_v<T>) = default;
  Iterator& operator=(const Iterator&) = default;
  Iterator& operator=(Iterator&&) noexcept(std::is_nothrow_move_assignable_v<std::optional<T>>) =
      default;
  // Otherwise the next receive would acknowledge the value whose handling has thrown.
  ~Iterator() {
    if (!value_.has_value() || std::uncaught_exceptions() <= exceptions_) return;
    receiver_->Nack(absl::UnknownError("an exception has left the loop of the receiver"));
  }

  T& operator*() const { return *value_; }
  Iterator& operator++() {
    value_.reset();
    channel::Slot<T> slot;
    if (receiver_->handle_.Receive(slot.get(), nullptr, Duration::max(), kNever).ok()) {
      value_.emplace(slot.Take());
    }
    return *this;
  }
  void operator++(int) { ++*this; }
  bool operator==(std::default_sentinel_t) const { return !value_.has_value(); }

 private:
  const Receiver* receiver_;
  mutable std::optional<T> value_;
  int exceptions_ = std::uncaught_exceptions();
};

}  // namespace quern

#endif  // QUERN_CHANNEL_RECEIVER_H_
