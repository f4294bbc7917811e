#include "local/send_queue.h"

#include <algorithm>
#include <vector>

namespace quern::channel {
namespace {

using Places = IntrusiveList<SendPlace>;

// Calls `visit` with each place that is in the list now. It may remove that place, and append others.
template <typename Visit>
void ForEach(const Places& places, Visit visit) {
  SendPlace* next = places.front();
  for (size_t left = places.size(); left > 0; --left) {
    visit(*std::exchange(next, Places::After(*next)));
  }
}

Parcel* AsParcel(SendPlace& place) {
  return place.handle == nullptr ? static_cast<Parcel*>(&place) : nullptr;
}

void WakeAll(IntrusiveList<Place>& places, Aftermath& after) {
  while (const Place* place = places.PopFront()) after.Retry(*place);
}

// Moves a value that a receiver has left unread (returned_values.h) to one that has room, if any.
bool PutAgain(const Roster& roster, Parcel& parcel, Aftermath& after) {
  SendEnd& end = *parcel.end;
  const ValueTag tag{{.sender = end.id, .sequence = parcel.sequence, .redelivered = true}};
  for (;;) {
    const size_t index = roster.Choose(end, parcel.key_hash);
    if (index == Roster::kNone) return false;
    end.cursor = index + 1;
    if (roster.receivers()[index]->inbox.Put(parcel.value, tag, after)) return true;
  }
}

// Lets the Send() of a parcel return.
void Unblock(Parcel& parcel, Aftermath& after) {
  if (!std::exchange(parcel.blocks, false)) return;
  std::erase(parcel.end->blocked, &parcel);
  WakeAll(parcel.watchers, after);
}

}  // namespace

bool SendQueue::HasRoomForParcel(const SendEnd& end) const {
  if (end.remote()) {
    return end.held < end.options.buffer + std::max<size_t>(end.window, end.full ? 0 : 1);
  }
  return end.held < end.options.buffer || (end.broadcasts() && roster_.AllHaveRoom());
}

bool SendQueue::SelectWaitsFor(const SendEnd& end) const {
  bool found = false;
  ForEach(selects_, [&](const SendPlace& place) { found = found || place.end == &end; });
  return found;
}

StatusOr<std::shared_ptr<Parcel>> SendQueue::Pack(const SendPlace& send, bool encode) const {
  auto parcel = std::make_shared<Parcel>(send.end->shared_from_this(), identity_.type);
  parcel->key_hash = send.key_hash;
  parcel->deadline = send.deadline;
  if (encode) {
    if (Status status = identity_.Encode(send.value, &parcel->bytes); !status.ok()) return status;
  } else {
    parcel->value = parcel->Allocate();
    identity_.type.move(parcel->value, send.value);
  }
  return parcel;
}

void SendQueue::Admit(const std::shared_ptr<Parcel>& parcel, bool waits, Aftermath& after) {
  SendEnd& end = *parcel->end;
  parcel->self = parcel;
  parcel->sequence = ++end.sequence;
  ++end.held;
  ++end.unsettled;
  next_expiry_ = std::min(next_expiry_, parcel->deadline);
  if (waits && end.held > end.options.buffer + end.window) {
    parcel->blocks = true;
    end.blocked.push_back(parcel.get());
  }
  if (end.remote()) return QueueForNetwork(*parcel, after);
  queue_.PushBack(*parcel);
  if (end.broadcasts()) Dispatch(*parcel, after);
}

void SendQueue::QueueForNetwork(Parcel& parcel, Aftermath& after) {
  SendEnd& end = *parcel.end;
  end.outgoing.PushBack(parcel);
  if (std::exchange(end.wakes, false)) after.Wake(end.wake);
}

void SendQueue::Enqueue(SendCallPlace& place) {
  (place.end->packs() ? selects_ : queue_).PushBack(place);
}

void SendQueue::Withdraw(SendCallPlace& place) {
  if (queue_.Has(place)) queue_.Remove(place);
  if (selects_.Has(place)) selects_.Remove(place);
}

bool SendQueue::Withdraw(Parcel& parcel, const Verdict& verdict, Aftermath& after) {
  if (parcel.copies_open > 0) {
    ForEach(queue_, [&](SendPlace& place) {
      Parcel* const copy = AsParcel(place);
      if (copy != nullptr && copy->original.get() == &parcel) End(*copy, verdict, after);
    });
  } else if (parcel.list != nullptr) {
    End(parcel, verdict, after);
  } else {
    parcel.withdrawn.store(true, std::memory_order_relaxed);
    if (!std::exchange(parcel.end->withdraws, true)) after.Wake(parcel.end->wake);
    return false;
  }
  WakeSelects(after);
  return true;
}

void SendQueue::LetGo(Parcel& parcel, Aftermath& after) { Unblock(parcel, after); }

void SendQueue::PumpWaiting(Aftermath& after) {
  for (SendPlace* next = queue_.front(); next != nullptr && roster_.AnyHasRoom();) {
    SendPlace& place = *std::exchange(next, Places::After(*next));
    if (Parcel* parcel = AsParcel(place); parcel != nullptr) {
      Dispatch(*parcel, after);
    } else {
      Dispatch(static_cast<SendCallPlace&>(place), after);
    }
  }
  if (!selects_.empty()) WakeSelects(after);
}

void SendQueue::Dispatch(SendCallPlace& call, Aftermath& after) {
  if (call.shared()) {
    const size_t index = roster_.Choose(*call.end, call.key_hash);
    if (index == Roster::kNone) return;
    queue_.Remove(call);
    // Two Selects cannot be claimed in one step, so the sender tries again and claims the receiver.
    if (!roster_.receivers()[index]->inbox.certain()) return after.Retry(call);
    if (!call.Claim()) return;
    TryDirect(*call.end, call.value, call.key_hash, after);
  } else {
    if (!TryDirect(*call.end, call.value, call.key_hash, after)) return;
    queue_.Remove(call);
    call.Claim();
  }
  call.result.emplace(Accepted());
  after.Wake(call);
}

void SendQueue::Dispatch(Parcel& parcel, Aftermath& after) {
  SendEnd& end = *parcel.end;
  const bool original = end.broadcasts() && parcel.copy_for == nullptr;
  if (original                     ? roster_.receivers().empty()
      : parcel.copy_for != nullptr ? parcel.copy_for->inbox.room() == 0
                                   : roster_.Choose(end, parcel.key_hash) == Roster::kNone) {
    return;
  }
  if (Overdue(parcel)) return End(parcel, identity_.Expired(/*has_receivers=*/true), after);
  if (parcel.value == nullptr) {  // it was meant for the network
    void* const slot = parcel.Allocate();
    if (Status status = identity_.Decode(parcel.bytes, identity_.type.sign, slot); !status.ok()) {
      return End(parcel, {.outcome = SendOutcome::kRejected, .status = std::move(status)}, after);
    }
    parcel.value = slot;
  }
  if (original) return Broadcast(parcel, after);
  const bool returned = end.core == nullptr;
  if (returned ? PutAgain(roster_, parcel, after)
      : parcel.copy_for != nullptr
          ? parcel.copy_for->inbox.Put(parcel.value, {{end.id, parcel.sequence}}, after)
          : Put(end, parcel.value, parcel.key_hash, parcel.sequence, after)) {
    End(parcel, {.node = node_}, after);
  }
}

// Gives each receiver a copy. A receiver that is full does not delay the others: its copy waits.
void SendQueue::Broadcast(Parcel& parcel, Aftermath& after) {
  const std::shared_ptr<Parcel> original = parcel.self;
  Unlink(parcel, after);
  parcel.copies_open = roster_.receivers().size();
  for (const auto& receiver : roster_.receivers()) {
    const auto copy = std::make_shared<Parcel>(parcel.sender, identity_.type);
    void* const slot = copy->Allocate();
    identity_.type.copy(slot, parcel.value);
    copy->value = slot;
    copy->deadline = parcel.deadline;
    copy->sequence = parcel.sequence;
    copy->original = original;
    copy->copy_for = receiver.get();
    copy->self = copy;
    ++receiver->copies_waiting;
    queue_.PushBack(*copy);
    if (receiver->inbox.room() > 0 &&
        receiver->inbox.Put(slot, {{parcel.end->id, parcel.sequence}}, after)) {
      End(*copy, {.node = node_}, after);
    }
  }
}

void SendQueue::Review(Aftermath& after) {
  // A parcel that ends may take its sender off the roster, so this loop has a list of its own.
  const std::vector<std::shared_ptr<SendEnd>> senders = roster_.senders();
  for (const auto& end : senders) {
    if (end->remote() && !roster_.shut()) continue;
    while (SendPlace* place = end->outgoing.PopFront()) queue_.PushBack(*place);
  }
  ForEach(queue_, [&](SendPlace& place) {
    if (Parcel* parcel = AsParcel(place); parcel != nullptr) {
      Review(*parcel, after);
    } else {
      Review(static_cast<SendCallPlace&>(place), after);
    }
  });
  while (const SendPlace* place = selects_.PopFront()) after.Retry(*place);
  Pump(after);
}

void SendQueue::Review(SendCallPlace& call, Aftermath& after) {
  const bool refused = call.handle->closed || roster_.Refusal(*call.end) != nullptr;
  if (!refused && !call.end->remote()) return;
  queue_.Remove(call);
  if (!refused && !call.shared()) {  // packed here, because that keeps the order of the calls
    if (StatusOr<std::shared_ptr<Parcel>> parcel = Pack(call, /*encode=*/true); parcel.ok()) {
      call.parcel = *std::move(parcel);
      Admit(call.parcel, /*waits=*/true, after);
    }
  }
  after.Retry(call);
}

void SendQueue::Review(Parcel& parcel, Aftermath& after) {
  SendEnd& end = *parcel.end;
  if (const CloseReason* reason = roster_.Refusal(end); reason != nullptr) {
    return End(parcel, identity_.Closed(*reason), after);
  }
  if (parcel.copy_for != nullptr) {
    if (parcel.copy_for->handles == 0) EndCopy(parcel, nullptr, after);
    return;
  }
  if (!end.remote()) {
    if (end.broadcasts()) Dispatch(parcel, after);
    return;
  }
  if (parcel.value != nullptr) {
    parcel.bytes.clear();
    if (Status status = identity_.Encode(parcel.value, &parcel.bytes); !status.ok()) {
      return End(parcel, {.outcome = SendOutcome::kRejected, .status = std::move(status)}, after);
    }
  }
  queue_.Remove(parcel);
  QueueForNetwork(parcel, after);
}

bool SendQueue::Overdue(const Parcel& parcel) const {
  return parcel.deadline != kNever && identity_.context.Now() >= parcel.deadline;
}

void SendQueue::Expire(Aftermath& after) {
  if (next_expiry_ == kNever) return;
  const Time now = identity_.context.Now();
  if (now < next_expiry_) return;
  next_expiry_ = kNever;
  const auto expire = [&](SendPlace& place) {
    Parcel* const parcel = AsParcel(place);
    if (parcel == nullptr) return;
    if (now < parcel->deadline) {
      next_expiry_ = std::min(next_expiry_, parcel->deadline);
      return;
    }
    End(*parcel, identity_.Expired(parcel->end->remote() || !roster_.receivers().empty()), after);
  };
  ForEach(queue_, expire);
  const std::vector<std::shared_ptr<SendEnd>> senders = roster_.senders();
  for (const auto& end : senders) ForEach(end->outgoing, expire);
  WakeSelects(after);
}

void SendQueue::Unlink(Parcel& parcel, Aftermath& after) {
  (queue_.Has(parcel) ? queue_ : parcel.end->outgoing).Remove(parcel);
  after.Keep(std::move(parcel.self));
}

// Ends a parcel that is in a queue.
void SendQueue::End(Parcel& parcel, const Verdict& verdict, Aftermath& after) {
  if (parcel.copy_for != nullptr) return EndCopy(parcel, &verdict, after);
  Unlink(parcel, after);
  Settle(parcel, verdict, after);
  Free(*parcel.end, 1, after);
}

// `verdict` is null if the receiver has gone, so that the broadcast owes it nothing.
void SendQueue::EndCopy(Parcel& copy, const Verdict* verdict, Aftermath& after) {
  Unlink(copy, after);
  --copy.copy_for->copies_waiting;
  Parcel& original = *copy.original;
  Verdict& sum = original.verdict;
  if (verdict != nullptr && verdict->outcome == SendOutcome::kAccepted) {
    ++sum.copies;
    sum.node = node_;
  } else if (verdict != nullptr && verdict->outcome > sum.outcome) {
    sum.outcome = verdict->outcome;
    sum.status = verdict->status;
  }
  if (--original.copies_open > 0) return;
  const bool unheard = sum.outcome == SendOutcome::kAccepted && sum.copies == 0;
  Settle(original, unheard ? identity_.Closed({CloseCause::kReceivers}) : Verdict(sum), after);
  Free(*original.end, 1, after);
}

void SendQueue::Settle(Parcel& parcel, const Verdict& verdict, Aftermath& after) {
  SendEnd& end = *parcel.end;
  ++counts_[static_cast<size_t>(verdict.outcome)];
  parcel.verdict = verdict;
  parcel.settled.store(true, std::memory_order_release);
  Unblock(parcel, after);
  WakeAll(parcel.watchers, after);
  if (--end.unsettled > 0) return;
  WakeAll(end.flushers, after);
  if (end.finished()) roster_.Remove(end, after);
}

void SendQueue::Free(SendEnd& end, size_t count, Aftermath& after) {
  end.held -= std::min(count, end.held);
  // The parcels of the later calls are not ahead of the oldest one, so they do not count for it.
  while (!end.blocked.empty() && end.held < end.options.buffer + end.window + end.blocked.size()) {
    Unblock(*end.blocked.front(), after);
  }
  if (end.remote()) WakeSelects(after);
}

void SendQueue::GiveBack(std::shared_ptr<Parcel> parcel, Aftermath& after) {
  Parcel& returned = *parcel;
  SendEnd& end = *returned.end;
  returned.self = std::move(parcel);
  (end.remote() ? end.outgoing : queue_).PushFront(returned);
  next_expiry_ = std::min(next_expiry_, returned.deadline);
  // These calls have relied on the network to end the parcel, and must now watch its deadline.
  WakeAll(returned.watchers, after);
  WakeAll(end.flushers, after);
}

void SendQueue::WakeSelects(Aftermath& after) {
  ForEach(selects_, [&](SendPlace& place) {
    const SendEnd& end = *place.end;
    const bool direct =
        !end.remote() && !end.broadcasts() && roster_.Choose(end, place.key_hash) != Roster::kNone;
    if (!direct && !HasRoomForParcel(end)) return;
    selects_.Remove(place);
    after.Retry(place);
  });
}

}  // namespace quern::channel
