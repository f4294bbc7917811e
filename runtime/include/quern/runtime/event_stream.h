// An EventStream delivers the events of a system to its subscribers: the lifecycle of actors, dead
// letters, handlers that hold their worker, and any event of the program's own. An event is a
// copyable value, and is subscribed to by its type.
//
//   using quern::ActorStopped;
//   auto stops = system.events().Subscribe<ActorStopped>().value();  // pulled, in order
//   for (auto stop = stops.Next(); stop.ok(); stop = stops.Next()) std::cout << stop->path << "\n";
//
//   auto to_actor = system.events().Subscribe<quern::DeadLetter>(auditor);  // a message of its Api
//   auto called = system.events().Subscribe<ActorStopped>(
//       [](const ActorStopped& e) { Alert(e.at); },
//       {.filter = [](const ActorStopped& e) { return e.path == "/db"; }});
//   system.events().Publish(OrderShipped{42});
//
// A subscription lasts as long as the object that Subscribe() returned. Without subscribers,
// Publish() costs one relaxed load. Publishing is thread-safe and never suspends. Filters and
// callbacks run on the publisher's thread, possibly on several at once: they must not block, ask or
// destroy their own subscription. If one throws, the event is dropped and counted. Queues are
// bounded, and the events that they drop are counted, too.
//
// The subscribers share one constant value, which they may read at the same time: an event must not have a
// `mutable` member that they change. A handler that takes the event by value or as E&& gets its own copy.
//
// A library that is compiled with hidden visibility has types of its own: subscribers to the
// program's type of the same name do not get its events. The log says so once.

#ifndef QUERN_RUNTIME_EVENT_STREAM_H_
#define QUERN_RUNTIME_EVENT_STREAM_H_

#include <atomic>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <new>
#include <optional>
#include <string_view>
#include <type_traits>
#include <utility>

#include "quern/runtime/clock.h"
#include "quern/runtime/internal/signature.h"
#include "quern/runtime/limits.h"
#include "quern/runtime/ref.h"
#include "quern/runtime/status.h"
#include "quern/runtime/tell_result.h"

namespace quern {

// Selects the event that a full queue drops.
enum class Overflow : uint8_t { kDropOldest, kDropNewest };

template <typename E>
struct SubscribeOptions {
  std::function<bool(const E&)> filter;  // null: every event of the type
  // The size of a pulled subscription's queue. The other subscriptions have none.
  size_t capacity = kEventQueueDefault;
  Overflow overflow = Overflow::kDropOldest;
};

namespace internal {

class Environment;

struct EventType {
  std::string_view name;
  uint64_t bit;  // in EventHubFlags::wanted; types may share one
};

constexpr uint64_t EventBit(std::string_view name) {
  uint64_t hash = 14695981039346656037u;  // FNV-1a
  for (char c : name) hash = (hash ^ static_cast<unsigned char>(c)) * 1099511628211u;
  return uint64_t{1} << (hash >> 58);
}

template <typename E>
inline constexpr EventType kEventType{TypeName<E>(), EventBit(TypeName<E>())};

using AnyEvent = std::shared_ptr<const void>;  // one copy for all subscribers
using AnyFilter = std::function<bool(const void*)>;
using AnyCallback = std::function<void(const void*)>;

// Describes the message that carries an event to an actor.
struct EventForm {
  const Signature* signature;
  CopyMessage copy;
  uint16_t index;       // in the actor's Api
  uint8_t block_class;  // of an envelope with a copy
  bool shared;
};

template <typename E, typename Api, typename S = SignatureFor<Api, E>>
inline constexpr EventForm kEventForm{
    &kSignature<S>, [](const void* from, void* to) { ::new (to) E(*static_cast<const E*>(from)); },
    IndexIn<S>(static_cast<const SignaturesOf<Api>*>(nullptr)),
    ShapeOf(kSignature<S>, /*ask=*/false).block_class, kIsWorthSharing<E>};

class EventHub;
class EventQueueSink;
class EventSink;

struct EventHubFlags {
  std::atomic<uint64_t> wanted{0};
};

template <typename E>
AnyFilter EraseFilter(std::function<bool(const E&)> filter) {
  if (filter == nullptr) return nullptr;
  return [filter = std::move(filter)](const void* e) { return filter(*static_cast<const E*>(e)); };
}

// A subscription of a Sink, which ends with this object. Movable.
template <typename Sink>
class EventLink {
 public:
  EventLink() = default;
  EventLink(std::shared_ptr<EventHub> hub, std::shared_ptr<Sink> sink)
      : hub_(std::move(hub)), sink_(std::move(sink)) {}
  EventLink(EventLink&&) noexcept = default;
  EventLink& operator=(EventLink&& other) noexcept {
    Leave();
    hub_ = std::move(other.hub_);
    sink_ = std::move(other.sink_);
    return *this;
  }
  ~EventLink() { Leave(); }

  // Returns how many events were not delivered: the queue or the mailbox was full, or the callback
  // or filter threw. Thread-safe.
  uint64_t dropped() const;

 protected:
  std::shared_ptr<EventHub> hub_;  // outlives the system, for subscriptions that do
  std::shared_ptr<Sink> sink_;

 private:
  void Leave();
};

// A pulled subscription without its type.
class PulledEvents : public EventLink<EventQueueSink> {
 public:
  using EventLink::EventLink;

  StatusOr<AnyEvent> Next(Duration timeout);
  AnyEvent TryNext();
};

}  // namespace internal

// A subscription from which events are pulled. Movable. One fiber or thread at a time.
template <typename E>
class EventQueue {
 public:
  explicit EventQueue(internal::PulledEvents events) : events_(std::move(events)) {}

