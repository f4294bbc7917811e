// The events of one subscriber. Thread-safe.

#ifndef QUERN_GOSSIP_SRC_MESSAGING_EVENT_QUEUE_H_
#define QUERN_GOSSIP_SRC_MESSAGING_EVENT_QUEUE_H_

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "messaging/bridge.h"
#include "quern/gossip/events.h"

namespace quern::gossip {

// Immutable, so that the view, all queued events and all messages share one copy.
using SharedMember = std::shared_ptr<const Member>;

struct QueuedEvent {
  Event::Kind kind;
  SharedMember member;
  std::vector<SharedMember> members;
  bool has_quorum;
  SharedMember before{};

  Event Copy() const;
};

class EventQueue {
 public:
  explicit EventQueue(std::shared_ptr<Bridge> bridge) : bridge_(std::move(bridge)) {}

  // Appends an event; a snapshot replaces all others. Returns false if the queue is full.
  bool Push(QueuedEvent event);
  void Close();

  // Wakes the reader after Push() or Close(). The caller holds no lock.
  void Notify();
  // Sets a function for Notify(), and calls it.
  void WhenReadable(const std::function<void()>& readable);

  std::optional<QueuedEvent> Pop();
  StatusOr<Event> Next(Duration timeout);  // as Subscription::Next()

 private:
  const std::shared_ptr<Bridge> bridge_;
  absl::Mutex mutex_;
  std::deque<QueuedEvent> events_ ABSL_GUARDED_BY(mutex_);
  std::function<void()> readable_ ABSL_GUARDED_BY(mutex_);
  bool closed_ ABSL_GUARDED_BY(mutex_) = false;
  Wakeups wakeups_;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_MESSAGING_EVENT_QUEUE_H_
