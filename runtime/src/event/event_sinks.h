// The receiving ends of subscriptions: a queue, a callback or an actor. Each belongs to its subscription, and
// the EventHub keeps publishers out of one that has ended. Thread-safe.

#ifndef QUERN_RUNTIME_SRC_EVENT_EVENT_SINKS_H_
#define QUERN_RUNTIME_SRC_EVENT_EVENT_SINKS_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <utility>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "base/describe_exception.h"
#include "event/fan_out.h"
#include "quern/runtime/event_stream.h"
#include "quern/runtime/status.h"

namespace quern::internal {

class Waiter;

enum class EventTaken : uint8_t { kYes, kDropped, kNoMore };

class EventSink : public std::enable_shared_from_this<EventSink> {
 public:
  virtual ~EventSink() = default;

  // Passes an event that the filter accepts to the subscriber. Returns false if the subscriber
  // wants no more events.
  bool Offer(FanOut& out) {
    if (!active()) return false;
    EventTaken taken = EventTaken::kDropped;  // if the filter or the callback throws
    (void)Caught([&] { taken = !filtered_ || Accepts(out) ? Take(out) : EventTaken::kYes; });
    if (taken == EventTaken::kDropped) CountDrop();
    return taken != EventTaken::kNoMore;
  }
  // Called when no more events will come.
  void Close() {
    closed_.store(true, std::memory_order_release);
    OnClosed();
  }

  bool active() const { return !closed_.load(std::memory_order_acquire); }
  uint64_t dropped() const { return dropped_.load(std::memory_order_relaxed); }
  // Returns the receiver if it is an actor of this system, else null.
  const MessageReceiver* local_actor() const { return target_.local; }

  const EventTarget& target() const { return target_; }
  // Returns true if events may be held for it: it has no filter, and its mailbox no limit.
  bool takes_chains() const {
    return !filtered_ && target_.local != nullptr && target_.local->policy_mailbox() == nullptr;
  }
  void CountDrop() { dropped_.fetch_add(1, std::memory_order_relaxed); }

  // The hub's name for the subscription. The hub sets it once.
  struct Listing {
    const EventType* type = nullptr;
    uint64_t serial = 0;
  };
  Listing& listing() { return listing_; }

 protected:
  explicit EventSink(AnyFilter filter, EventTarget target = {})
      : filtered_(filter != nullptr), target_(std::move(target)), filter_(std::move(filter)) {}

  virtual EventTaken Take(FanOut& out) = 0;
  virtual void OnClosed() {}

 private:
  bool Accepts(FanOut& out) const {
    out.Pause();
    return filter_(out.event().get());
  }

  // A delivery to an actor reads only the first three, which are close to each other.
  std::atomic<bool> closed_{false};
  const bool filtered_;
  const EventTarget target_;  // empty unless the subscriber is an actor
  const AnyFilter filter_;
  std::atomic<uint64_t> dropped_{0};
  Listing listing_;
};

// A subscription with a bounded queue, for one reader at a time.
class EventQueueSink final : public EventSink {
 public:
  EventQueueSink(Environment* environment, AnyFilter filter, size_t capacity, Overflow overflow);
  ~EventQueueSink() override;

  StatusOr<AnyEvent> Next(Duration timeout);
  AnyEvent TryNext();

 private:
  EventTaken Take(FanOut& out) override;
  void OnClosed() override;
  AnyEvent PopLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  bool StopWaiting(Waiter* waiter);

  Environment* const environment_;  // counted
  const size_t capacity_;
  const Overflow overflow_;
  absl::Mutex mutex_;
  std::deque<AnyEvent> events_ ABSL_GUARDED_BY(mutex_);
  Waiter* waiting_ ABSL_GUARDED_BY(mutex_) = nullptr;
  bool ended_ ABSL_GUARDED_BY(mutex_) = false;
};

// A subscription with a callback, which runs on the publishing thread.
class EventCallbackSink final : public EventSink {
 public:
  EventCallbackSink(AnyFilter filter, AnyCallback callback)
      : EventSink(std::move(filter)), callback_(std::move(callback)) {}

 private:
  EventTaken Take(FanOut& out) override;

  AnyCallback callback_;
};

// A subscription that tells its events to an actor, until that stops.
class EventActorSink final : public EventSink {
 public:
  EventActorSink(AnyFilter filter, EventTarget target)
      : EventSink(std::move(filter), std::move(target)) {}

 private:
  EventTaken Take(FanOut& out) override;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_EVENT_EVENT_SINKS_H_
