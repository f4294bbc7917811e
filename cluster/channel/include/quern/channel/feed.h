// A Feed delivers the values of a channel to an actor or grain as messages. The actor handles its
// other messages as usual, and its mailbox holds at most one value of the channel: the next one is
// received when the handler has returned, so a slow actor slows the senders down.
//
//   quern::Status OnStart(quern::Context& context) {
//     auto orders = context.system().Receive<Order>("orders");
//     if (!orders.ok()) return orders.status();
//     feed_ = orders->ReceiveInto(Self()).value();
//     return absl::OkStatus();
//   }
//
// The Api must accept T, or each alternative of a std::variant. If it accepts ChannelClosed, that
// message follows the last value. A value is acknowledged when its handler has returned without an
// error. After RESOURCE_EXHAUSTED, a copy is offered again; a durable job for a limited time.
// After other errors, a value of this process is repeated if its sender has chosen a mode beyond at
// most once; a value that is given up is logged (docs/use/channels/README.md). A value that is stashed
// or deferred has no answer yet and holds back all later ones, of which the log warns.
//
// When the System stops, a handler whose value needs an acknowledgement gets kFeedFinishTimeout to
// return, while the node is still in its cluster. After that it is cancelled, and the value comes
// again whatever the handler returns.
//
// The feed has its own reference to the receive buffer. It ends when this object is destroyed, the
// channel is closed, or the actor has stopped. Values that it has not taken stay in the buffer, and
// one that was still in the mailbox of the stopped actor returns there if it can be copied.
// If that was the last reference to a named buffer, they go to the next receiver. An actor that
// restarts and opens the channel again in OnStart keeps its buffer, and so the order and a close.
//
// Thread-safe, except for assignment.

#ifndef QUERN_CHANNEL_FEED_H_
#define QUERN_CHANNEL_FEED_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

#include "quern/channel/receiver.h"
#include "quern/runtime/internal/result_of.h"
#include "quern/runtime/protocol.h"
#include "quern/runtime/ref.h"
#include "quern/runtime/status.h"

namespace quern {

// The message that follows the last value of a channel.
struct ChannelClosed {
  std::string channel;  // its name
  std::string reason;   // CloseReason::ToString()
  bool failed = false;  // Close() was given an error
};

namespace channel {

struct FeedState;
class Courier;

struct FailedDelivery {
  Status error;
  uint64_t sequence = 0;             // of the value's Origin
  uint64_t tries = 0;                // this one included
  const Courier* courier = nullptr;  // has the value; null if the delivery has consumed it
};

struct NextTry {
  std::optional<Duration> pause = {};  // nothing: there is no further try
  bool parked = false;                 // then the value counts as handled
};

// Decides what happens to a value that has failed. It may suspend.
using Redelivery = std::function<NextTry(const FailedDelivery&)>;

// The part of a feed that depends on the types.
class Courier {
 public:
  virtual ~Courier() = default;

  virtual const ReceiveHandle& handle() const = 0;
  // Receives the next value, and keeps it. Suspends.
  virtual Status Take() = 0;
  // Asks the target with that value. Suspends.
  virtual Status Deliver(const AskOptions& options) = 0;
  // Says that the feed has finished all values that it has taken, and finds no further one.
  virtual void NoteIdle() {}
  virtual bool CanRepeat() const = 0;
  // Return that value, which is intact after Deliver() if CanRepeat(), and its origin.
  virtual void* value() = 0;
  virtual const Origin& origin() const = 0;
  virtual void Announce(ChannelClosed closed) = 0;
  // Append the bytes of that value, and replace it. They return false and an error unless the courier
  // is for a subscription.
  virtual bool Encode(std::string* /*bytes*/) const { return false; }
  virtual Status Decode(std::string_view /*bytes*/) {
    return absl::UnimplementedError("the feed has no codec");
  }
};

template <typename Api, typename T>
inline constexpr bool kTakesValues = Accepts<Api, T>;
template <typename Api, typename... A>
inline constexpr bool kTakesValues<Api, std::variant<A...>> =
    Accepts<Api, std::variant<A...>> || (Accepts<Api, A> && ...);

template <typename T, typename Api, bool kEncodes = false>
class CourierOf final : public Courier {
 public:
  CourierOf(Receiver<T> receiver, Ref<Api> target)
      : receiver_(std::move(receiver)), target_(std::move(target)) {}

