#include "leave/graceful_leave.h"

#include <algorithm>
#include <string>

#include "actors/remote_actors.h"
#include "coordination/node_locks.h"
#include "quern/cluster/protocol_message.h"
#include "quern/cluster/v1/cluster.pb.h"
#include "quern/remoting/internal/end_requests.h"
#include "quern/runtime/check.h"
#include "quern/runtime/internal/system_access.h"
#include "quern/runtime/system.h"

namespace quern::cluster {
namespace {

constexpr Duration kDrainCheckEvery = std::chrono::milliseconds(10);
constexpr Duration kRetryPause = std::chrono::seconds(1);
// A node that has left stays for late tells until none has arrived for kLinger, at most kLingerMax.
constexpr Duration kLinger = std::chrono::milliseconds(200);
constexpr Duration kLingerMax = std::chrono::milliseconds(800);
// The time that is kept for the last change of the view and for lingering; at most half of the timeout.
constexpr Duration kCloseReserveMax = kLingerMax + std::chrono::seconds(1);
// Grains that call each other in OnDeactivate get this many further rounds, within this time.
constexpr int kLateRoundsMax = 3;
constexpr Duration kLateRoundsWithin = std::chrono::seconds(1);

}  // namespace

GracefulLeave::GracefulLeave(NodeContext& context, Parts parts)
    : context_(context), parts_(parts), departure_(parts.system.Service<internal::Departure>()) {
  departure_.Attach(context_, parts_.caller);
}

bool GracefulLeave::IsOut() const {
  const bool removed =
      context_.view != nullptr && context_.view->Find(context_.process_id) == nullptr;
  return stopped_ || context_.fence.evicted() || removed;
}

void GracefulLeave::Leave(Duration timeout, Done done) {
  QUERN_DCHECK(context_.io->IsCallerSerialized());
  if (IsOut()) return done(absl::OkStatus());
  if (closed_.has_value()) return done(*closed_);
  waiting_.push_back(std::move(done));
  peers_until_ =
      TimeAfter(context_.options.clock->Now(), timeout - std::min(timeout / 2, kCloseReserveMax));
  if (waiting_.size() > 1) return;
  context_.fence.SetLeaving(true);
  parts_.membership.Leave([this](const Status& status) {
    if (!status.ok()) return End(status);
    since_ = context_.view->version;
    workers_ended_ = quern::internal::MoveStatelessWorkers(parts_.system);
    close_by_ = TimeAfter(context_.options.clock->Now(), context_.options.lease.length);
    // A stop may give its handlers more than a lease, and cancels them itself.
    if (departure_.holds()) close_by_ = std::max(close_by_, *peers_until_);
    DeactivateAll();
    CloseWhenDrained();
  });
}

Status GracefulLeave::Explain(const Status& result) const {
  if (!absl::IsDeadlineExceeded(result)) return result;
  const auto late = [this](const std::string& why) {
    return absl::DeadlineExceededError("node " + context_.options.node_id +
                                       " could not leave in time: " + why);
  };
  switch (awaits_.load()) {
    case Awaits::kGrains: {
      const std::vector<ActivationInfo> here = context_.port.Activations();
      if (here.empty()) return late("its grains have ended too late");
      // The oldest ones were asked to end first.
      const auto oldest = std::ranges::min_element(
          here, {}, [](const ActivationInfo& grain) { return grain.epoch.view_version; });
      return late(std::to_string(here.size()) + " grains have not ended, such as " +
                  oldest->id.ToString() +
                  (is_paced_ ? "; they end as fast as their store saves, so allow more time"
                             : "; a handler may still run"));
    }
    case Awaits::kPeers:
      return late("other nodes have not answered its calls or taken its grains");
    case Awaits::kLocks:
      return late("its locks are still held, or their release is not confirmed");
    case Awaits::kLastMessages:
      return late("it is out of the view, but its last messages are not confirmed");
    case Awaits::kControlPlane:
      break;
  }
  return result;
}

void GracefulLeave::OnSystemEnd() {
  QUERN_DCHECK(context_.io->IsCallerSerialized());
  if (stopped_) return;
  remoting::EndRequests(*context_.network);
  if (!peers_until_) return;
  parts_.caller.Stop();
  parts_.gossip.Leave();
  LeaveUntilOut();
}

// The node still renews its lease, so the others would keep it in their view for as long as it exists.
void GracefulLeave::LeaveUntilOut() {
  if (IsOut() || closed_.has_value()) return;
  Leave(Duration::zero(), [this](const Status&) {
    context_.io->PostAfter(kRetryPause, [this] { LeaveUntilOut(); });
  });
}

void GracefulLeave::DeactivateAll() {
  end_more_ = nullptr;
  end_more_ = quern::internal::DeactivateAtPace(
      parts_.system, absl::UnavailableError("node " + context_.options.node_id + " leaves"));
  EndMore();
}

void GracefulLeave::EndMore() {
  if (end_more_ && end_more_() == 0) end_more_ = nullptr;
  is_paced_ = end_more_ != nullptr;
}

// Progress extends the leave: grains that were still here at its end could not save any more.
void GracefulLeave::OnDeactivated() {
  if (!end_more_) return;
  close_by_ =
      std::max(close_by_, TimeAfter(context_.options.clock->Now(), context_.options.lease.length));
  EndMore();
}

// Locks are given up first, because an actor or a hook may wait for a holder that runs until its loss.
bool GracefulLeave::AwaitsActors() {
  if (!departure_.holds()) return false;
  const Time now = context_.options.clock->Now();
  if (!actors_until_)
    actors_until_ = TimeAfter(now, (std::min(*peers_until_, close_by_) - now) / 4 * 3);
  if (now >= *actors_until_) return false;
  if (!parts_.locks.GiveUp()) return true;
  // The actors end with their node, which their watchers learn from the view, as `node_lost`.
  parts_.actors.watchers().Stop();
  departure_.Await(*actors_until_);
  return true;
}

// A host that stops at the same moment may pass on a whole mailbox. The time is extended while that shrinks.
bool GracefulLeave::HasTimeForLateGrains(const std::vector<ActivationInfo>& here) {
  const Time now = context_.options.clock->Now();
  if (!late_until_) late_until_ = std::min(now + kLateRoundsWithin, *peers_until_);
  size_t backlog = 0;
  for (const ActivationInfo& activation : here) {
    const auto grain = quern::internal::PeekGrain(parts_.system.core(), activation.id);
    if (grain.has_value()) backlog += grain->messages;
  }
  if (!late_extended_) late_backlog_ = std::max(late_backlog_, backlog);
  if (now >= *late_until_ && backlog != 0 && backlog < late_backlog_) {
    late_extended_ = true;
    late_backlog_ = backlog;
    late_until_ = std::min(now + kLateRoundsWithin, *actors_until_);
  }
  return now < *late_until_;
}

// Each round lets the grains handle their messages, and then ends them.
bool GracefulLeave::AwaitsLateGrains(const std::vector<ActivationInfo>& here) {
  if (!actors_until_ || !HasTimeForLateGrains(here)) return false;
  const auto is_ending = [this](const ActivationInfo& grain) {
    return late_grains_.contains({grain.id, grain.epoch});
  };
  const auto has_tells = [](const auto& line) { return line.open != 0; };
  if (std::ranges::any_of(here, is_ending) ||
      std::ranges::any_of(parts_.caller.WaitingTells(), has_tells) ||
      quern::internal::HasBusyGrains(parts_.system)) {
    return true;
  }
  if (here.empty() || late_rounds_++ == kLateRoundsMax) return false;
  late_grains_.clear();
  for (const ActivationInfo& grain : here) late_grains_.emplace(grain.id, grain.epoch);
  DeactivateAll();
  return true;
}

// Grains may still call others while they deactivate, and so may actors. Grains without another host are
// activated here, until the grains that were here at the start and the actors have ended. After that
// nothing new is activated, and the rest are deactivated as well.
bool GracefulLeave::HasDrained() {
  EndMore();
  if (end_more_ || (workers_ended_ != nullptr && !*workers_ended_)) return false;
  const std::vector<ActivationInfo> here = context_.port.Activations();
  const bool first_have_ended = std::ranges::none_of(
      here,
      [this](const ActivationInfo& activation) { return activation.epoch.view_version < since_; });
  if (first_have_ended && !retired_) {
    if (AwaitsActors() || AwaitsLateGrains(here)) return false;
    retired_ = true;
    parts_.directory.Retire();
    DeactivateAll();
  }
  return here.empty();
}

// Returns true once no more messages arrive that must be forwarded. Members of an older version ignore
// the notice, so that is awaited only briefly.
bool GracefulLeave::PeersSendElsewhere() {
  if (peers_send_elsewhere_) return true;
  const Time now = context_.options.clock->Now();
  if (!quiet_by_.has_value()) {
    quiet_by_ = TimeAfter(now, kLingerMax);
    for (const remoting::PeerAddress& peer : context_.Peers()) {
      ++unanswered_notices_;
      context_.network->CallSystem(peer, Pack(v1::GrainsGone()), kLingerMax,
                                   [this](const auto& answer) { OnNoticeAnswered(answer); });
    }
  }
  const bool is_quiet =
      unanswered_notices_ == 0 && now >= parts_.receiver.last_forwarded() + kLinger;
  if (!is_quiet && now < *quiet_by_) return false;
  parts_.receiver.StopForwardingAsks();
  AwaitPresentCalls();
  return peers_send_elsewhere_ = true;
}

void GracefulLeave::OnNoticeAnswered(const StatusOr<remoting::SystemBody>& answer) {
  --unanswered_notices_;
  if (!answer.ok()) return;
  has_older_peers_ |= !Unpack<v1::GrainsGone>(*answer).value_or(v1::GrainsGone()).claims_replies();
}

// An older asker would get an error instead of a reply that may still come, so it gets all the time there is.
void GracefulLeave::HandBackAsks() {
  const Time soon = TimeAfter(context_.options.clock->Now(), kLingerMax);
  if (!has_older_peers_ || soon >= *peers_until_) parts_.caller.HandBackAsks();
}

// Tells that have lost their epoch are refused once this node is out of the view, so they must arrive before.
size_t GracefulLeave::UnflushedForwardings() {
  if (unflushed_ != nullptr) return *unflushed_;
  unflushed_ = std::make_shared<size_t>(0);
  parts_.directory.ForEachAnnounced([this](const GrainId& id, const Epoch& epoch) {
    ++*unflushed_;
    parts_.caller.Flush(id, epoch, [open = unflushed_](const Location&) { --*open; });
  });
  return *unflushed_;
}

// Each of these functions knows only the calls that began after the one before was made.
void GracefulLeave::AwaitPresentCalls() {
  sent_on_ = [earlier = std::move(sent_on_), later = parts_.caller.EarlierCallsHaveEnded()] {
    return (!earlier || earlier()) && later();
  };
}

// Messages that waited for a grain of this node must be sent on first, which requires a membership. They
// may wait for longer than the leave can: for a node that is cut off, or for a home that has no active
// member. Eager grains that no peer has taken stay in the list, from which the coordinator restores them.
GracefulLeave::Awaits GracefulLeave::WhatKeepsItHere() {
  if (!parts_.receiver.drained() && HasDrained()) {
    parts_.receiver.SetDrained();
    AwaitPresentCalls();
  }
  if (!parts_.receiver.drained()) return Awaits::kGrains;
  // Until the end of an activation is reported, the directory sends callers here.
  const size_t unreported = parts_.directory.stats().hosted;
  const bool is_late = context_.options.clock->Now() >= *peers_until_;
  const bool is_quiet = (unreported == 0 || is_late) && PeersSendElsewhere();
  if (!is_quiet && !is_late) return Awaits::kPeers;
  HandBackAsks();
  const size_t moving = unreported + parts_.relocator.HandOversWithAHost() + UnflushedForwardings();
  if (!gave_up_peers_ && (!sent_on_() || moving != 0)) {
    if (!is_late) return Awaits::kPeers;
    gave_up_peers_ = true;
    context_.options.logger->Log(
        LogLevel::kWarn,
        "the node leaves although other nodes have not answered all its calls or taken all its "
        "grains; they may be cut off or stop as well, or hold an ask of this node, or no "
        "other node hosts the kind of a waiting message",
        {{"calls", sent_on_() ? "ended" : "open"}, {"grains", moving}});
  }
  return parts_.relocator.FlushLists() ? Awaits::kLocks : Awaits::kControlPlane;
}

void GracefulLeave::CloseWhenDrained() {
  awaits_ = WhatKeepsItHere();
  const bool moved = awaits_ == Awaits::kLocks;
  if ((moved || context_.options.clock->Now() >= close_by_) && parts_.locks.GiveUp()) {
    parts_.receiver.StopForwardingAsks();
    if (std::exchange(end_more_, nullptr)) quern::internal::CancelGrains(parts_.system);
    if (moved) awaits_ = Awaits::kControlPlane;  // otherwise the time was used up before
    parts_.gossip.Leave();
    return parts_.membership.Close([this](const Status& status) {
      closed_ = status;
      if (status.ok() && awaits_ == Awaits::kControlPlane) awaits_ = Awaits::kLastMessages;
      LingerUntilQuiet(TimeAfter(context_.options.clock->Now(), kLingerMax));
    });
  }
  context_.io->PostAfter(kDrainCheckEvery, [this] {
    if (!stopped_) CloseWhenDrained();
  });
}

// Other members send tells here until they see that this node has left. These tells are forwarded
// to the next activations of the grains, which may still have to be located.
void GracefulLeave::LingerUntilQuiet(Time deadline) {
  AwaitPresentCalls();
  context_.io->PostAfter(kLinger, [this, deadline, began = context_.options.clock->Now()] {
    const Time now = context_.options.clock->Now();
    const bool delivered = sent_on_() && parts_.gossip.stopped() &&
                           (stopped_ || !context_.network->HasUndeliveredMessages());
    const bool quiet = parts_.receiver.last_forwarded() <= began;
    if (!(quiet && delivered) && now < deadline) return LingerUntilQuiet(deadline);
    if (!stopped_ && context_.network->HasUndeliveredMessages()) {
      departure_.SetUnconfirmedTells(remoting::CountUndeliveredTells(*context_.network));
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
    workers_ended_.reset();
    if (outcome.ok()) parts_.seat.Offer();
    context_.fence.SetLeaving(outcome.ok());
    for (const Done& done : std::exchange(waiting_, {})) done(outcome);
  });
}

}  // namespace quern::cluster
