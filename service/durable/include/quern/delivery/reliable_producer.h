// A Tell is lost if its connection breaks or its receiver crashes. A ReliableProducer sends messages
// to one actor or grain until they are confirmed. The consumer applies them in order and once
// (marks.h), across lost connections and moves. docs/concepts/guarantees.md has the exceptions.
//
//   auto bookings = quern::ReliableProducer<Booking>::Open(system, ledger).value();
//   for (int64_t cents = 1; cents <= 1000; ++cents) {
//     if (!bookings.Send(Booking{cents}).ok()) return 1;  // waits while the window is full
//   }
//   quern::Status confirmed = bookings.Flush(10s);
//
// Unconfirmed messages are in memory, and end with the process unless the producer is durable
// (producer_options.h). An idle producer has no timer and sends nothing.
//
// Thread-safe, for handlers and plain threads. Calls that wait suspend a handler and block a plain
// thread; like an ask, they end at the deadline of the ask that is being handled. The handle is
// movable, and may outlive its System.

#ifndef QUERN_DELIVERY_RELIABLE_PRODUCER_H_
#define QUERN_DELIVERY_RELIABLE_PRODUCER_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "quern/delivery/batch.h"
#include "quern/delivery/internal/producer_core.h"
#include "quern/delivery/producer_options.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/codec.h"
#include "quern/runtime/future.h"
#include "quern/runtime/limits.h"
#include "quern/runtime/protocol.h"
#include "quern/runtime/ref.h"
#include "quern/runtime/status.h"

namespace quern {

template <typename T>
class ReliableProducer {
  static_assert(internal::CanEncodeAndDecode<T>, "a reliable message needs a quern::Codec");

 public:
  // A Ref to any actor or grain whose Api lists Confirmation(Batch<T>).
  using Consumer = Ref<Protocol<Confirmation(Batch<T>)>>;

  // Callbacks run one at a time on a worker, and not after the destructor of the handle. They must
  // neither wait nor destroy the handle. An actor keeps Self() in them, and tells it.
  struct Callbacks {
    // All messages up to `sequence` are confirmed, except those that were given up or parked.
    std::function<void(uint64_t sequence)> on_confirmed = nullptr;
    // A message is not sent any more. The log says so, too. Unless the consumer has refused it, it
    // may have been applied.
    std::function<void(uint64_t sequence, T message, const Status& why)> on_given_up = nullptr;
  };

  // Opens a producer. A durable one waits until it has taken over its queue, and begins to send the
  // messages that it finds there. Others never suspend.
  //   INVALID_ARGUMENT     An option is wrong, or the Ref is empty.
  //   UNAVAILABLE          The system is stopping, or the store cannot be reached.
  //   DEADLINE_EXCEEDED    The store has not answered.
  //   ABORTED              A producer with a higher epoch has the queue.
  //   DATA_LOSS            The stored queue is corrupt.
  //   FAILED_PRECONDITION  A newer version has written the queue, or it holds messages of another type or
  //                        for another grain. To move them, open it with that grain and Redirect().
  //                        Or the consumer is a router or a stateless grain.
  static StatusOr<ReliableProducer> Open(System& system, Consumer consumer,
                                         ProducerOptions options = {}, Callbacks callbacks = {}) {
    delivery::EncodedCallbacks encoded{std::move(callbacks.on_confirmed), nullptr};
    if (callbacks.on_given_up != nullptr) {
      if (options.tries == kTriesAutomatic && options.park_after == Duration::max()) {
        options.tries = kMessageTriesDefault;
      }
      encoded.on_given_up = [call = std::move(callbacks.on_given_up)](
                                uint64_t sequence, std::string_view bytes, const Status& why) {
        T message{};
        Codec<T>::Decode(bytes, &message).IgnoreError();  // then `why` has that error
        call(sequence, std::move(message), why);
      };
    }
    auto core = delivery::ProducerCore::Open(system, LinkTo(std::move(consumer)),
                                             std::move(options), std::move(encoded));
    if (!core.ok()) return core.status();
    return ReliableProducer(*std::move(core));
  }

