#include "quern/runtime/event_stream.h"

#include <algorithm>
#include <utility>

#include <absl/strings/str_cat.h>

#include "cell/turn.h"
#include "event/audience.h"
#include "event/event_hub.h"
#include "event/event_sinks.h"
#include "event/fan_out.h"
#include "scheduler/environment.h"
#include "scheduler/output_gate.h"
#include "scheduler/worker.h"

namespace quern {
namespace internal {

template <typename Sink>
void EventLink<Sink>::Leave() {
  if (sink_ == nullptr) return;
  hub_->End(std::exchange(sink_, nullptr));
}

template <typename Sink>
uint64_t EventLink<Sink>::dropped() const {
  return sink_ == nullptr ? 0 : sink_->dropped();
}

template class EventLink<EventQueueSink>;
template class EventLink<EventSink>;

StatusOr<AnyEvent> PulledEvents::Next(Duration timeout) { return sink_->Next(timeout); }
AnyEvent PulledEvents::TryNext() { return sink_->TryNext(); }
}  // namespace internal

bool EventSubscription::active() const { return sink_ != nullptr && sink_->active(); }

EventStream::EventStream(internal::Environment* environment)
    : environment_(environment),
      hub_(std::make_shared<internal::EventHub>(kEventSubscriptionsMax)),
      flags_(*hub_) {}

EventStream::~EventStream() { Close(); }

void EventStream::Close() { hub_->Close(); }

StatusOr<internal::PulledEvents> EventStream::Pull(const internal::EventType& type,
                                                   internal::AnyFilter filter, size_t capacity,
                                                   Overflow overflow) {
  if (capacity == 0 || capacity > kEventQueueMax) {
    return absl::InvalidArgumentError(absl::StrCat("subscribe: the capacity is ", capacity,
                                                   ", but must be 1 to ", kEventQueueMax));
  }
  auto sink = std::make_shared<internal::EventQueueSink>(environment_, std::move(filter), capacity,
                                                         overflow);
  if (Status added = hub_->Add(type, *sink); !added.ok()) return added;
  return internal::PulledEvents(hub_, std::move(sink));
}

StatusOr<EventSubscription> EventStream::Call(const internal::EventType& type,
                                              internal::AnyFilter filter,
                                              internal::AnyCallback callback) {
  auto sink = std::make_shared<internal::EventCallbackSink>(std::move(filter), std::move(callback));
  if (Status added = hub_->Add(type, *sink); !added.ok()) return added;
  return EventSubscription(hub_, std::move(sink));
}

StatusOr<EventSubscription> EventStream::Tell(const internal::EventType& type,
                                              internal::AnyFilter filter,
                                              internal::CellPtr<internal::Cell> cell,
                                              const internal::EventForm& form) {
  auto* local = dynamic_cast<internal::MessageReceiver*>(cell.get());
  if (local != nullptr && &local->environment() != environment_) local = nullptr;
  auto sink = std::make_shared<internal::EventActorSink>(
      std::move(filter), internal::EventTarget{std::move(cell), local, &form});
  if (Status added = hub_->Add(type, *sink); !added.ok()) return added;
  return EventSubscription(hub_, std::move(sink));
}

void EventStream::Deliver(const internal::EventType& type, internal::AnyEvent event) {
  if (internal::OutputGate* gate = internal::ClosedGateOf(internal::CurrentScheduledTurn())) {
    return gate->Pass([this, &type, event = std::move(event)](const Status& saved) mutable {
      if (saved.ok()) Deliver(type, std::move(event));
    });
  }
  // A handler's first events in a row go out at once, as its tells do, and the next ones in chains.
  constexpr int kAtOnce = internal::TellBatcher::kToldAtOnce;
  const internal::Turn* const turn = internal::CurrentTurn();
  internal::TellBatcher* const tells = turn == nullptr ? nullptr : &turn->worker->tells();
  const int in_a_row = tells == nullptr ? 0 : tells->PostsInARow(&type);
  if (in_a_row == kAtOnce && turn->envelope != nullptr && internal::SendsPlainTells(*turn)) {
    if (const auto audience = hub_->AudienceOf(type)) {
      turn->effects.NoteAction();
      return tells->Hold(&type, audience.get(),
                         internal::Audience::Envelop(std::move(event), turn->cell_id));
    }
  }
  if (tells != nullptr) tells->Flush();  // a subscriber may expect that earlier events have arrived
  internal::FanOut out(*environment_, event);
  const bool has_twin = !hub_->Deliver(type, out);
  out.Pause();
  if (has_twin) environment_->NoteTwin("a subscription receives no events", type.name);
  if (tells != nullptr) tells->SetPostsInARow(&type, std::min(in_a_row + 1, kAtOnce));
}

}  // namespace quern
