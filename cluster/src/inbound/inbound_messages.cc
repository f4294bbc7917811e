#include "inbound/inbound_messages.h"

#include <array>
#include <optional>
#include <utility>

#include "batch/batch_protocol.h"
#include "batch/batch_receiver.h"
#include "calls/asker_marks.h"
#include "calls/call_sender.h"
#include "calls/reply_tickets.h"
#include "calls/route_flush.h"
#include "inbound/way_back.h"
#include "quern/cluster/actor_address.h"
#include "quern/cluster/network_host.h"
#include "quern/cluster/node_extension.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/named_kind.h"
#include "quern/runtime/internal/returned_messages.h"
#include "quern/runtime/internal/reused_memory.h"

namespace quern::cluster {
namespace {

constexpr Duration kFlushAfterLeaveWithin = std::chrono::milliseconds(200);
constexpr Duration kNoticeEvery = std::chrono::seconds(1);

// A forwarded tell may lose its epoch, and the node that forwards it may never have heard from the sender's
// successor. So a tell from a former holder of a home is refused by its term alone.
bool MayBeFromFormerHolder(const NodeOptions& own, const remoting::NodeIdentity& from,
                           const remoting::UserMessage& wire, const RemoteMessage& message) {
  return wire.sender.epoch.home_term != 0 && own.extension != nullptr && !message.expects_reply() &&
         from.datacenter != own.datacenter;
}

// Returns true if the asker continues, and takes the marks of other processes out of the chain.
bool ReadCallChain(remoting::UserMessage& wire, const remoting::ProcessId& self) {
  const bool continues = !wire.call_chain.empty() && wire.call_chain.back() == kAskerContinues;
  if (continues) wire.call_chain.pop_back();
  UnmarkAskers(wire.call_chain, self);
  return continues;
}

// Returns the fields that say where a decoded message goes.
remoting::UserMessage AddressOf(const remoting::UserMessage& wire) {
  return {.grain = wire.grain,
          .actor_path = wire.actor_path,
          .sender = {.grain = {}, .epoch = wire.sender.epoch},
          .target_epoch = wire.target_epoch};
}

// An ask that waits for the step which it carries.
struct HeldAsk {
  void Deliver(const internal::StepResult& step) {
    if (step.is_active) {
      *started = step.epoch;
      using enum GrainDelivery::Outcome;
      const GrainDelivery delivery = port.DeliverToGrain(id, step.epoch, message);
      if (delivery.outcome == kAccepted || delivery.outcome == kRefused) return;
    }
    std::move(message).Fail(NotHere(id, step.epoch));
  }

