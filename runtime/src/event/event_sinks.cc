#include "event/event_sinks.h"

#include "quern/runtime/check.h"
#include "scheduler/admission.h"
#include "scheduler/environment.h"
#include "scheduler/waiter.h"
#include "scheduler/worker.h"

namespace quern::internal {

EventQueueSink::EventQueueSink(Environment* environment, AnyFilter filter, size_t capacity,
                               Overflow overflow)
    : EventSink(std::move(filter)),
      environment_(environment),
      capacity_(capacity),
      overflow_(overflow) {
  environment_->AddRef();
}

EventQueueSink::~EventQueueSink() { environment_->Release(); }

EventTaken EventQueueSink::Take(FanOut& out) {
  out.Pause();  // an event that is dropped here runs its destructor
  Waiter* waiter = nullptr;
  {
    absl::MutexLock lock(&mutex_);
    if (events_.size() >= capacity_) {
      if (overflow_ == Overflow::kDropNewest) return EventTaken::kDropped;
      events_.pop_front();
      CountDrop();
    }
    events_.push_back(out.event());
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
    if (ended_) return absl::UnavailableError(kStopped);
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

void EventQueueSink::OnClosed() {
  Waiter* waiter = nullptr;
  {
    absl::MutexLock lock(&mutex_);
    ended_ = true;
    waiter = std::exchange(waiting_, nullptr);
  }
  if (waiter != nullptr) waiter->Wake();
}

EventTaken EventCallbackSink::Take(FanOut& out) {
  out.Pause();
  callback_(out.event().get());
  return EventTaken::kYes;
}

EventTaken EventActorSink::Take(FanOut& out) {
  const TellResult result = out.Tell(target());
  if (result == TellResult::kAccepted) return EventTaken::kYes;
  return result == TellResult::kStopped ? EventTaken::kNoMore : EventTaken::kDropped;
}

}  // namespace quern::internal
