#include "local/channel_core.h"

#include <algorithm>

#include <absl/strings/str_cat.h>

#include "local/seam.h"

namespace quern::channel {
namespace {

Status TooMany(const Identity& identity, const char* ends) {
  return identity.Error(absl::StatusCode::kResourceExhausted,
                        absl::StrCat("it has ", kChannelEndsMax, " ", ends,
                                     " in this process, the maximum; copy a handle instead"));
}

// The buffer of a closed receiver can be read for as long as a handle refers to it.
void DeleteAfterReclaim(ReceiveEnd* end) {
  const std::unique_ptr<ReceiveEnd> owned(end);
  if (end->id != 0 && end->inbox.size() > 0) end->core->Reclaim(*end);
}

}  // namespace

StatusOr<std::shared_ptr<SendEnd>> ChannelCore::OpenSender(const SendOptions& options,
                                                           uint64_t id) {
  auto end = std::make_shared<SendEnd>(shared_from_this(), options, id);
  Locked locked(*this);
  queue_.Expire(locked);
  if (roster_.senders().size() >= kChannelEndsMax) return TooMany(identity_, "senders");
  returned_.NoteSender(*end);
  if (options.delivery != DeliveryMode::kAtMostOnce)
    repeats_.store(true, std::memory_order_relaxed);
  roster_.Add(end);
  return end;
}

StatusOr<std::shared_ptr<ReceiveEnd>> ChannelCore::OpenReceiver(const ReceiveOptions& options,
                                                                uint64_t id) {
  std::shared_ptr<ReceiveEnd> end(new ReceiveEnd(shared_from_this(), identity_.type, options, id),
                                  &DeleteAfterReclaim);
  Locked locked(*this);
  if (roster_.receivers().size() >= kChannelEndsMax) return TooMany(identity_, "receivers");
  queue_.Expire(locked);
  roster_.Add(end);
  if (!roster_.senders().empty() || !queue_.empty()) queue_.Review(locked);
  return end;
}

void ChannelCore::Shut(const CloseReason& reason) {
  size_t lost = 0;
  {
    Locked locked(*this);
    lost = returned_.waiting();
    returned_in_vain_ += lost;
    roster_.Shut(reason, locked);
    queue_.Review(locked);
  }
  CountLost(lost);
  loss_log_.Add(lost, "their receiver has ended, and no other one in this process has taken them");
}

size_t ChannelCore::DropReference(ReceiveEnd& end, Aftermath& after) {
  if (--end.handles > 0) return 0;
  roster_.Remove(end, after);
  // After a Close(), that handle may still read the buffer.
  const size_t lost = end.reason.has_value() ? 0 : Reclaim(end, after);
  queue_.Review(after);
  return lost;
}

void ChannelCore::Reclaim(ReceiveEnd& end) {
  size_t lost = 0;
  {
    Locked locked(*this);
    lost = Reclaim(end, locked);
    queue_.Review(locked);
  }
  LogUnread(lost);
}

size_t ChannelCore::Reclaim(ReceiveEnd& end, Aftermath& after) {
  return returned_.TakeFrom(end.inbox, after);
}

void ChannelCore::LogUnread(size_t lost) {
  CountLost(lost);
  loss_log_.Add(lost,
                "their receiver has ended before it read them, and they were broadcast or sent at "
                "most once from another process");
}

void ChannelCore::SetNode(NodeName node) {
  const Locked locked(*this);
  queue_.SetNode(std::move(node));
}

bool ChannelCore::Unused() {
  Locked locked(*this);
  queue_.Expire(locked);
  const bool owes_values = repeats() && returned_.waiting() != 0;
  return roster_.senders().empty() && roster_.receivers().empty() && !owes_values;
}

ChannelStats ChannelCore::Stats() {
  const ValueType& type = identity_.type;
  ChannelStats stats{.name = identity_.name,
                     .type = type.wire_name != nullptr ? type.wire_name() : CppName(type),
                     .travels = type.wire_name != nullptr};
  Locked locked(*this);
  queue_.Expire(locked);
  stats.waiting_sends = queue_.size();
  for (const auto& end : roster_.senders()) {
    stats.senders += end->handles;
    if (end->remote()) stats.waiting_sends += end->held;
    if (end->options.delivery != DeliveryMode::kAtMostOnce) stats.unsettled += end->unsettled;
  }
  for (const auto& end : roster_.receivers()) {
    Inbox& inbox = end->inbox;
    stats.receivers.push_back(
        {end->handles, inbox.size(), inbox.capacity(), inbox.waiting_receives()});
    if (repeats()) stats.unread += inbox.CountUnticketed();
  }
  if (repeats()) stats.unread += returned_.waiting();
  // The queue gives a returned value a second outcome, which is not that of a send.
  const uint64_t passed_on = returned_.total() - returned_.waiting() - returned_in_vain_;
  stats.accepted = queue_.count(SendOutcome::kAccepted) - passed_on;
  stats.rejected = queue_.count(SendOutcome::kRejected) - returned_in_vain_;
  stats.expired = queue_.count(SendOutcome::kExpired);
  stats.unknown = queue_.count(SendOutcome::kUnknown);
  stats.received = roster_.received();
  stats.lost = lost_.load(std::memory_order_relaxed);
  return stats;
}

// Offers an empty inbox to the sends that wait. Only a rendezvous can have any that fit.
bool ChannelCore::TryMeet(ReceiveEnd& end, ReceivePlace& place, Aftermath& after) {
  Inbox& inbox = end.inbox;
  if (inbox.capacity() == 0 && end.handles > 0) {
    inbox.NoteRoom(!roster_.senders().empty(), after);
    if (queue_.size() > 0) {
      inbox.waiting().PushFront(place);
      queue_.Pump(after);
      if (place.filled) return true;
      if (inbox.waiting().Has(place)) inbox.waiting().Remove(place);  // else the channel has ended
    }
  }
  NoteEmpty(inbox, after);
  return false;
}

void ChannelCore::NoteEmpty(Inbox& inbox, Aftermath& after) {
  inbox.NoteEmpty(after);
  if (queue_.next_expiry() != kNever) queue_.Expire(after);  // a closed sender may wait for that
}

void ChannelCore::Enqueue(ReceiveEnd& end, ReceivePlace& place, Aftermath& after) {
  end.inbox.waiting().PushBack(place);
  end.inbox.WakeWatcher(after);
  if (end.inbox.capacity() == 0) queue_.NoteWaitingReceive(after);
}

bool ChannelCore::WakeOnChange(const ReceiveHandle& handle, const NetworkWake& wake) {
  ReceiveEnd& end = *handle.end();
  Inbox& inbox = end.inbox;
  Locked locked(*this);
  if (inbox.capacity() == 0 || inbox.size() > 0 || inbox.waiting_receives() > 0) return false;
  if (Ending(end, handle.state()).has_value()) return false;
  inbox.SetWatcher(wake);
  NoteEmpty(inbox, locked);
  return true;
}

void ChannelCore::ForgetWake(const ReceiveHandle& handle, const NetworkWake& wake) {
  const Locked locked(*this);
  if (Inbox& inbox = handle.end()->inbox; inbox.watcher() == wake) inbox.SetWatcher(nullptr);
}

void ChannelCore::PutBack(const ReceiveHandle& handle, void* value, const Origin& origin) {
  ReceiveEnd& end = *handle.end();
  Locked locked(*this);
  const uint64_t ticket = ForgetUnsettled(end, handle.state());
  // The close of a buffer has made the network deliver such a value again.
  if (ticket != 0 && (end.handles == 0 || roster_.shut())) return;
  end.inbox.PutBack(value, {.origin = origin, .ticket = ticket}, locked);
}

void ChannelCore::NoteTries(const Origin& value, int64_t tries) {
  const Locked locked(*this);
  if (tries_.size() >= kChannelEndsMax) tries_.erase(tries_.begin());
  tries_.emplace_back(value, tries);
}

int64_t ChannelCore::TriesOf(const Origin& value) {
  const Locked locked(*this);
  const auto found = std::find_if(tries_.rbegin(), tries_.rend(), [&](const auto& entry) {
    return entry.first.sender == value.sender && entry.first.sequence == value.sequence;
  });
  return found == tries_.rend() ? 0 : found->second;
}

std::optional<CloseReason> ChannelCore::Ending(const ReceiveEnd& end,
                                               const HandleState& handle) const {
  if (handle.closed) return CloseReason{};
  const CloseReason* reason = roster_.Ending(end);
  return reason == nullptr ? std::nullopt : std::optional(*reason);
}

Status ChannelCore::EndError(const CloseReason& reason) const {
  return identity_.Error(absl::StatusCode::kOutOfRange, reason.ToString());
}

std::optional<CloseReason> ChannelCore::Refusal(const SendEnd& end,
                                                const HandleState& handle) const {
  if (handle.closed) return CloseReason{};
  const CloseReason* reason = roster_.Refusal(end);
  return reason == nullptr ? std::nullopt : std::optional(*reason);
}

std::optional<Receipt> ChannelCore::TrySend(SendPlace& send, Duration timeout, Aftermath& after) {
  SendEnd& end = *send.end;
  if (const std::optional<CloseReason> reason = Refusal(end, *send.handle)) {
    return queue_.Conclude(identity_.Closed(*reason));
  }
  if (queue_.TryDirect(end, send.value, send.key_hash, after)) return queue_.Accepted();
  if (!end.packs()) return std::nullopt;
  if (!queue_.HasRoomForParcel(end)) queue_.Expire(after);
  if (!queue_.HasRoomForParcel(end)) {
    if (end.remote() && !std::exchange(end.asks_room, true)) after.Wake(end.wake);
    return std::nullopt;
  }
  send.deadline = std::min(send.deadline, identity_.context.DeadlineAfter(timeout));
  StatusOr<std::shared_ptr<Parcel>> parcel = queue_.Pack(send, end.remote());
  if (!parcel.ok()) {
    return queue_.Conclude({.outcome = SendOutcome::kRejected, .status = parcel.status()});
  }
  queue_.Admit(*parcel, /*waits=*/false, after);
  return ReceiptOf(*std::move(parcel));
}

Receipt ChannelCore::ReceiptOf(std::shared_ptr<Parcel> parcel) {
  const bool settled = parcel->settled.load(std::memory_order_acquire);
  return settled ? Receipt(parcel->verdict) : Receipt(std::move(parcel));
}

WaitEnd ChannelCore::Await(IntrusiveList<Place>& places, Time deadline,
                           absl::FunctionRef<bool()> done, bool cancellable) {
  for (WaitEnd end = WaitEnd::kWoken;;) {
    Waiting waiting(identity_.context, /*shared=*/false);
    Place place{{}, &waiting};
    Time until = deadline;
    {
      Locked locked(*this);
      if (!done()) queue_.Expire(locked);
      if (done()) return WaitEnd::kWoken;
      if (end != WaitEnd::kWoken) return end;
      places.PushBack(place);
      until = std::min(until, queue_.next_expiry());
    }
    end = ParkOrWithdraw(*this, waiting, until, [&] { places.Remove(place); }, cancellable);
    if (end == WaitEnd::kTimedOut && until != deadline) end = WaitEnd::kWoken;
  }
}

WaitEnd ChannelCore::GiveUp(Waiting& waiting, WaitEnd end, absl::FunctionRef<void()> withdraw) {
  if (const Locked locked(*this); waiting.winner() == Waiting::kOpen) {
    withdraw();
    return end;
  }
  waiting.parker().AwaitUnpark();
  return WaitEnd::kWoken;
}

}  // namespace quern::channel