  NetworkPort& port;
  GrainId id;
  RemoteMessage message;
  std::shared_ptr<Epoch> started;  // that of its WayBack
};

}  // namespace

StatusOr<std::unique_ptr<remoting::AsioIo>> StartIoForLanes(remoting::Network::Options options) {
  options.wire.io_threads = 1;
  return StartIoFor(options);
}

InboundMessages::InboundMessages(NodeContext& context, GrainCaller& caller, Locator& locator,
                                 HomeFence* fence)
    : context_(context),
      caller_(caller),
      locator_(locator),
      batches_(std::make_unique<BatchReceiver>(*context.io, *context.options.clock,
                                               *context.options.random,
                                               context.network->message_bytes_max())),
      fence_(fence),
      lost_routes_(context, caller, locator, fence) {
  caller.SetClaimHere(kept_->ClaimHere());
}

InboundMessages::~InboundMessages() = default;

Status InboundMessages::StartLanes(int workers, remoting::LaneHandler* handler) {
  if (context_.simulated) return absl::OkStatus();
  readers_ = std::vector<Reader>(remoting::LaneReadersFor(workers));
  for (Reader& reader : readers_) reader.inbox = NetworkInbox::For(context_.port);
  return remoting::RunLanesOnWorkers(*context_.network, readers_.size(), handler);
}

// The analysis cannot follow locks that a loop takes.
void InboundMessages::SetDrained() ABSL_NO_THREAD_SAFETY_ANALYSIS {
  for (Reader& reader : readers_) reader.delivering.Lock();
  drained_ = true;
  for (Reader& reader : readers_) reader.delivering.Unlock();
}

void InboundMessages::Receive(const remoting::NodeIdentity& from, remoting::UserMessage& wire,
                              Credit credit, remoting::Replier replier) {
  if (replier && IsFlush(wire)) return OnFlush(wire, std::move(replier));
  if (wire.type_name == kAskBatchType) {
    ReadCallChain(wire, context_.process_id);
    return batches_->Receive(
        wire, std::move(credit), std::move(replier),
        [](absl::AnyInvocable<void()> work) { work(); },
        [&](const remoting::UserMessage& ask, BatchReceiver::OnAnswer on_answer) {
          auto message = DecodeFromBatch(*inbox_, ask, std::move(on_answer));
          if (message.has_value()) Deliver(from, ask, *std::move(message));
        });
  }
  uint64_t crossed = 0;
  if (auto message = Decode(*inbox_, wire, std::move(credit), std::move(replier), &crossed)) {
    Deliver(from, wire, *std::move(message), crossed);
  }
}

void InboundMessages::ReceiveOnLane(size_t reader, const remoting::NodeIdentity& from,
                                    remoting::UserMessage& wire, Credit&& credit,
                                    remoting::Replier&& replier) {
  Reader& own = readers_[reader];
  if (replier && IsFlush(wire)) {
    return PostInOrder(own, [this, to = wire, replier = std::move(replier)]() mutable {
      OnFlush(to, std::move(replier));
    });
  }
  if (wire.type_name == kAskBatchType) {
    ReadCallChain(wire, context_.process_id);
    return batches_->Receive(
        wire, std::move(credit), std::move(replier),
        [this](absl::AnyInvocable<void()> work) { Post(std::move(work)); },
        [&](const remoting::UserMessage& ask, BatchReceiver::OnAnswer on_answer) {
          auto message = DecodeFromBatch(*own.inbox, ask, std::move(on_answer));
          if (message.has_value()) DeliverOnLane(own, from, ask, *std::move(message));
        });
  }
  uint64_t crossed = 0;
  if (auto message = Decode(*own.inbox, wire, std::move(credit), std::move(replier), &crossed)) {
    DeliverOnLane(own, from, wire, *std::move(message), crossed);
  }
}

// An activation that reports its start is alive, so this node is not drained then.
void InboundMessages::ReceiveFirstAsk(std::optional<size_t> reader, internal::WorkerPlacer& placer,
                                      remoting::UserMessage& wire, Credit&& credit,
                                      remoting::Replier&& replier) {
  Reader* const own = reader.has_value() ? &readers_[*reader] : nullptr;
  wire.call_chain.pop_back();
  UnmarkAskers(wire.call_chain, context_.process_id);
  auto started = quern::internal::SharedInBlock<Epoch>();
  std::optional<RemoteMessage> ask =
      DecodeAnswerable(own != nullptr ? *own->inbox : *inbox_, wire, std::move(credit),
                       std::move(replier), /*continues=*/false, context_.options.node_id, started);
  if (!ask.has_value()) return;
  const auto held = quern::internal::SharedInBlock<HeldAsk>(context_.port, wire.grain,
                                                            *std::move(ask), std::move(started));
  if (!placer.Admits(wire.grain, wire.target_epoch)) return held->Deliver({});
  std::optional<ShortLock::Holder> lock;
  if (own != nullptr) lock.emplace(own->delivering);
  const bool may_overtake = own != nullptr && own->posted.load(std::memory_order_acquire) != 0;
  if (drained_ || may_overtake) return held->Deliver({});
  placer.local()->TakeStep(wire.grain, {.host = context_.process_id, .epoch = wire.target_epoch},
                           /*only_new=*/false,
                           [held](const internal::StepResult& step) { held->Deliver(step); });
}

// Only this thread raises `posted`, so the first tell's way to an actor is that of all.
void InboundMessages::ReceiveOnLane(size_t reader, const remoting::NodeIdentity& from,
                                    const remoting::UserMessage& wire,
                                    std::span<remoting::GroupedTell> tells) {
  Reader& own = readers_[reader];
  const bool is_for_actor = wire.grain.kind.empty();
  const ActorPath actor = SplitActorPath(wire.actor_path);
  const bool is_direct = is_for_actor && wire.sender.epoch.home_term == 0 &&
                         own.posted.load(std::memory_order_acquire) == 0;
  ArrivedMessage arrived = Arrived(wire, is_for_actor ? actor.kind : wire.grain.kind);
  for (remoting::GroupedTell& tell : tells) {
    arrived.body = tell.body;
    arrived.credit = std::move(tell.credit);
    StatusOr<RemoteMessage> message = own.inbox->Decode(arrived);
    if (!message.ok()) continue;  // it is a dead letter
    if (is_direct) {
      own.inbox->DeliverToActor(actor.path, *std::move(message));
    } else {
      DeliverOnLane(own, from, wire, *std::move(message));
    }
  }
}

void InboundMessages::Expect(size_t reader,
                             std::span<const remoting::UserMessage* const> messages) {
  std::array<ExpectedGrains, remoting::kReadAheadMax> grains;
  for (size_t i = 0; i < messages.size(); ++i)
    grains[i] = {&messages[i]->grain, &messages[i]->sender.grain};
  readers_[reader].inbox->Expect(std::span(grains).first(messages.size()));
}

void InboundMessages::DeliverOnLane(Reader& reader, const remoting::NodeIdentity& from,
                                    const remoting::UserMessage& wire, RemoteMessage message,
                                    uint64_t crossed) {
  const bool is_for_grain = !wire.grain.kind.empty();
  const bool needs_check =
      crossed != 0 || MayBeFromFormerHolder(context_.options, from, wire, message);
  // Acquire: the deliveries of the executor come before those that follow here.
  if (needs_check || reader.posted.load(std::memory_order_acquire) != 0) {
    if (is_for_grain) EncodeInAdvance(message);  // it may be forwarded as well
    return PostInOrder(reader, [this, from, crossed, to = AddressOf(wire),
                                message = std::move(message)]() mutable {
      Deliver(from, to, std::move(message), crossed);
    });
  }
  if (!is_for_grain) {
    reader.inbox->DeliverToActor(SplitActorPath(wire.actor_path).path, std::move(message));
    return;
  }
  std::optional<Epoch> last;
  {
    const ShortLock::Holder lock(reader.delivering);
    last = Offer(from.process_id, wire, message);
  }
  if (!last.has_value()) return;
  if (CanBeOvertaken(message)) EncodeInAdvance(message);
  PostInOrder(reader, [this, from, to = AddressOf(wire), message = std::move(message),
                       last = *last]() mutable {
    if (PassOn(from.process_id, to, std::move(message), last)) Notify(from, to);
  });
}

// The work is shared, because a closure has to be copyable.
void InboundMessages::Post(absl::AnyInvocable<void()> work) const {
  // If it is refused, it ends here and not under the executor's lock: its message then fails.
  const auto shared = std::make_shared<absl::AnyInvocable<void()>>(std::move(work));
  context_.scoped_io->Post([shared] { (*shared)(); });
}

void InboundMessages::PostInOrder(Reader& reader, absl::AnyInvocable<void()> work) const {
  reader.posted.fetch_add(1, std::memory_order_relaxed);
  Post([&reader, work = std::move(work)]() mutable {
    work();
    reader.posted.fetch_sub(1, std::memory_order_release);
  });
}

// Returns nothing if the message was refused.
[[gnu::flatten]] std::optional<RemoteMessage> InboundMessages::Decode(NetworkInbox& inbox,
                                                                      remoting::UserMessage& wire,
                                                                      Credit&& credit,
                                                                      remoting::Replier&& replier,
                                                                      uint64_t* crossed) const {
  const bool continues = ReadCallChain(wire, context_.process_id);
  if (continues || !replier) *crossed = TakeCrossedTerm(wire.call_chain);
  if (replier && EndsWithTicketOrToken(wire.call_chain) && !wire.grain.kind.empty()) [[unlikely]] {
    return DecodeMarked(inbox, wire, std::move(credit), std::move(replier), continues);
  }
  return DecodeAnswerable(inbox, wire, std::move(credit), std::move(replier), continues,
                          context_.options.node_id);
}

// The credit goes with the copy. A claim gives it back at once, as a stashed message does.
[[gnu::noinline]] std::optional<RemoteMessage> InboundMessages::DecodeMarked(
    NetworkInbox& inbox, remoting::UserMessage& wire, Credit credit, remoting::Replier replier,
    bool continues) const {
  const std::string mark = std::move(wire.call_chain.back());
  wire.call_chain.pop_back();
  std::optional<RemoteMessage> ask =
      DecodeAnswerable(inbox, wire, {}, std::move(replier), continues, context_.options.node_id);
  if (!ask.has_value()) return ask;
  ArrivedMessage arrived = Arrived(wire, wire.grain.kind);
  arrived.credit = std::move(credit);
  std::optional<RemoteMessage> copy = kept_->Take(mark, *std::move(ask), arrived, inbox);
  if (copy.has_value() && continues) quern::internal::SetAskerContinues(*copy);
  return copy;
}

void InboundMessages::Deliver(const remoting::NodeIdentity& from, const remoting::UserMessage& wire,
                              RemoteMessage message, uint64_t crossed) {
  if (crossed != 0 && fence_ != nullptr && !fence_->AdmitsFrom(from, crossed, message.sender()))
    return FailAsOvertaken(wire.grain, message);
  if (MayBeFromFormerHolder(context_.options, from, wire, message) &&
      context_.options.extension->IsSuperseded(wire.sender.epoch.home_term)) {
    const std::string text =
        "the home of its sender " + message.sender().grain.ToString() + " has moved since";
    return std::move(message).Fail(WithReason(absl::AbortedError(text), Reason::kStaleEpoch));
  }
  if (wire.grain.kind.empty()) {
    inbox_->DeliverToActor(SplitActorPath(wire.actor_path).path, std::move(message));
  } else if (const std::optional<Epoch> last = Offer(from.process_id, wire, message)) {
    if (PassOn(from.process_id, wire, std::move(message), *last)) Notify(from, wire);
  }
}

// Actors do not move, so the earlier messages to one have arrived.
void InboundMessages::OnFlush(const remoting::UserMessage& wire, remoting::Replier replier) {
  if (wire.grain.kind.empty()) return AnswerFlush(std::move(replier), {});
  if (AsksForToken(wire)) {
    remoting::UserReply token{.body = kept_->TokenOf(wire.body)};
    return std::move(replier).Send(token);
  }
  if (wire.type_name != kFlushType) return lost_routes_.OnRequest(wire, std::move(replier));
  const auto held = std::make_shared<remoting::Replier>(std::move(replier));
  caller_.Flush(wire.grain, wire.target_epoch, [held](const Location& reached) {
    if (*held) AnswerFlush(std::exchange(*held, {}), reached);
  });
  if (context_.view == nullptr || context_.view->Find(context_.process_id) != nullptr) return;
  // The members refuse a node that has left, so its own flushes never end. One that has joined since does not know
  // that, and must be sent to the roll call.
  context_.scoped_io->PostAfter(kFlushAfterLeaveWithin, [held] {
    remoting::UserReply refusal{.status = absl::UnavailableError("the node has left its cluster")};
    if (*held) std::exchange(*held, {}).Send(refusal);
  });
}

// Until the end of the activation is reported, the sender could only be directed here again.
void InboundMessages::Notify(const remoting::NodeIdentity& sender,
                             const remoting::UserMessage& wire) {
  if (locator_.HostedHere(wire.grain) == wire.target_epoch) return;
  if (notified_.empty()) context_.io->PostAfter(kNoticeEvery, [this] { notified_.clear(); });
  if (!notified_.emplace(sender.process_id, wire.grain, wire.target_epoch).second) return;
  context_.network->SendSystem({sender.advertised_address, sender.process_id},
                               MovedNotice(wire.grain, wire.target_epoch));
}

void InboundMessages::OnDeactivated(const GrainId& id, const Epoch& epoch) {
  batches_->OnDeactivated(id, epoch);
  if (!caller_.HasWaiting(id)) return;
  lost_routes_.NoteForwarded(id);
  // The home may move before the end is reported.
  if (epoch.home_term != 0) fence_->Announce(id, epoch);
}

// No message is forwarded from this process, so only those from the mailbox count.
void InboundMessages::OnNotStarted(const GrainId& id, const Epoch& epoch) {
  if (!caller_.HoldsFrom(id, context_.process_id)) return;
  lost_routes_.NoteForwarded(id);
  fence_->Announce(id, epoch);
}

std::optional<RemoteMessage> InboundMessages::DecodeFromBatch(
    NetworkInbox& inbox, const remoting::UserMessage& ask,
    std::function<void(remoting::UserReply)> on_answer) const {
  ArrivedMessage arrived = Arrived(ask, ask.grain.kind);
  arrived.on_reply = [io = context_.scoped_io, asked = ask.grain,
                      on_answer = std::move(on_answer)](EncodedReply& answer) {
    if (!answer.status.ok()) SignError(answer, asked);
    io->PostUnguarded([on_answer, reply = remoting::UserReply{.status = answer.status,
                                                              .body = std::move(answer.body),
                                                              .sender = answer.sender}]() mutable {
      on_answer(std::move(reply));
    });
  };
  // The requests about named actors need permissions of their own, which a batch would bypass.
  Status refused = ask.type_name.starts_with(quern::internal::kNamedKindPrefix)
                       ? absl::InvalidArgumentError(ask.type_name + " cannot be sent in a batch")
                       : ask.grain.Validate();
  if (refused.ok()) {
    StatusOr<RemoteMessage> message = inbox.Decode(arrived);
    if (message.ok()) return *std::move(message);
    refused = message.status();
  }
  EncodedReply refusal{
      .status = Named(context_.options.node_id, refused), .body = {}, .sender = {}};
  arrived.on_reply(refusal);
  return std::nullopt;
}

std::optional<Epoch> InboundMessages::Offer(const remoting::ProcessId& from,
                                            const remoting::UserMessage& wire,
                                            RemoteMessage& message) const {
  if (wire.target_epoch == kIfActive) {
    // The activation that its sender has found has ended, and the next one lacks earlier messages.
    if (caller_.HoldsFrom(wire.grain, from)) {
      std::move(message).Fail(absl::NotFoundError(wire.grain.ToString() + " is not active"));
    } else {
      DeliverIfActive(context_.port, wire.grain, std::move(message));
    }
    return std::nullopt;
  }
  if (drained_) return wire.target_epoch;
  std::optional<Epoch> expected;
  if (!wire.target_epoch.IsZero()) expected = wire.target_epoch;
  const GrainDelivery delivery = context_.port.DeliverToGrain(wire.grain, expected, message);
  const bool is_taken = delivery.outcome == GrainDelivery::Outcome::kAccepted ||
                        delivery.outcome == GrainDelivery::Outcome::kRefused;
  return is_taken ? std::nullopt : std::optional(delivery.epoch);
}

bool InboundMessages::PassOn(const remoting::ProcessId& from, const remoting::UserMessage& wire,
                             RemoteMessage message, const Epoch& last) {
  if (message.expects_reply() && !(forwards_asks_ && CanBeOvertaken(message))) {
    std::move(message).Fail(NotHere(wire.grain, last));
    return false;
  }
  last_forwarded_ = context_.options.clock->Now();
  lost_routes_.NoteForwarded(wire.grain);
  // The flush of its sender has ended before the tell or may do so here, and the node before this one may crash.
  const SenderStamp& sender = message.sender();
  const Epoch& addressed = wire.target_epoch;
  if (fence_ != nullptr && !sender.grain.kind.empty() && !addressed.IsZero() &&
      (sender.epoch.IsZero() || locator_.HostedHere(wire.grain) == addressed)) {
    fence_->Announce(wire.grain, addressed);
  }
  caller_.Forward(wire.grain, wire.target_epoch, std::move(message), from);
  return true;
}

}  // namespace quern::cluster
