#include "event/audience.h"

#include <array>
#include <optional>

#include "event/event_envelopes.h"
#include "quern/runtime/check.h"
#include "scheduler/cell_list.h"
#include "scheduler/schedule.h"
#include "scheduler/tell_batcher.h"

namespace quern::internal {
namespace {

struct HeldEvent {
  AnyEvent event;
};

// The events of one chain, with the envelopes that brought them.
class EventChain {
 public:
  EventChain(Environment& environment, MailboxNode* first, MailboxNode* last)
      : sender_id_(static_cast<Envelope*>(first)->sender_id) {
    last->next.store(nullptr, std::memory_order_relaxed);
    for (MailboxNode* n = first; n != nullptr; n = n->next.load(std::memory_order_relaxed)) {
      QUERN_CHECK(size_ < held_.size());
      held_[size_] = static_cast<Envelope*>(n);
      events_[size_].emplace(environment, static_cast<HeldEvent*>(held_[size_]->storage())->event);
      ++size_;
    }
  }
  ~EventChain() {
    for (size_t i = 0; i < size_; ++i) {
      events_[i].reset();
      FinishEnvelope(held_[i]);
    }
  }
  EventChain(const EventChain&) = delete;
  EventChain& operator=(const EventChain&) = delete;

  // Posts all events at once. Returns what PostUnscheduled() does.
  bool PostAsChain(const EventTarget& target) {
    constexpr size_t kAhead = 4;  // as in the TellBatcher
    for (size_t i = 0; i < size_; ++i) {
      Envelope* const envelope = made_[i] = Make(i, *target.form);
      envelope->flags |= Envelope::kQueued;
      if (i >= 1) made_[i - 1]->next.store(envelope, std::memory_order_relaxed);
      if (i >= kAhead) SetNamed(*made_[i - kAhead], *envelope);
    }
    return target.local->PostUnscheduled(made_[0], made_[size_ - 1]);
  }

  // Posts the events to an actor that may refuse them. The hub removes a closed sink when it next finds it.
  void PostOneByOne(EventSink& sink) {
    const EventTarget& target = sink.target();
    for (size_t i = 0; i < size_ && sink.active(); ++i) {
      const TellResult result = target.local->Post(Make(i, *target.form));
      if (result == TellResult::kStopped) {
        sink.Close();
      } else if (result != TellResult::kAccepted) {
        sink.CountDrop();
      }
    }
  }

 private:
  Envelope* Make(size_t index, const EventForm& form) {
    Envelope* const envelope = events_[index]->Make(form);
    envelope->sender_id = sender_id_;
    return envelope;
  }

  const uint64_t sender_id_;
  size_t size_ = 0;
  std::array<Envelope*, TellBatcher::kHeldMax> held_{};
  std::array<std::optional<EventEnvelopes>, TellBatcher::kHeldMax> events_;
  std::array<Envelope*, TellBatcher::kHeldMax> made_{};  // for the present actor
};

}  // namespace

Envelope* Audience::Envelop(AnyEvent event, uint64_t sender_id) {
  Envelope* const envelope =
      MakeEnvelope<void(HeldEvent)>(/*index_hint=*/0, /*ask=*/false, HeldEvent{std::move(event)});
  envelope->sender_id = sender_id;
  return envelope;
}

TellResult Audience::Post(Envelope* envelope) {
  PostChain(envelope, envelope);
  return TellResult::kAccepted;
}

void Audience::PostChain(MailboxNode* first, MailboxNode* last) {
  constexpr size_t kSinksPerWakeUp = 16;
  constexpr size_t kAhead = 3;  // sinks per pointer that is prefetched
  Scheduler& scheduler = services().scheduler();
  const auto chain = std::make_unique<EventChain>(services(), first, last);  // stacks may be small
  CellList woken;
  for (size_t i = 0; i < sinks_.size(); ++i) {
    if (i + 3 * kAhead < sinks_.size()) {
      PrefetchToRead(&sinks_[i + 3 * kAhead]->target());
      sinks_[i + 2 * kAhead]->local_actor()->PrefetchQueue();
      sinks_[i + kAhead]->local_actor()->PrefetchLastMessage();
    }
    EventSink& sink = *sinks_[i];
    const bool at_once = sink.active() && sink.target().local->TakesChains();
    if (at_once && chain->PostAsChain(sink.target())) woken.PushBack(sink.target().local);
    if (!at_once || (i + 1) % kSinksPerWakeUp == 0) scheduler.ScheduleAll(&woken);
    if (!at_once) chain->PostOneByOne(sink);
  }
  scheduler.ScheduleAll(&woken);
}

}  // namespace quern::internal
