#include <algorithm>
#include <utility>

#include "local/channel_core.h"
#include "quern/channel/internal/handles.h"

namespace quern::channel {
namespace {

Receipt WithoutRoom(ChannelCore& core, const SendEnd& end) {
  const bool heard = end.remote() || !core.roster().receivers().empty();
  return core.queue().Conclude(
      {.outcome = SendOutcome::kRejected,
       .status = core.identity().Error(absl::StatusCode::kResourceExhausted,
                                       heard ? "the receivers are full" : "there is no receiver")});
}

[[gnu::cold]] Receipt TooLate(ChannelCore& core) {
  const Locked locked(core);
  return core.queue().Conclude(
      {.outcome = SendOutcome::kExpired,
       .status = core.identity().Error(absl::StatusCode::kUnavailable,
                                       "the value was not sent: its deadline has passed")});
}

[[gnu::cold]] Receipt NotSaved(ChannelCore& core, Status why) {
  const Locked locked(core);
  return core.queue().Conclude({.outcome = SendOutcome::kRejected, .status = std::move(why)});
}

Verdict Cancelled() { return {.outcome = SendOutcome::kExpired, .status = CancelledWait()}; }

// Returns false if the Send() of the parcel still has to wait.
bool AwaitUnblocked(ChannelCore& core, Parcel& parcel, Time deadline, bool cancellable) {
  return core.Await(
             parcel.watchers, deadline, [&] { return !parcel.blocks; }, cancellable) ==
         WaitEnd::kWoken;
}

// Returns until when a cancelled send waits on. The sends of one end share that time, and a period
// without grace follows it, so that a loop of sends sees its cancellation.
Time GraceEnd(ChannelCore& core, SendEnd& end) {
  const Time now = core.identity().context.Now();
  const Locked locked(core);
  if (!end.remote()) return now;
  if (now - kChannelSendGrace >= end.grace_ends) end.grace_ends = now + kChannelSendGrace;
  return end.grace_ends;
}

// A stop does not cancel a send to a receiver of this process that has room. Another process needs a
// round trip to show its room, so the send waits that long before it is withdrawn.
[[gnu::cold]] void EndCancelledSend(ChannelCore& core, Parcel& parcel) {
  if (AwaitUnblocked(core, parcel, GraceEnd(core, *parcel.end), /*cancellable=*/false)) return;
  {
    Locked locked(core);
    if (!parcel.blocks || core.queue().Withdraw(parcel, Cancelled(), locked)) return;
  }
  const Time deadline = core.identity().context.DeadlineAfter(kChannelWithdrawalTimeout);
  if (AwaitUnblocked(core, parcel, deadline, /*cancellable=*/false)) return;
  Locked locked(core);
  SendQueue::LetGo(parcel, locked);  // a durable store is writing it
}

// Waits until a parcel has left, has ended or fits into the buffer of its sender.
Receipt AwaitParcel(ChannelCore& core, std::shared_ptr<Parcel> parcel) {
  if (!AwaitUnblocked(core, *parcel, kNever, /*cancellable=*/true)) EndCancelledSend(core, *parcel);
  return ChannelCore::ReceiptOf(std::move(parcel));
}

// Sends the value of an end that packs. Returns nothing if the end has changed its route meanwhile.
std::optional<Receipt> SendPacked(ChannelCore& core, const SendPlace& send) {
  SendEnd& end = *send.end;
  const bool remote = end.remote();
  // The value is encoded here, on the thread of the sender and without the lock.
  StatusOr<std::shared_ptr<Parcel>> parcel = nullptr;
  if (remote) parcel = core.queue().Pack(send, /*encode=*/true);
  {
    Locked locked(core);
    if (const std::optional<CloseReason> reason = core.Refusal(end, *send.handle)) {
      return core.queue().Conclude(core.identity().Closed(*reason));
    }
    if (end.remote() != remote) return std::nullopt;
    if (!parcel.ok()) {
      return core.queue().Conclude({.outcome = SendOutcome::kRejected, .status = parcel.status()});
    }
    if (core.queue().TryDirect(end, send.value, send.key_hash, locked)) {
      return core.queue().Accepted();
    }
    if (!remote) {
      if (!end.packs()) return std::nullopt;
      parcel = core.queue().Pack(send, /*encode=*/false);
    }
    core.queue().Admit(*parcel, /*waits=*/true, locked);
    if (!(*parcel)->blocks) return ChannelCore::ReceiptOf(*std::move(parcel));
  }
  return AwaitParcel(core, *std::move(parcel));
}

// Queues a send that has found no room under `locked`, and waits with the value on the stack. Leaves
// `place.result` empty if the call must begin again.
void AwaitRoom(ChannelCore& core, SendCallPlace& place, Locked& locked) {
  Waiting waiting(core.identity().context, /*shared=*/false);
  place.waiting = &waiting;
  core.queue().Enqueue(place);
  // A sender that came back for each free place would make its receiver wake it for each value.
  const auto& receivers = core.roster().receivers();
  const size_t slack = receivers.empty() ? 0 : receivers.front()->inbox.size();
  locked.Release();
  bool heard = false;
  const auto withdraw = [&] {
    core.queue().Withdraw(place);
    heard = !receivers.empty();
  };
  const WaitEnd ended =
      ParkOrWithdraw(core, waiting, place.deadline, withdraw, /*cancellable=*/true, slack);
  place.waiting = nullptr;
  if (ended == WaitEnd::kWoken) [[likely]] {
    if (place.parcel != nullptr) place.result = AwaitParcel(core, std::move(place.parcel));
    return;
  }
  Verdict verdict = ended == WaitEnd::kTimedOut ? core.identity().Expired(heard) : Cancelled();
  const Locked again(core);
  place.result = core.queue().Conclude(std::move(verdict));
}

// Sends the value of an end that does not pack. Returns nothing if the call must begin again.
std::optional<Receipt> SendWaiting(ChannelCore& core, const SendPlace& send) {
  SendCallPlace place{send};
  Locked locked(core);
  if (send.end->packs()) return std::nullopt;
  if (std::optional<Receipt> receipt = core.TrySend(place, Duration::max(), locked)) return receipt;
  AwaitRoom(core, place, locked);
  return std::move(place.result);
}

[[gnu::noinline]] Receipt SendSlowly(SendPlace send, Duration timeout, bool waits) {
  ChannelCore& core = *send.end->core;
  if (!waits) {
    Locked locked(core);
    std::optional<Receipt> receipt = core.TrySend(send, timeout, locked);
    return receipt.has_value() ? *std::move(receipt) : WithoutRoom(core, *send.end);
  }
  send.deadline = std::min(send.deadline, core.identity().context.DeadlineAfter(timeout));
  for (;;) {
    std::optional<Receipt> receipt =
        send.end->packs() ? SendPacked(core, send) : SendWaiting(core, send);
    if (receipt.has_value()) return *std::move(receipt);
  }
}

// Continues a send of an open end that does not pack, and has found no room under `locked`.
[[gnu::noinline]] Receipt SendQueued(const SendPlace& send, Duration timeout, Locked& locked) {
  ChannelCore& core = *send.end->core;
  SendCallPlace place{send};
  place.deadline = std::min(send.deadline, core.identity().context.DeadlineAfter(timeout));
  AwaitRoom(core, place, locked);
  if (place.result.has_value()) return *std::move(place.result);
  return SendSlowly({{}, send.end, send.handle, send.value, send.key_hash, place.deadline},
                    Duration::max(), /*waits=*/true);
}

[[gnu::cold]] Receipt EmptyHandle() {
  return Receipt(Verdict{.outcome = SendOutcome::kRejected,
                         .status = absl::FailedPreconditionError("send: the Sender is empty")});
}

}  // namespace

SendHandle::SendHandle(const SendHandle& other) : end_(other.end_) {
  if (end_ == nullptr) return;
  const Locked locked(*end_->core);
  state_.closed = other.state_.closed;
  if (!state_.closed) ++end_->handles;
}

Receipt SendHandle::Send(void* value, const SendCall& call, bool waits) const {
  if (end_ == nullptr) return EmptyHandle();
  SendEnd& end = *end_;
  ChannelCore& core = *end.core;
  const Duration timeout =
      call.timeout.value_or(call.deadline.has_value() ? Duration::max() : end.options.timeout);
  const Time deadline = call.deadline.value_or(kNever);
  if (timeout <= Duration::zero() ||
      (deadline != kNever && deadline <= core.identity().context.Now())) {
    return TooLate(core);
  }
  if (Status saved = BeginSend(); !saved.ok()) return NotSaved(core, std::move(saved));
  const uint64_t key_hash = end.options.choice == ReceiverChoice::kByKey ? HashOfKey(call.key) : 0;
  if (!end.remote()) {
    Locked locked(core);
    if (!state_.closed && !core.roster().shut()) [[likely]] {
      if (core.queue().TryDirect(end, value, key_hash, locked)) [[likely]]
        return core.queue().Accepted();
      if (waits && !end.packs() && core.roster().Refusal(end) == nullptr) {
        return SendQueued({{}, &end, &state_, value, key_hash, deadline}, timeout, locked);
      }
    }
  }
  return SendSlowly({{}, &end, &state_, value, key_hash, deadline}, timeout, waits);
}

Status SendHandle::Flush(Duration timeout) const {
  if (end_ == nullptr) return absl::OkStatus();
  ChannelCore& core = *end_->core;
  const WaitEnd ended = core.Await(end_->flushers, core.identity().context.DeadlineAfter(timeout),
                                   [this] { return end_->unsettled == 0; });
  if (ended == WaitEnd::kWoken) return absl::OkStatus();
  if (ended == WaitEnd::kCancelled) return CancelledWait();
  return core.identity().Error(absl::StatusCode::kDeadlineExceeded, "values are still pending");
}

void SendHandle::Release(const Status* reason) const {
  SendEnd& end = *end_;
  ChannelCore& core = *end.core;
  Locked locked(core);
  if (std::exchange(state_.closed, true)) return;
  if (reason != nullptr || end.id == 0) {
    KeepReason(end.reason, {CloseCause::kSenders, reason ? *reason : Status()});
  }
  --end.handles;
  if (end.finished()) core.roster().Remove(end, locked);
  if (reason != nullptr) core.queue().Review(locked);  // other threads may wait on this handle
}

Status SendHandle::Close(const Status& reason) const {
  if (end_ == nullptr) return absl::OkStatus();
  const Status bounded = BoundedReason(AfterSaves(reason));
  Release(&bounded);
  // Open copies may keep sending, and a wait for their values might never end.
  if (const Locked locked(*end_->core); end_->handles > 0) return absl::OkStatus();
  return Flush(Duration::max());
}

void SendHandle::CloseChannel(const Status& reason) const {
  if (end_ != nullptr) end_->core->Shut({CloseCause::kSenders, BoundedReason(AfterSaves(reason))});
}

std::optional<CloseReason> SendHandle::close_reason() const {
  if (end_ == nullptr) return CloseReason{};
  const Locked locked(*end_->core);
  return end_->core->Refusal(*end_, state_);
}

size_t SendHandle::size() const {
  if (end_ == nullptr) return 0;
  ChannelCore& core = *end_->core;
  Locked locked(core);
  core.queue().Expire(locked);
  if (end_->id != 0) return std::min(end_->held, end_->options.buffer);
  const auto& receivers = core.roster().receivers();
  return receivers.empty() ? 0 : receivers.front()->inbox.size();
}

size_t SendHandle::capacity() const {
  if (end_ == nullptr) return 0;
  if (end_->id != 0) return end_->options.buffer;
  const Locked locked(*end_->core);
  const auto& receivers = end_->core->roster().receivers();
  return receivers.empty() ? 0 : receivers.front()->inbox.capacity();
}

std::string_view SendHandle::name() const {
  return end_ == nullptr ? std::string_view() : end_->core->identity().name;
}

std::pair<SendHandle, ReceiveHandle> MakeUnnamed(const ValueType& type, size_t buffer) {
  // The seed only shuffles the cases of a Select. A fixed one keeps simulations repeatable.
  const auto core = std::make_shared<ChannelCore>(Identity{type}, /*seed=*/0);
  ReceiveHandle receiver(*core->OpenReceiver({.buffer = std::min(buffer, kChannelBufferMax)}, 0));
  return {SendHandle(*core->OpenSender({.timeout = Duration::max()}, 0)), std::move(receiver)};
}

}  // namespace quern::channel
