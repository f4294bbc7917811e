#include <algorithm>
#include <utility>

#include "local/channel_core.h"
#include "quern/channel/internal/handles.h"

namespace quern::channel {
namespace {

// Waits for a value after TryTake() has failed under `locked`. Returns OK without one if the call must
// try again; `deadline` then includes the timeout.
[[gnu::noinline]] Status ReceiveQueued(ReceiveEnd& end, ReceivePlace& place, Duration timeout,
                                       Time& deadline, Locked& locked) {
  ChannelCore& core = *end.core;
  const Identity& identity = core.identity();
  if (const auto reason = core.Ending(end, *place.handle)) return core.EndError(*reason);
  deadline = std::min(deadline, identity.context.DeadlineAfter(timeout));
  Waiting waiting(identity.context, /*shared=*/false);
  place.waiting = &waiting;
  core.Enqueue(end, place, locked);
  const size_t slack = end.inbox.TakeSlack();
  locked.Release();
  const auto withdraw = [&] { end.inbox.waiting().Remove(place); };
  const WaitEnd ended =
      ParkOrWithdraw(core, waiting, deadline, withdraw, /*cancellable=*/true, slack);
  place.waiting = nullptr;
  if (ended == WaitEnd::kWoken) return absl::OkStatus();
  if (ended == WaitEnd::kCancelled) return CancelledWait();
  return identity.Error(absl::StatusCode::kDeadlineExceeded, "no value has come in time");
}

// Returns a failure for which the program has given no error. It must count as a try of a durable
// job, which ABORTED does not.
Status UnexplainedFailure(const ReceiveEnd& end, const char* text) {
  return end.options.delivery == DeliveryMode::kDurable ? absl::UnknownError(text)
                                                        : absl::AbortedError(text);
}

// Closes a handle. `reason` is null for its destructor. Returns how many unread values are lost.
size_t GiveUpReference(ReceiveEnd& end, HandleState& handle, const Status* reason) {
  ChannelCore& core = *end.core;
  Locked locked(core);
  if (reason == nullptr && HasUnsettled(end, handle)) {
    // With the last handle, the network sends the value elsewhere. Here it would never learn of it.
    const bool reports = end.handles > 1 || end.options.delivery == DeliveryMode::kDurable;
    const Status why = UnexplainedFailure(end, "the receiver was destroyed before Ack()");
    Abandon(end, handle, reports ? &why : nullptr, locked);
  }
  if (std::exchange(handle.closed, true)) return 0;
  if (reason != nullptr || end.id == 0) {
    KeepReason(end.reason, {CloseCause::kReceivers, reason ? *reason : Status()});
  }
  if (reason != nullptr) {
    SettleAtClose(end, handle, *reason, locked);
    end.inbox.Dismiss(&handle, locked);
  }
  return core.DropReference(end, locked);
}

}  // namespace

ReceiveHandle::ReceiveHandle(const ReceiveHandle& other) : end_(other.end_) {
  if (end_ == nullptr) return;
  const Locked locked(*end_->core);
  state_.closed = other.state_.closed;
  if (!state_.closed) ++end_->handles;
}

Status ReceiveHandle::Receive(void* slot, Origin* origin, Duration timeout, Time deadline) const {
  if (end_ == nullptr) return absl::OutOfRangeError("receive: the Receiver is empty");
  if (Status saved = AwaitSaves(); !saved.ok()) return saved;  // this acknowledges the last value
  ReceiveEnd& end = *end_;
  ChannelCore& core = *end.core;
  ReceivePlace place(&state_, slot);
  do {
    Locked locked(core);
    if (core.TryTake(end, place, locked)) [[likely]]
      break;
    Status status = ReceiveQueued(end, place, timeout, deadline, locked);
    if (!status.ok()) return status;
  } while (!place.filled);
  if (place.ticket != 0) NoteTaken(end, state_, place.ticket);
  if (origin != nullptr) *origin = place.origin;
  return absl::OkStatus();
}

bool ReceiveHandle::TryReceive(void* slot) const {
  if (end_ == nullptr || !AwaitSaves().ok()) return false;
  ReceivePlace place(&state_, slot);
  {
    Locked locked(*end_->core);
    if (!end_->core->TryTake(*end_, place, locked)) return false;
  }
  if (place.ticket != 0) NoteTaken(*end_, state_, place.ticket);
  return true;
}

void ReceiveHandle::Confirm(const Status& status) const {
  if (end_ == nullptr) return;
  const Status verdict = AfterSaves(status);
  Locked locked(*end_->core);
  Settle(*end_, state_, verdict, locked);
}

void ReceiveHandle::Refuse(const Status& why) const {
  if (end_ == nullptr) return;
  Confirm(why.ok() ? UnexplainedFailure(*end_, "the receiver has refused the value") : why);
}

bool ReceiveHandle::owes_confirmation() const {
  if (end_ == nullptr) return false;
  const Locked locked(*end_->core);
  return HasUnsettled(*end_, state_);
}

void ReceiveHandle::Disown() const {
  if (end_ == nullptr) return;
  const Locked locked(*end_->core);
  ForgetUnsettled(*end_, state_);
}

void ReceiveHandle::Release(const Status* reason) const {
  end_->core->LogUnread(GiveUpReference(*end_, state_, reason));
}

void ReceiveHandle::Close(const Status& reason) const {
  if (end_ == nullptr) return;
  const Status bounded = BoundedReason(AfterSaves(reason));
  Release(&bounded);
}

std::optional<CloseReason> ReceiveHandle::close_reason() const {
  if (end_ == nullptr) return CloseReason{};
  const Locked locked(*end_->core);
  const bool reads = !state_.closed || end_->handles == 0;
  if (reads && end_->inbox.size() > 0) return std::nullopt;
  return end_->core->Ending(*end_, state_);
}

size_t ReceiveHandle::size() const {
  if (end_ == nullptr) return 0;
  const Locked locked(*end_->core);
  return end_->inbox.size();
}

size_t ReceiveHandle::capacity() const { return end_ == nullptr ? 0 : end_->inbox.capacity(); }

std::string_view ReceiveHandle::name() const {
  return end_ == nullptr ? std::string_view() : end_->core->identity().name;
}

}  // namespace quern::channel
