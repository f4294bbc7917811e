#include "calls/call_sender.h"

#include <algorithm>
#include <string>

#include "batch/batch_sender.h"
#include "calls/route_flush.h"
#include "quern/cluster/actor_address.h"
#include "quern/remoting/internal/worker_lanes.h"
#include "quern/runtime/call_headers.h"
#include "quern/runtime/internal/delivery_fence.h"
#include "quern/runtime/internal/returned_messages.h"
#include "quern/runtime/limits.h"

namespace quern::cluster {
namespace {

// Returns true if a later activation of its sender may run, and yet cannot overtake the call.
bool IsFlushed(const GrainCall& call, const WaitingLine& line) {
  return call.flushed || line.HasEnded(call.message.sender());
}

// Returns the term in which this node has accepted the call as a forwarder, if `to` is in a later one; otherwise 0.
uint64_t CrossedTerm(const GrainCall& call, const Location& to, const WaitingLine* line) {
  const bool has_ended = line != nullptr && call.IsOwn() && line->HasEnded(call.message.sender());
  const uint64_t term = has_ended ? call.rank.addressed.home_term : call.accepted_in;
  return term != 0 && term < to.epoch.home_term && CanBeOvertaken(call.message) ? term : 0;
}

// Fences a call that has waited for a grain on this node, as another node would when it arrives.
void FenceHere(GrainCall& call, const WaitingLine& line) {
  if (!call.returned && CanBeOvertaken(call.message) && !IsFlushed(call, line))
    quern::internal::FenceAtDelivery(call.message);
}

}  // namespace

bool CanBeOvertaken(const RemoteMessage& message) {
  return !message.expects_reply() || quern::internal::AskerContinues(message);
}

// A reply that is signed by a grain comes from its handler. The message was run, whatever the reason in the status says.
bool HasMoved(const remoting::UserReply& reply) {
  return !reply.status.ok() && reply.from_peer && reply.sender.grain.kind.empty() &&
         ReasonOf(reply.status) == Reason::kMoved;
}

void FailAsOvertaken(const GrainId& id, RemoteMessage& message) {
  std::move(message).Fail(WithReason(
      absl::AbortedError(
          id.ToString() +
          " has moved, and a node that forwards this message has left or did not answer, so "
          "later messages may have arrived"),
      Reason::kStaleEpoch));
}

bool CallSender::RefuseHere(GrainCall& call, uint64_t crossed) {
  if (crossed == 0 || parts_.locator.AdmitsForwarded(crossed)) return false;
  if (quern::internal::IsTellOfProgram(call.message)) ++dropped_tells_;
  FailAsOvertaken(call.id, call.message);
  return true;
}

void DeliverIfActive(NetworkPort& port, const GrainId& id, RemoteMessage message) {
  if (port.DeliverToGrain(id, std::nullopt, message).outcome == GrainDelivery::Outcome::kNotHere) {
    std::move(message).Fail(absl::NotFoundError(id.ToString() + " is not active"));
  }
}

std::optional<TellResult> CallSender::DeliverHere(const GrainId& id, const Location& location,
                                                  RemoteMessage& message, DirectDelivery direct) {
  if (parts_.local == nullptr) return std::nullopt;
  using enum GrainDelivery::Outcome;
  const GrainDelivery delivery = parts_.local->DeliverToGrain(id, location.epoch, message, direct);
  if (delivery.outcome == kAccepted || delivery.outcome == kRefused) return delivery.told;
  locations_.Erase(id, location.epoch);
  return std::nullopt;
}

TellResult CallSender::TellThere(const GrainId& id, RemoteMessage& message,
                                 const Location& location, IfFull if_full, bool unfenced,
                                 uint64_t crossed) {
  OutgoingMessage out(parts_.network, message);
  SenderStamp& sender = out.wire().sender;
  if (unfenced && !std::exchange(sender.epoch, {}).IsZero()) sender.actor_id = kSenderWithoutEpoch;
  if (crossed == 0 && sender.actor_id == kSenderWithoutEpoch) crossed = kNoTermCrossed;
  if (crossed != 0) out.wire().call_chain.push_back(CrossedTermEntry(crossed));
  const TellResult sent = TellThere(out, id, message, location, if_full);
  out.wire().call_chain.clear();  // the next tell of this thread has the same memory
  return sent;
}

TellResult CallSender::TellThere(OutgoingMessage& out, const GrainId& id, RemoteMessage& message,
                                 const Location& location, IfFull if_full) {
  out.SetGrain(id, location.epoch);
  const TellResult sent = out.Tell(location.peer, message, if_full);
  if (sent == TellResult::kUnreachable &&
      out.wire().body.size() <= parts_.network.message_bytes_max()) {
    locations_.Erase(id, location.epoch);
  }
  return sent;
}

void CallSender::AskThere(GrainCallPtr call, const Location& location, uint64_t crossed) {
  OutgoingMessage out(parts_.network, call->message);
  std::vector<std::string>& chain = out.wire().call_chain;
  const RelayedAsks::RelayPtr relay = relayed_->Begin(call, location, chain);
  if (crossed != 0 && std::cmp_less(chain.size() + 1, kCallChainMax))
    chain.push_back(CrossedTermEntry(crossed));
  AskThere(out, std::move(call), location);
  if (relay != nullptr) relayed_->NoteSent(relay);
}

void CallSender::Claim(GrainCallPtr call, const Location& host, const std::string& token) {
  OutgoingMessage out(parts_.network, call->message);
  out.wire().call_chain = {token};
  AskThere(out, std::move(call), host);
}

void CallSender::AskThere(OutgoingMessage& out, GrainCallPtr call, const Location& location) {
  out.SetGrain(call->id, location.epoch);
  // The message may have waited for its location in vain. An asker that gives up later cancels the
  // ask by its number. If it does so at this very moment, the handler runs until the deadline.
  if (call->message.given_up()) return;
  if (!out.encoded().ok()) return std::move(call->message).Fail(out.encoded());
  std::vector<std::string>& chain = out.wire().call_chain;
  // An ask that has missed several activations is forwarded like a tell. It then has a place in the host's line,
  // and no longer competes with newer asks for each activation.
  const bool is_forwarded =
      CanBeOvertaken(call->message) ||
      (call->redirects > options_.redirects_max && call->if_active == nullptr);
  if (is_forwarded && std::cmp_less(chain.size(), kCallChainMax)) {
    chain.emplace_back(kAskerContinues);
  }
  if (call->rank.addressed.IsZero() && call->if_active == nullptr) call->known = location.epoch;
  call->asked = location.epoch;
  call->asked_at = location.peer.process_id;
  call->caller = weak_from_this();
  remoting::AskDirectly(parts_.network, location.peer, out.wire(),
                        [call = std::move(call)](remoting::UserReply& reply) {
                          const std::shared_ptr<void> self = call->caller.lock();
                          if (self != nullptr)
                            static_cast<CallSender*>(self.get())->OnReply(call, reply);
                        });
}

void CallSender::AskTogether(remoting::PeerAddress peer, std::vector<GrainCallPtr> together) {
  const auto calls = std::make_shared<const std::vector<GrainCallPtr>>(std::move(together));
  OutgoingMessage last(parts_.network, calls->back()->message);  // has the latest deadline
  if (!last.encoded().ok()) {
    for (const GrainCallPtr& call : *calls) std::move(call->message).Fail(last.encoded());
    return;
  }
  last.SetGrain(calls->front()->id, Epoch());
  OutgoingBatch batch{
      .peer = std::move(peer),
      .ask = last.wire(),
      .targets = {},
      .on_reply =
          [weak = weak_from_this(), calls](size_t target, const remoting::UserReply& reply) {
            if (const auto self = weak.lock()) self->OnReply((*calls)[target], reply);
          },
      .on_unsent =
          [weak = weak_from_this(), calls](size_t target) {
            if (const auto self = weak.lock()) self->parts_.again((*calls)[target]);
          }};
  for (const GrainCallPtr& call : *calls) batch.targets.push_back({call->id.key, call->asked});
  SendBatch(parts_.network, std::move(batch));
}

bool CallSender::IsFullHere(const GrainId& id) const {
  return parts_.local != nullptr && parts_.local->IsFull(id);
}

bool CallSender::TryToForward(const GrainCallPtr& call, const Location& location) {
  RemoteMessage& message = call->message;
  const uint64_t crossed = CrossedTerm(*call, location, nullptr);
  if (location.is_local) {
    if (RefuseHere(*call, crossed)) return true;
    if (!message.expects_reply() && IsFullHere(call->id)) return false;
    if (call->forwarded) quern::internal::FenceAtDelivery(message);
    if (DeliverHere(call->id, location, message, DirectDelivery::kNotAllowed)) return true;
    call->stale = call->rank.addressed = location.epoch;
    return false;
  }
  if (message.expects_reply()) {
    AskThere(call, location, crossed);
    return true;
  }
  return TellThere(call->id, message, location, IfFull::kKeep, /*unfenced=*/call->returned,
                   crossed) != TellResult::kFull;
}

std::optional<Duration> CallSender::SendLine(WaitingLine& line) {
  const Location& location = *line.location();
  line.SetLacksRoom(false);
  return location.is_local ? DeliverLineHere(line, location) : SendLineThere(line, location);
}

// A host that has lost the grain refuses an ask whose asker waits, which then comes back to the line.
// But it would forward other messages, and so activate the grain.
std::optional<TellResult> CallSender::TryIfActive(const GrainCallPtr& call) {
  Location location;
  if (!locations_.Find(call->id, &location)) return std::nullopt;
  if (location.is_local) {
    call->rank.addressed = location.epoch;
    return DeliverHere(call->id, location, call->message, DirectDelivery::kNotAllowed);
  }
  call->asked = location.epoch;
  if (CanBeOvertaken(call->message)) return std::nullopt;
  AskThere(call, location);
  return TellResult::kAccepted;
}

void CallSender::SendInspected(WaitingLine& line, const StatusOr<Location>& found) {
  for (const GrainCallPtr& call : line.TakeInspected(found)) {
    RemoteMessage& message = call->message;
    if (!found.ok()) {
      std::move(message).Fail(found.status());
    } else if (found->is_local) {
      if (RefuseHere(*call, CrossedTerm(*call, *found, &line))) continue;
      FenceHere(*call, line);
      DeliverIfActive(*parts_.local, call->id, std::move(message));
    } else {
      if (CanBeOvertaken(message)) line.AddRoute({.peer = found->peer, .epoch = found->epoch});
      const Location whichever{.peer = found->peer, .epoch = kIfActive};
      const uint64_t crossed = CrossedTerm(*call, *found, &line);
      if (message.expects_reply()) {
        AskThere(call, whichever, crossed);
      } else {
        TellThere(call->id, message, whichever, IfFull::kFail, line.HasEnded(message.sender()),
                  crossed);
      }
    }
  }
}

// More tells may have been accepted than the grain has room for. Their senders cannot try again, so
// the rest stays in the line for as long as the grain makes progress.
std::optional<Duration> CallSender::PauseForRoom(GrainCall& call, bool progress) const {
  if (progress) call.given_up = TimeAfter(parts_.clock.Now(), options_.tell_patience);
  return NextPause(call);
}

std::optional<Duration> CallSender::SendLineThere(WaitingLine& line, const Location& location) {
  const Location whichever{.peer = location.peer, .epoch = kIfActive};
  for (bool progress = false; const GrainCallPtr call = line.Next(); line.PopNext()) {
    if (CanBeOvertaken(call->message)) line.NoteTold();
    const Location& there = call->if_active == nullptr ? location : whichever;
    const uint64_t crossed = CrossedTerm(*call, location, &line);
    if (call->message.expects_reply()) {
      AskThere(call, there, crossed);
      continue;
    }
    const std::optional<Duration> pause = PauseForRoom(*call, progress);
    const bool counts = quern::internal::IsTellOfProgram(call->message);
    const TellResult sent =
        TellThere(call->id, call->message, there, pause ? IfFull::kKeep : IfFull::kFail,
                  IsFlushed(*call, line), crossed);
    progress = progress || sent == TellResult::kAccepted;
    const bool stays = sent == TellResult::kFull && pause;
    if (counts && !stays && sent != TellResult::kAccepted) ++dropped_tells_;
    if (!stays) continue;
    line.SetLacksRoom(true);
    return pause;
  }
  return std::nullopt;
}

std::optional<Duration> CallSender::DeliverLineHere(WaitingLine& line, const Location& location) {
  WaitingLine::Calls again;
  std::optional<Duration> pause;
  bool has_delivered = false;
  for (bool progress = false; const GrainCallPtr call = line.Next(); line.PopNext()) {
    if (RefuseHere(*call, CrossedTerm(*call, location, &line))) continue;
    if (!again.empty() || !IsFullHere(call->id)) {
      progress = true;
    } else if (!call->message.expects_reply()) {
      pause = PauseForRoom(*call, progress);
      line.SetLacksRoom(pause.has_value());
      if (pause) return pause;
    }
    const bool counts = quern::internal::IsTellOfProgram(call->message);
    FenceHere(*call, line);
    const auto told = DeliverHere(call->id, location, call->message, DirectDelivery::kNotAllowed);
    has_delivered = has_delivered || told == TellResult::kAccepted;
    if (told == TellResult::kAccepted) continue;
    const std::optional<Duration> its_pause =
        told ? std::nullopt : FollowEnded(*call, location.epoch, has_delivered);
    if (counts && !its_pause) ++dropped_tells_;
    if (its_pause) again.push_back(call);
    if (!pause) pause = its_pause;
  }
  for (GrainCallPtr& call : again) line.Add(std::move(call));
  return pause;
}

// Returns when a call looks for the successor of an activation that has ended here, or fails the call.
// With `progress`, that activation has taken earlier calls of the line.
std::optional<Duration> CallSender::FollowEnded(GrainCall& call, const Epoch& ended,
                                                bool progress) {
  call.stale = ended;
  call.rank = std::max(call.rank, {.addressed = ended});
  if (progress) call.Renew(options_, parts_.clock.Now());
  if (progress || ++call.redirects <= options_.redirects_max) return Duration::zero();
  // The pauses grow, because a grain that becomes idle at once may end each time before the call arrives.
  const std::optional<Duration> pause = NextPause(call);
  if (!pause) std::move(call.message).Fail(call.Lost());
  return pause;
}

Status CallSender::CheckSize(const GrainId& id, OutgoingMessage& out) const {
  const size_t bytes = out.wire().body.size();
  const size_t bytes_max = parts_.network.message_bytes_max();
  if (!out.encoded().ok() || bytes <= bytes_max) return out.encoded();
  const std::string what = "tell " + id.ToString() + " " + out.wire().type_name;
  return WhyNotSent(what, bytes, TellResult::kUnreachable, {}, bytes_max);
}

// The last reply of an activation may arrive after its successor has begun. If its host was still a
// member by then, the directory has waited for its end, so the reply is not that of a stale owner.
// That holds for any host if both began in one view. It covers a forwarded ask, whose host is unknown.
void CallSender::Complete(GrainCall& call, const remoting::UserReply& reply) const {
  const Epoch& epoch = reply.sender.epoch;
  const auto ended_in_order = [&](const Epoch& successor) {
    if (successor.home_term != epoch.home_term || successor.incarnation != epoch.incarnation)
      return false;
    return (epoch.view_version != 0 && successor.view_version == epoch.view_version) ||
           (epoch == call.asked &&
            parts_.locator.IsMemberSince(call.asked_at, successor.view_version));
  };
  quern::internal::CompleteAsk(std::move(call.message), reply.body, reply.sender, ended_in_order);
}

void CallSender::OnReply(const GrainCallPtr& call, const remoting::UserReply& reply) {
  if ((call->relay != nullptr || !reply.status.ok()) && relayed_->Intercepts(call, reply)) return;
  const Epoch asked = call->asked;
  if (reply.status.ok()) return Complete(*call, reply);
  if (HasMoved(reply)) {
    locations_.Erase(call->id, asked);
    call->stale = asked;
    return FollowMove(call);
  }
  // The node cannot be reached, or has no lease. The next call locates the grain again.
  const bool is_network = !reply.from_peer && ReasonOf(reply.status) != Reason::kMessageTooLarge;
  const bool is_busy = HasCause(reply.status, quern::internal::ErrorCause::kStoreBusy) ||
                       HasCause(reply.status, quern::internal::ErrorCause::kOverloaded);
  if (is_network || (absl::IsUnavailable(reply.status) && !is_busy))
    locations_.Erase(call->id, asked);
  if (!reply.from_peer && absl::IsUnavailable(reply.status)) return RetryLater(call, reply.status);
  std::move(call->message).Fail(reply.status);
}

// The first attempt that asks to be forwarded needs no pause either. Only a host that leaves refuses that one.
void CallSender::FollowMove(const GrainCallPtr& call) {
  if (call->redirects++ <= options_.redirects_max) return parts_.again(call);
  RetryLater(call, call->Lost());
}

// The message is guaranteed not to have run, because the node is gone or cannot be reached. Wait
// until the view reflects that, then locate the grain again.
void CallSender::RetryLater(const GrainCallPtr& call, const Status& why) {
  const std::optional<Duration> pause = NextPause(*call);
  if (!pause) return std::move(call->message).Fail(why);
  parts_.executor.PostAfter(*pause, [weak = weak_from_this(), call] {
    if (const auto self = weak.lock()) self->parts_.again(call);
  });
}

}  // namespace quern::cluster
