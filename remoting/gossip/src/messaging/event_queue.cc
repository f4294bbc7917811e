#include "messaging/event_queue.h"

#include <array>
#include <ostream>

#include "quern/gossip/message_limits.h"

namespace quern::gossip {

std::ostream& operator<<(std::ostream& out, Event::Kind kind) {
  static constexpr std::array kNames = {"snapshot",      "joined",     "updated", "suspect",
                                        "alive",         "failed",     "left",    "removed",
                                        "quorum gained", "quorum lost"};
  return out << kNames.at(kind);
}

Event QueuedEvent::Copy() const {
  Event event{.kind = kind, .member = *member, .has_quorum = has_quorum};
  if (before != nullptr) event.before = *before;
  for (const SharedMember& each : members) event.members.push_back(*each);
  return event;
}

bool EventQueue::Push(QueuedEvent event) {
  const absl::MutexLock lock(&mutex_);
  if (event.kind == Event::kSnapshot) events_.clear();
  if (events_.size() >= limits::kQueuedEventsMax) return false;
  events_.push_back(std::move(event));
  return true;
}

void EventQueue::Close() {
  const absl::MutexLock lock(&mutex_);
  closed_ = true;
}

void EventQueue::Notify() {
  wakeups_.NotifyAll();
  std::function<void()> readable;
  {
    const absl::MutexLock lock(&mutex_);
    readable = readable_;
  }
  if (readable) readable();
}

void EventQueue::WhenReadable(const std::function<void()>& readable) {
  {
    const absl::MutexLock lock(&mutex_);
    readable_ = readable;
  }
  readable();
}

std::optional<QueuedEvent> EventQueue::Pop() {
  const absl::MutexLock lock(&mutex_);
  if (events_.empty()) return std::nullopt;
  QueuedEvent event = std::move(events_.front());
  events_.pop_front();
  return event;
}

StatusOr<Event> EventQueue::Next(Duration timeout) {
  std::optional<QueuedEvent> event;
  const auto ready = [&] {
    event = Pop();
    const absl::MutexLock lock(&mutex_);
    return event.has_value() || (closed_ && events_.empty());
  };
  const Time deadline = bridge_->DeadlineAfter(timeout);
  if (Status waited = bridge_->Await(wakeups_, deadline, ready, "no event has come");
      !waited.ok()) {
    return waited;
  }
  if (!event.has_value()) return absl::CancelledError(bridge_->stopped().message());
  return event->Copy();
}

StatusOr<Event> Subscription::Next(Duration timeout) { return queue_->Next(timeout); }

}  // namespace quern::gossip
