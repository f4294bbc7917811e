#include "cell/message_receiver.h"

#include <algorithm>
#include <vector>

#include "base/always_inline.h"
#include "cell/overload_guard.h"
#include "cell/refusals.h"
#include "mailbox/queue_faults.h"
#include "messaging/ask_outcome.h"
#include "messaging/call_chain.h"
#include "messaging/prefetch.h"
#include "metrics/class_metrics.h"
#include "scheduler/schedule.h"

namespace quern::internal {

void MessageReceiver::SetPolicyMailbox(std::unique_ptr<PolicyMailbox> mailbox) {
  if (mailbox == nullptr) return;
  mailbox_extras(true)->policy = std::move(mailbox);
  extras_used_ |= kPolicy;
  gate_.Set(CellGate::kPolicy);
}

void MessageReceiver::SetScheduler(Scheduler& scheduler) {
  if (&scheduler == &environment().scheduler()) return;
  mailbox_extras(true)->scheduler = &scheduler;
  gate_.Set(CellGate::kDispatched);
}

void MessageReceiver::SetStash(size_t capacity) {
  if (capacity != 0) mailbox_extras(true)->stash = std::make_unique<Stash>(capacity);
}

void MessageReceiver::SetReentrancy(std::unique_ptr<ReentrancyState> reentrancy) {
  const bool interleaved = reentrancy->mode != Reentrancy::kOff;
  mailbox_extras(true)->reentrancy = std::move(reentrancy);
  extras_used_ |= kReentrancy;
  if (interleaved) gate_.Set(CellGate::kReentrant);
}

// A sender may find the gate clear just before Close() closes it: its push then finds the queue
// idle, and Wake() drains it.
QUERN_ALWAYS_INLINE TellResult MessageReceiver::PutInline(Envelope* envelope) {
  if (!gate_.clear()) [[unlikely]] {
    return PostAtGate(envelope);
  }
  envelope->flags |= Envelope::kQueued;
  return queue_.Push(envelope) ? WakeForMessage() : TellResult::kAccepted;
}

[[gnu::noinline]] TellResult MessageReceiver::WakeForMessage() {
  Wake();
  return TellResult::kAccepted;
}

TellResult MessageReceiver::Post(Envelope* envelope) {
  return envelope->is_ask() ? PostAsk(envelope) : PutInline(envelope);
}

TellResult MessageReceiver::Put(Envelope* envelope) { return PutInline(envelope); }

// A function of its own, so that a tell does not save the registers that only an ask needs.
[[gnu::noinline]] TellResult MessageReceiver::PostAsk(Envelope* envelope) {
  if (Worker* worker = Worker::Current(); worker != nullptr) worker->tells().End();
  const CallChain* chain = envelope->ask().chain;
  if (chain != nullptr && chain->Contains(*this)) {
    DropEnvelope(envelope, CycleError(*chain, Path()));
    return TellResult::kStopped;
  }
  return PutInline(envelope);
}

void MessageReceiver::PostChain(MailboxNode* first, MailboxNode* last) {
  if (!gate_.clear()) return Cell::PostChain(first, last);
  last->next.store(nullptr, std::memory_order_relaxed);
  for (MailboxNode* n = first; n != nullptr; n = n->next.load(std::memory_order_relaxed)) {
    static_cast<Envelope*>(n)->flags |= Envelope::kQueued;
  }
  Push(first, last);
}

TellResult MessageReceiver::PostAtGate(Envelope* envelope) {
  return gate_.Has(CellGate::kGuarded) ? PostGuarded(envelope) : PostPastGuard(envelope);
}

TellResult MessageReceiver::PostPastGuard(Envelope* envelope) {
  const uint8_t gate = gate_.bits();
  if ((gate & CellGate::kScreened) != 0 && envelope->is_ask() &&
      RefuseUnanswerable(*this, envelope)) {
    return TellResult::kStopped;
  }
  const bool policy = (gate & CellGate::kPolicy) != 0;
  if ((gate & CellGate::kClosed) != 0 && !policy) {
    RefuseStopped(*this, envelope);
    return TellResult::kStopped;
  }
  const bool timed = (gate & CellGate::kTimed) != 0 && gate_.TakeStampRequest();
  const Time arrived = timed ? environment().clock().Now() : kNever;
  if (policy) return PostToPolicyMailbox(envelope, arrived);
  envelope->flags |= Envelope::kQueued;
  // A time stamp precedes a message whose wait is measured.
  Envelope* const first = timed ? AllocateStamp(arrived, *envelope) : envelope;
  if (timed) first->next.store(envelope, std::memory_order_relaxed);
  Push(first, envelope);
  return TellResult::kAccepted;
}

TellResult MessageReceiver::PostToPolicyMailbox(Envelope* envelope, Time arrived) {
  QueueFaults faults;
  PolicyMailbox::Offered offered =
      faults.Collect([&] { return extras_now()->policy->Offer(envelope, arrived, id()); });
  if (faults.any()) [[unlikely]] {
    const bool failed = offered.reason == DeadLetterReason::kFailed;
    EndQueueFaults(*this, faults, failed ? std::exchange(offered.dropped, nullptr) : nullptr);
  }
  if (offered.dropped != nullptr) {
    if (offered.reason == DeadLetterReason::kStopped) {
      RefuseStopped(*this, offered.dropped);
    } else {
      RefuseFull(*this, offered.dropped, offered.reason);
    }
  }
  if (offered.wake) Push(NewWakeMarker());
  return offered.result;
}

void MessageReceiver::PostPastBounds(Envelope* envelope) {
  if (closed()) return FinishEnvelope(envelope);
  envelope->flags |= Envelope::kQueued;
  Push(envelope);
}

void MessageReceiver::PrefetchWork() const { PrefetchWaiting(queue_.First()); }

bool MessageReceiver::SignalToCount() {
  Signal(kCountSignal);
  return !gate_.ClosedInOrder();
}

const PolicyMailbox* MessageReceiver::policy_mailbox() const {
  return (gate_.bits() & CellGate::kPolicy) == 0 ? nullptr : extras_now()->policy.get();
}

std::optional<size_t> MessageReceiver::CountIfIdle() const {
  if (closed()) return 0;
  // A cell that accepts no messages at present may have some in front of its mailbox.
  if (!queue_.Idle() || !Accepting()) return std::nullopt;
  const PolicyMailbox* policy = policy_mailbox();
  return policy == nullptr ? 0 : policy->counts().queued;
}

Stash* MessageReceiver::stash() const {
  const MailboxExtras* extras = extras_now();
  return extras == nullptr ? nullptr : extras->stash.get();
}

size_t MessageReceiver::ReturnStash(size_t count) {
  Stash* from = stash();
  const size_t returned = from == nullptr ? 0 : std::min(count, from->size());
  if (returned == 0) return 0;
  MailboxExtras& extras = *extras_now();
  for (size_t i = 0; i < returned; ++i) {
    Envelope* const envelope = from->Take();
    extras.front.InsertAfter(std::exchange(extras.before_stash, envelope), envelope);
  }
  extras_used_ |= kFront;
  // The caller may be a handler that has left the mailbox to other turns, and none is under way.
  if (reentrant() && extras_now()->reentrancy->has_away()) CauseTurn();
  return returned;
}

void MessageReceiver::PushFront(Envelope* envelope) {
  MailboxExtras& extras = *mailbox_extras(true);
  extras.front.PushFront(envelope);
  if (extras.before_stash == nullptr) extras.before_stash = envelope;
  extras_used_ |= kFront;
}

void MessageReceiver::GuardAgainstOverload(Duration stalled) {
  if ((extras_used_ & kGuarded) != 0 || messages().empty()) return;
  MailboxExtras& extras = *mailbox_extras(true);
  extras.guard.reset(new OverloadGuard(*this, queue_, extras.policy.get(), stalled));
  extras_used_ |= kGuarded;
}

OverloadGuardPtr MessageReceiver::ReleaseGuard(Worker& worker) {
  if ((extras_used_ & kGuarded) == 0 || messages().empty()) return nullptr;
  extras_used_ &= static_cast<uint8_t>(~kGuarded);
  extras_now()->guard->BeforeClose(worker);
  return std::move(extras_now()->guard);
}

void MessageReceiver::AdoptGuard(OverloadGuardPtr guard) {
  if (guard == nullptr) return;
  MailboxExtras& extras = *mailbox_extras(true);
  guard->MoveTo(*this, queue_, extras.policy.get());
  extras.guard = std::move(guard);
  extras_used_ |= kGuarded;
}

QUERN_ALWAYS_INLINE Envelope* MessageReceiver::TakeUnqueued(Turn& turn, MailboxExtras& extras) {
  if ((extras_used_ & kFront) != 0) {
    if (Envelope* envelope = extras.front.PopFront(); envelope != nullptr) {
      // With an empty stash, the next one stashed is this message, which is older than the rest.
      const bool is_empty = extras.stash == nullptr || extras.stash->size() == 0;
      if (envelope == extras.before_stash || is_empty) extras.before_stash = nullptr;
      return envelope;
    }
    extras_used_ &= static_cast<uint8_t>(~kFront);
  }
  if ((extras_used_ & kPolicy) == 0) return nullptr;
  Time arrived = kNever;
  QueueFaults faults;
  Envelope* envelope = faults.Collect([&] { return extras.policy->Take(&arrived); });
  if (faults.any()) [[unlikely]] {
    EndQueueFaults(*this, faults);
  }
  if (arrived != kNever) NoteWait(turn, arrived);
  return envelope;
}

Envelope* MessageReceiver::TakeFromExtras(Turn& turn) {
  if (extras_used_ == kReentrancy) return nullptr;
  MailboxExtras& extras = *extras_now();
  Envelope* const envelope = TakeUnqueued(turn, extras);
  if ((extras_used_ & kGuarded) != 0 && !extras.guard->BeforeNext(*turn.worker, envelope)) {
    extras.guard.reset();
    extras_used_ &= static_cast<uint8_t>(~kGuarded);
  }
  return envelope;
}

void MessageReceiver::NoteWait(const Turn& turn, Time since) const {
  const Duration wait = std::max(environment().clock().Now() - since, Duration::zero());
  turn.worker->class_metrics()
      .EntryOf(ClassName())
      .wait_nanos.Record(static_cast<uint64_t>(wait.count()));
}

Envelope* MessageReceiver::Detach(Turn& turn, Envelope* envelope) {
  if ((envelope->flags & Envelope::kQueued) == 0) return envelope;
  // Producers write only to the last node. Once this one has a successor, it can be unlinked. If it
  // is the last node, a wake-up marker becomes the successor; the loop waits for a producer that
  // has exchanged the head but not linked its node yet.
  MailboxNode* next = envelope->next.load(std::memory_order_acquire);
  if (next == nullptr) {
    queue_.Push(NewWakeMarker());
    while ((next = envelope->next.load(std::memory_order_acquire)) == nullptr) {
    }
  }
  queue_.PutBack(std::exchange(turn.spent, nullptr), next);
  envelope->flags &= static_cast<uint8_t>(~Envelope::kQueued);
  return envelope;
}

Status MessageReceiver::Hopeless(const CallChain& askers) const {
  const uint64_t awaited = services().hook_waits().AwaitedBy(id());
  const Cell* asker = awaited == 0 ? nullptr : askers.FindWaiting(awaited, /*open_too=*/false);
  if (asker == nullptr) return absl::OkStatus();
  return HookCycle(*this, *asker);
}

void MessageReceiver::DrainClosed() {
  do {
    MailboxNode* spent = nullptr;
    while (MailboxNode* node = queue_.Pop(&spent)) {
      FreeSpent(spent);
      auto* envelope = static_cast<Envelope*>(node);
      if (!envelope->is_wake_marker()) RefuseStopped(*this, envelope);
    }
  } while (!queue_.TryIdle());
}

void MessageReceiver::Close(Turn& turn, const std::function<void(Envelope*)>& sink) {
  // An ask that was refused in the queue must not run on another node, which would not know that.
  const auto pass_on = [&sink](Envelope* envelope) {
    const bool was_refused =
        envelope->is_ask() &&
        (envelope->ask_state.load(std::memory_order_relaxed) & kAskFailed) != 0;
    was_refused ? void(DropEnvelope(envelope, absl::OkStatus())) : sink(envelope);
  };
  std::function<void(Envelope*)> heir;
  if (sink != nullptr) heir = pass_on;
  gate_.Close();
  // Pairs with SignalToCount(): a thread that sets the bit after this load finds the cell closed.
  if ((signals_.load(std::memory_order_seq_cst) & kCountSignal) != 0) {
    services().census().Report(id(), 0);
  }
  FreeSpent(turn);
  if (extras_used_ != 0) CloseExtras(heir);
  do {
    while (MailboxNode* node = queue_.Pop(&turn.spent)) {
      auto* envelope = static_cast<Envelope*>(node);
      if (!envelope->is_wake_marker() && heir != nullptr) {
        heir(Detach(turn, envelope));
        continue;
      }
      if (!envelope->is_wake_marker()) RefuseStopped(*this, envelope);
      FreeSpent(turn);
    }
  } while (!queue_.TryIdle());
}

void MessageReceiver::CloseExtras(const std::function<void(Envelope*)>& sink) {
  const auto end = [&](Envelope* envelope) {
    sink != nullptr ? sink(envelope) : RefuseStopped(*this, envelope);
  };
  MailboxExtras& extras = *extras_now();
  if (extras.reentrancy != nullptr) {
    for (Envelope* envelope : std::exchange(extras.reentrancy->aside(), {})) end(envelope);
  }
  extras.guard.reset();
  extras_used_ &= static_cast<uint8_t>(~kGuarded);
  extras.before_stash = nullptr;
  while (Envelope* envelope = extras.front.PopFront()) end(envelope);
  if (extras.policy == nullptr) return;
  QueueFaults faults;
  const std::vector<Envelope*> waiting =
      faults.Collect([&] { return extras.policy->Close(/*routed_again=*/sink != nullptr); });
  if (faults.any()) EndQueueFaults(*this, faults);
  for (Envelope* envelope : waiting) end(envelope);
}

std::optional<MailboxCounts> MailboxCountsOf(const Cell* cell) {
  const auto* receiver = dynamic_cast<const MessageReceiver*>(cell);
  const PolicyMailbox* mailbox = receiver == nullptr ? nullptr : receiver->policy_mailbox();
  if (mailbox == nullptr) return std::nullopt;
  return mailbox->counts();
}

}  // namespace quern::internal
