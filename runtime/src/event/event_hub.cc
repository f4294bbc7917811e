#include "event/event_hub.h"

#include <algorithm>
#include <utility>

#include <absl/strings/str_cat.h>

#include "base/describe_exception.h"
#include "base/type_twin.h"
#include "quern/runtime/check.h"
#include "quern/runtime/internal/cause.h"
#include "scheduler/admission.h"
#include "scheduler/environment.h"
#include "scheduler/own_thread.h"
#include "scheduler/waiter.h"
#include "scheduler/worker.h"

namespace quern::internal {

void EventSink::End() {
  absl::MutexLock lock(&use_mutex_);
  ended_ = true;
  if (OwnThread::EndsProcess()) return;  // exit() was called in a callback, perhaps in this one
  use_mutex_.Await(absl::Condition(+[](int* running) { return *running == 0; }, &running_));
}

// The filter is users' code, like the callback, so it is counted, too: both may use what is
// destroyed after the subscription.
bool EventSink::Offer(const AnyEvent& event) {
  {
    absl::MutexLock lock(&use_mutex_);
    if (ended_) return false;
    ++running_;
  }
  struct Leaving {
    EventSink* sink;
    ~Leaving() {
      absl::MutexLock lock(&sink->use_mutex_);
      --sink->running_;
    }
  } leaving{this};
  EventTaken taken = EventTaken::kYes;
  const std::exception_ptr thrown = Caught([&] {
    if (filter_ == nullptr || filter_(event.get())) taken = Take(event);
  });
  if (thrown != nullptr || taken == EventTaken::kDropped) CountDrop();
  return taken != EventTaken::kNoMore;
}

EventQueueSink::EventQueueSink(Environment* environment, AnyFilter filter, size_t capacity,
                               Overflow overflow)
    : EventSink(std::move(filter)),
      environment_(environment),
      capacity_(capacity),
      overflow_(overflow) {
  environment_->AddRef();
}

EventQueueSink::~EventQueueSink() { environment_->Release(); }

EventTaken EventQueueSink::Take(const AnyEvent& event) {
  Waiter* waiter = nullptr;
  {
    absl::MutexLock lock(&mutex_);
    if (events_.size() >= capacity_) {
      if (overflow_ == Overflow::kDropNewest) return EventTaken::kDropped;
      events_.pop_front();
      CountDrop();
    }
    events_.push_back(event);
    waiter = std::exchange(waiting_, nullptr);
  }
  if (waiter != nullptr) waiter->Wake();
  return EventTaken::kYes;
}

AnyEvent EventQueueSink::PopLocked() {
  if (events_.empty()) return nullptr;
  AnyEvent event = std::move(events_.front());
  events_.pop_front();
  return event;
}

// In a forked child no events are published, and the lock may have been held by a thread of the
// parent.
AnyEvent EventQueueSink::TryNext() {
  if (environment_->forked()) return nullptr;
  absl::MutexLock lock(&mutex_);
  return PopLocked();
}

StatusOr<AnyEvent> EventQueueSink::Next(Duration timeout) {
  static const char kStopped[] = "no more events: the system has stopped";
  if (environment_->forked()) return environment_->Refused(absl::OkStatus());
  Waiter waiter(environment_);
  {
    absl::MutexLock lock(&mutex_);
    if (AnyEvent event = PopLocked(); event != nullptr) return event;
    if (closed_) return absl::UnavailableError(kStopped);
    QUERN_CHECK(waiting_ == nullptr);  // one reader at a time
    waiting_ = &waiter;
  }
  Worker* worker = Worker::Current();
  const Time now = worker == nullptr ? environment_->clock().Now() : worker->ReadClock();
  const Time deadline = TimeAfter(now, timeout);
  const Waiter::Outcome outcome = waiter.Wait(deadline, /*cancellable=*/true);
  if (outcome != Waiter::Outcome::kWoken) {
    if (!StopWaiting(&waiter)) {
      waiter.Wait();
    } else if (outcome == Waiter::Outcome::kTimedOut) {
      return absl::DeadlineExceededError("no event arrived within the timeout");
    } else {
      return Admission::WhyCancelled("the actor that waits for an event is stopping");
    }
  }
  absl::MutexLock lock(&mutex_);
  if (AnyEvent event = PopLocked(); event != nullptr) return event;
  return absl::UnavailableError(kStopped);
}

bool EventQueueSink::StopWaiting(Waiter* waiter) {
  absl::MutexLock lock(&mutex_);
  if (waiting_ != waiter) return false;
  waiting_ = nullptr;
  return true;
}

void EventQueueSink::Close() {
  Waiter* waiter = nullptr;
  {
    absl::MutexLock lock(&mutex_);
    closed_ = true;
    waiter = std::exchange(waiting_, nullptr);
  }
  if (waiter != nullptr) waiter->Wake();
}

EventTaken EventCallbackSink::Take(const AnyEvent& event) { return callback_(event.get()); }

void EventCallbackSink::Close() {
  absl::MutexLock lock(&use_mutex_);
  ended_ = true;
}

bool EventCallbackSink::active() const {
  absl::MutexLock lock(&use_mutex_);
  return !ended_;
}

Status EventHub::Add(const EventType& type, std::shared_ptr<EventSink> sink) {
  absl::MutexLock lock(&mutex_);
  if (closed_) return StopError("subscribe: the system has stopped");
  if (count_ >= kEventSubscriptionsMax) {
    return absl::ResourceExhaustedError(absl::StrCat(
        "subscribe: the system has ", kEventSubscriptionsMax,
        " subscriptions already, the maximum; let one actor subscribe and tell the others"));
  }
  auto entry = std::find_if(entries_.begin(), entries_.end(),
                            [&](const Entry& e) { return e.type == &type; });
  if (entry == entries_.end()) {
    entry = entries_.insert(entry, {&type, std::make_shared<const Sinks>()});
  }
  auto sinks = std::make_shared<Sinks>(*entry->sinks);
  sinks->push_back(std::move(sink));
  entry->sinks = std::move(sinks);
  ++count_;
  NoteWanted();
  return absl::OkStatus();
}

void EventHub::Remove(const EventSink* sink) {
  std::shared_ptr<const Sinks> former;  // destroyed after the lock is released
  absl::MutexLock lock(&mutex_);
  for (Entry& entry : entries_) {
    auto left = std::make_shared<Sinks>(*entry.sinks);
    if (std::erase_if(*left, [&](const auto& s) { return s.get() == sink; }) == 0) continue;
    --count_;
    former = std::exchange(entry.sinks, std::move(left));
    if (entry.sinks->empty()) {
      std::erase_if(entries_, [](const Entry& e) { return e.sinks->empty(); });
    }
    NoteWanted();
    return;
  }
}

void EventHub::NoteWanted() {
  uint64_t bits = 0;
  for (const Entry& entry : entries_) bits |= entry.type->bit;
  wanted.store(bits, std::memory_order_relaxed);
}

bool EventHub::Deliver(const EventType& type, const AnyEvent& event) {
  bool has_twin = false;
  std::shared_ptr<const Sinks> sinks;
  {
    absl::MutexLock lock(&mutex_);
    for (const Entry& entry : entries_) {
      if (entry.type == &type) {
        sinks = entry.sinks;
      } else if (AreTwins(entry.type->name, type.name)) {
        has_twin = true;
      }
    }
  }
  if (sinks == nullptr) return !has_twin;
  for (const auto& sink : *sinks) {
    if (sink->Offer(event)) continue;
    sink->Close();
    Remove(sink.get());
  }
  return !has_twin;
}

void EventHub::Close() {
  std::vector<Entry> entries;
  {
    absl::MutexLock lock(&mutex_);
    closed_ = true;
    entries.swap(entries_);
    count_ = 0;
    NoteWanted();
  }
  for (const Entry& entry : entries) {
    for (const auto& sink : *entry.sinks) sink->Close();
  }
}

}  // namespace quern::internal
