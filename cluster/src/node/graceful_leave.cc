#include "node/graceful_leave.h"

#include <algorithm>

#include "coordination/node_locks.h"

namespace quern::cluster {
namespace {

constexpr Duration kDrainCheckEvery = std::chrono::milliseconds(10);
// A node that has left stays for late tells until none has arrived for kLinger, at most kLingerMax.
constexpr Duration kLinger = std::chrono::milliseconds(200);
constexpr Duration kLingerMax = std::chrono::milliseconds(800);

}  // namespace

bool GracefulLeave::IsOut() const {
  const bool removed =
      context_.view != nullptr && context_.view->Find(context_.process_id) == nullptr;
  return stopped_ || context_.fence.evicted() || removed;
}

void GracefulLeave::Leave(Done done) {
  if (IsOut()) return done(absl::OkStatus());
  if (closed_.has_value()) return done(*closed_);
  waiting_.push_back(std::move(done));
  if (waiting_.size() > 1) return;
  context_.fence.SetLeaving(true);
  parts_.membership.Leave([this](const Status& status) {
    if (!status.ok()) return End(status);
    since_ = context_.view->version;
    DeactivateAll(context_.port.Activations());
    CloseWhenDrained(TimeAfter(context_.options.clock->Now(), context_.options.lease.length));
  });
}

Status GracefulLeave::Explain(const Status& result) const {
  if (!absl::IsDeadlineExceeded(result) || since_ == 0) return result;
  std::vector<ActivationInfo> here = context_.port.Activations();
  // Later activations have not been asked to end yet.
  std::erase_if(here,
                [this](const ActivationInfo& grain) { return grain.epoch.view_version >= since_; });
  if (here.empty()) return result;
  return absl::DeadlineExceededError("node " + context_.options.node_id +
                                     " could not leave in time: " + std::to_string(here.size()) +
                                     " grains have not ended, such as " +
                                     here.front().id.ToString() + "; a handler may still run");
}

void GracefulLeave::DeactivateAll(const std::vector<ActivationInfo>& activations) {
  for (const ActivationInfo& activation : activations) {
    context_.port.Deactivate(
        activation.id, absl::UnavailableError("node " + context_.options.node_id + " leaves"));
  }
}

// Grains may still call others while they deactivate. If no other member is left, those are
// activated here, until all grains that were here at the start have ended. After that nothing new
// is activated, and the rest are deactivated as well.
bool GracefulLeave::HasDrained() {
  const std::vector<ActivationInfo> here = context_.port.Activations();
  const bool first_have_ended = std::ranges::none_of(
      here,
      [this](const ActivationInfo& activation) { return activation.epoch.view_version < since_; });
  if (first_have_ended && !std::exchange(retired_, true)) {
    parts_.directory.Retire();
    DeactivateAll(here);
  }
  return here.empty();
}

// Messages that waited for a grain of this node must be sent on first, which requires a membership.
void GracefulLeave::CloseWhenDrained(Time deadline) {
  if (!parts_.receiver.drained() && HasDrained()) {
    parts_.receiver.SetDrained();
    sent_on_ = parts_.caller.EarlierCallsHaveEnded();
  }
  const bool moved = parts_.receiver.drained() && sent_on_() &&
                     parts_.directory.stats().hosted == 0 && parts_.relocator.Settle();
  if ((moved || context_.options.clock->Now() >= deadline) && parts_.locks.GiveUp()) {
    parts_.gossip.Leave();
    return parts_.membership.Close([this](const Status& status) {
      closed_ = status;
      LingerUntilQuiet(TimeAfter(context_.options.clock->Now(), kLingerMax));
    });
  }
  context_.io->PostAfter(kDrainCheckEvery, [this, deadline] {
    if (!stopped_) CloseWhenDrained(deadline);
  });
}

// Other members send tells here until they see that this node has left. These tells are forwarded
// to the next activations of the grains, which may still have to be located.
void GracefulLeave::LingerUntilQuiet(Time deadline) {
  // Each of these functions knows only the calls that began after the one before was made.
  sent_on_ = [earlier = std::move(sent_on_), later = parts_.caller.EarlierCallsHaveEnded()] {
    return (!earlier || earlier()) && later();
  };
  context_.io->PostAfter(kLinger, [this, deadline, began = context_.options.clock->Now()] {
    const Time now = context_.options.clock->Now();
    const bool delivered = sent_on_() && parts_.gossip.stopped() &&
                           (stopped_ || !context_.network->HasUndeliveredMessages());
    const bool quiet = parts_.receiver.last_forwarded() <= began;
    if (!(quiet && delivered) && now < deadline) return LingerUntilQuiet(deadline);
    if (!stopped_ && context_.network->HasUndeliveredMessages()) {
      context_.options.logger->Log(
          LogLevel::kWarn,
          "the last messages may not arrive: a peer has not confirmed them within 0.8 s");
    }
    End(*closed_);
  });
}

// Posted, because this node learns of its eviction only after its change of the view has failed.
void GracefulLeave::End(const Status& status) {
  context_.io->Post([this, status] {
    const Status outcome = IsOut() ? absl::OkStatus() : status;
    if (outcome.ok()) parts_.seat.Offer();
    context_.fence.SetLeaving(outcome.ok());
    for (const Done& done : std::exchange(waiting_, {})) done(outcome);
  });
}

}  // namespace quern::cluster