  // Returns the oldest event, or waits for one on the system's clock. Suspends; blocks a plain
  // thread.
  //   DEADLINE_EXCEEDED  No event came within `timeout`.
  //   CANCELLED          The actor whose handler waits is being stopped.
  //   UNAVAILABLE        The system has stopped and the queue is empty.
  StatusOr<E> Next(Duration timeout = kNoTimeout) {
    StatusOr<internal::AnyEvent> event = events_.Next(timeout);
    if (!event.ok()) return event.status();
    return *static_cast<const E*>(event->get());
  }

  // Returns the oldest event, if there is one. Never suspends.
  std::optional<E> TryNext() {
    const internal::AnyEvent event = events_.TryNext();
    if (event == nullptr) return std::nullopt;
    return *static_cast<const E*>(event.get());
  }

  // Returns how many events the full queue has dropped since the start. Thread-safe.
  uint64_t dropped() const { return events_.dropped(); }

  static constexpr Duration kNoTimeout = Duration::max();

 private:
  internal::PulledEvents events_;
};

// A subscription that passes events to a callback or to an actor's mailbox. Movable. Once its
// destructor has returned, the callback does not run any more; the callback must not destroy it.
class EventSubscription : public internal::EventLink<internal::EventSink> {
 public:
  using EventLink::EventLink;

  // Returns false if the system has stopped, an event has found the actor stopped, or nothing was
  // ever subscribed. Thread-safe.
  bool active() const;
};

class EventStream {
 public:
  // For the runtime itself.
  explicit EventStream(internal::Environment* environment);
  ~EventStream();
  EventStream(const EventStream&) = delete;
  EventStream& operator=(const EventStream&) = delete;

  // Subscribes to events that are pulled from the returned queue. Thread-safe.
  //   RESOURCE_EXHAUSTED  There are kEventSubscriptionsMax subscriptions already.
  //   INVALID_ARGUMENT    The capacity is 0 or above kEventQueueMax.
  //   UNAVAILABLE         The system has stopped.
  template <typename E>
  StatusOr<EventQueue<E>> Subscribe(SubscribeOptions<E> options = {}) {
    StatusOr<internal::PulledEvents> events =
        Pull(internal::kEventType<E>, internal::EraseFilter<E>(std::move(options.filter)),
             options.capacity, options.overflow);
    if (!events.ok()) return events.status();
    return EventQueue<E>(*std::move(events));
  }

  // Calls `callback` with each event. Fails with RESOURCE_EXHAUSTED and UNAVAILABLE as above.
  // Thread-safe.
  template <typename E, typename F>
    requires std::invocable<F&, const E&>
  StatusOr<EventSubscription> Subscribe(F callback, SubscribeOptions<E> options = {}) {
    return Call(internal::kEventType<E>, internal::EraseFilter<E>(std::move(options.filter)),
                [callback = std::move(callback)](const void* e) mutable {
                  callback(*static_cast<const E*>(e));
                });
  }

  // Tells each event to an actor, until the actor stops. The bound is that of its mailbox. Fails
  // with RESOURCE_EXHAUSTED and UNAVAILABLE as above. An event that was published before the end of the
  // subscription may arrive after it. Thread-safe.
  //   INVALID_ARGUMENT  The Ref is empty.
  template <typename E, typename Api>
    requires Accepts<Api, E>
  StatusOr<EventSubscription> Subscribe(Ref<Api> ref, SubscribeOptions<E> options = {}) {
    if (!ref) return absl::InvalidArgumentError("subscribe: the Ref is empty");
    return Tell(internal::kEventType<E>, internal::EraseFilter<E>(std::move(options.filter)),
                ref.cell(), internal::kEventForm<std::remove_cv_t<E>, Api>);
  }

  // Delivers `event` to all subscribers of its type. Thread-safe. Never suspends.
  template <typename E>
    requires std::copy_constructible<E>
  void Publish(E event) {
    if (Wanted<E>()) Deliver(internal::kEventType<E>, std::make_shared<const E>(std::move(event)));
  }

  // Like Publish(), but calls `make` for the event only if there may be a subscriber.
  template <typename Make>
    requires std::invocable<Make&>
  void PublishWith(Make make) {
    using E = std::invoke_result_t<Make&>;
    if (Wanted<E>()) [[unlikely]] {
      Deliver(internal::kEventType<E>, std::make_shared<const E>(make()));
    }
  }

  // Returns false if the event is guaranteed to have no subscriber. Thread-safe.
  template <typename E>
  bool Wanted() const {
    // Relaxed: the bits publish no data. An event that races with a new subscription may miss it.
    return (flags_.wanted.load(std::memory_order_relaxed) & internal::kEventType<E>.bit) != 0;
  }

  // For the runtime itself: delivers no more events; queues keep theirs.
  void Close();

 private:
  StatusOr<internal::PulledEvents> Pull(const internal::EventType& type, internal::AnyFilter filter,
                                        size_t capacity, Overflow overflow);
  StatusOr<EventSubscription> Call(const internal::EventType& type, internal::AnyFilter filter,
                                   internal::AnyCallback callback);
  StatusOr<EventSubscription> Tell(const internal::EventType& type, internal::AnyFilter filter,
                                   internal::CellPtr<internal::Cell> cell,
                                   const internal::EventForm& form);
  void Deliver(const internal::EventType& type, internal::AnyEvent event);

  internal::Environment* const environment_;
  const std::shared_ptr<internal::EventHub> hub_;  // shared with subscriptions that outlive it
  const internal::EventHubFlags& flags_;
};

}  // namespace quern

#endif  // QUERN_RUNTIME_EVENT_STREAM_H_