  // Accepts a message, and returns its sequence number. Waits while the window is full. A durable
  // producer also waits until the message is stored; concurrent calls share a write. After any error
  // but the last one, the message is not accepted.
  //   RESOURCE_EXHAUSTED   The window was full until the timeout; the message says why.
  //   INVALID_ARGUMENT     The message is larger than kReliableMessageBytesMax, or than
  //                        kDurableMessageBytesMax (reason message_too_large), or its codec would
  //                        not read it again.
  //   FAILED_PRECONDITION  The producer is closed or has ended; the message says why.
  //   CANCELLED            The calling actor is being stopped.
  //   DEADLINE_EXCEEDED    Durable only: it is unknown whether the message is stored and delivered.
  StatusOr<uint64_t> Send(const T& message, Duration timeout = kAskTimeoutDefault) const {
    std::string bytes;
    if (const Status encoded = internal::EncodeToStore(message, &bytes); !encoded.ok()) {
      return CannotSend(encoded);
    }
    return core_->Send(std::move(bytes), timeout);
  }

  // Like Send(), but never waits: neither for room nor for the store.
  StatusOr<uint64_t> TrySend(const T& message) const {
    std::string bytes;
    if (const Status encoded = internal::EncodeToStore(message, &bytes); !encoded.ok()) {
      return CannotSend(encoded);
    }
    return core_->TrySend(std::move(bytes));
  }

  // Waits until all messages that were accepted before the call are confirmed, given up or parked.
  //   DEADLINE_EXCEEDED    Some are unconfirmed; the message says why. The producer continues.
  //   FAILED_PRECONDITION  A message was given up or parked since the last Flush(), or the producer
  //                        has ended with unconfirmed messages.
  //   CANCELLED            The calling actor is being stopped.
  Status Flush(Duration timeout) const { return core_->Flush(timeout); }

  // Refuses further messages, and waits like Flush() until the producer has ended.
  Status Close(Duration timeout) const { return core_->Close(timeout); }

  // Sends the unconfirmed and all further messages to another consumer, such as the successor of an
  // actor that has stopped. The former one may have applied some of them. Never suspends.
  //   INVALID_ARGUMENT     The Ref is empty.
  //   FAILED_PRECONDITION  The producer has ended, or the consumer is a router or a stateless grain.
  Status Redirect(Consumer consumer) const { return core_->Redirect(LinkTo(std::move(consumer))); }

  ProducerStats stats() const { return core_->stats(); }

 private:
  explicit ReliableProducer(std::unique_ptr<delivery::ProducerCore> core)
      : core_(std::move(core)) {}

  // Inlined into a caller, this gets a false -Warray-bounds from g++ 12.
  [[gnu::cold, gnu::noinline]] static Status CannotSend(const Status& encoded) {
    return internal::CannotStore("send: the message", encoded);
  }

  static delivery::ConsumerLink LinkTo(Consumer consumer) {
    delivery::ConsumerLink link;
    link.path = consumer.path();
    link.ref = consumer;
    link.sign = internal::SignOf<T>();
    if constexpr (channel::HasWireTypeName<T>) link.type = channel::WireTypeName<T>::Get();
    link.ask = [to = std::move(consumer)](delivery::Parcel parcel, Duration timeout,
                                          delivery::ConsumerLink::Done done) {
      return AskThen(to, Batch<T>{std::move(parcel)}, timeout, std::move(done));
    };
    return link;
  }

  // Its destructor closes the producer, which continues for ProducerOptions::linger.
  std::unique_ptr<delivery::ProducerCore> core_;
};

}  // namespace quern

#endif  // QUERN_DELIVERY_RELIABLE_PRODUCER_H_