  const ReceiveHandle& handle() const override { return receiver_.handle(); }

  Status Take() override {
    value_.reset();
    StatusOr<Received<T>> received = receiver_.ReceiveWithOrigin();
    if (!received.ok()) return received.status();
    value_.emplace(std::move(received->value));
    origin_ = received->origin;
    return absl::OkStatus();
  }

  Status Deliver(const AskOptions& options) override {
    const auto ask = [&](auto& message) -> Status {
      if constexpr (CanCopy<T>) {
        return internal::StatusOf(target_.Ask(std::as_const(message), options));
      } else {
        return internal::StatusOf(target_.Ask(std::move(message), options));
      }
    };
    if (!value_.has_value()) return absl::OkStatus();
    if constexpr (Accepts<Api, T>) {
      return ask(*value_);
    } else {
      return std::visit(ask, *value_);
    }
  }

  bool CanRepeat() const override { return CanCopy<T>; }
  void* value() override { return value_.has_value() ? std::addressof(*value_) : nullptr; }
  const Origin& origin() const override { return origin_; }

  void Announce([[maybe_unused]] ChannelClosed closed) override {
    if constexpr (Accepts<Api, ChannelClosed>) target_.Tell(std::move(closed));
  }

  bool Encode([[maybe_unused]] std::string* bytes) const override {
    if constexpr (kEncodes) {
      return value_.has_value() && internal::EncodeBytes(*value_, bytes);
    } else {
      return false;
    }
  }

  Status Decode([[maybe_unused]] std::string_view bytes) override {
    if constexpr (kEncodes) {
      return Codec<T>::Decode(bytes, std::addressof(value_.emplace()));
    } else {
      return Courier::Decode(bytes);
    }
  }

 private:
  const Receiver<T> receiver_;
  const Ref<Api> target_;
  std::optional<T> value_;
  Origin origin_;
};

}  // namespace channel

class [[nodiscard]] Feed {
 public:
  // Starts a feed; Receiver::ReceiveInto() does the same. Never waits.
  //   NOT_FOUND    The Ref is empty.
  //   UNAVAILABLE  Its System is stopping.
  template <typename T, typename Api>
  static StatusOr<Feed> Start(const Receiver<T>& receiver, const Ref<Api>& target) {
    static_assert(channel::kTakesValues<Api, T>,
                  "the Api does not accept the values of this channel");
    return Start(std::make_unique<channel::CourierOf<T, Api>>(receiver, target), target.cell());
  }

  Feed() = default;
  Feed(Feed&& other) noexcept = default;
  Feed& operator=(Feed&& other) noexcept {
    const Feed replaced(std::exchange(state_, std::move(other.state_)));
    return *this;
  }
  ~Feed() { Stop(); }

  // Asks the feed to end. A value that it has taken is still delivered, and a feed that starts before
  // this one has ended may overtake it, except in a restart. Idempotent. Never waits.
  void Stop() const;

  // Returns true if the feed has ended. Never waits.
  bool ended() const;

  // Waits until the feed has ended. Returns OK if the channel was closed and all of its values were
  // delivered. Suspends; blocks a plain thread.
  //   ABORTED            The feed, its actor or its System was stopped first.
  //   DEADLINE_EXCEEDED  It still runs after `timeout`.
  //   CANCELLED          The calling actor was asked to stop.
  Status Wait(Duration timeout = Duration::max()) const;

 private:
  friend class SystemTopics;

  explicit Feed(std::shared_ptr<channel::FeedState> state) : state_(std::move(state)) {}
  static StatusOr<Feed> Start(std::unique_ptr<channel::Courier> courier,
                              const internal::CellPtr<internal::Cell>& target,
                              channel::Redelivery redelivery = nullptr);

  std::shared_ptr<channel::FeedState> state_;  // shared with the actor that does the work
};

}  // namespace quern

#endif  // QUERN_CHANNEL_FEED_H_
