#include "node/inbound_messages.h"

#include <optional>

#include <absl/strings/cord.h>

#include "batch/batch_protocol.h"
#include "batch/batch_receiver.h"
#include "node/call_sender.h"
#include "node/member_router.h"
#include "node/route_flush.h"
#include "quern/cluster/actor_address.h"
#include "quern/cluster/node_extension.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/named_kind.h"
#include "quern/runtime/internal/returned_messages.h"
#include "quern/runtime/internal/reused_memory.h"

namespace quern::cluster {
namespace {

// Marks errors that this file itself returns. The payload never leaves the process, so no handler
// can produce it.
constexpr char kNotRun[] = "quern.not_run";

constexpr Duration kNoticeEvery = std::chrono::seconds(1);

Status NotHere(const GrainId& id, const Epoch& last) {
  Status status =
      WithReason(absl::AbortedError("grain " + id.ToString() +
                                    " is not here; its last epoch here was " + last.ToString()),
                 Reason::kMoved);
  status.SetPayload(kNotRun, absl::Cord("1"));
  return status;
}

// A caller repeats messages that were not run. A handler may fail with the same reason, so replies that
// come from a grain are signed with its identity.
void Sign(EncodedReply& answer, const GrainId& asked) {
  if (answer.status.GetPayload(kNotRun).has_value()) {
    answer.sender = {};
  } else if (!answer.status.ok() && answer.sender.grain.kind.empty()) {
    answer.sender.grain = asked;  // answered by another thread, or forwarded from here
  }
}

ArrivedMessage Arrived(const remoting::UserMessage& wire, std::string_view kind) {
  return {.kind = kind,
          .type_name = wire.type_name,
          .body = wire.body,
          .deadline = wire.deadline,
          .sender = wire.sender,
          .call_chain = wire.call_chain,
          .headers = wire.headers,
          .asker = wire.asker,
          .layouts = wire.peer_layouts};
}

// The way back for the answer to one ask.
struct WayBack {
  void Send(EncodedReply& answer) {
    Sign(answer, asked);
    remoting::UserReply reply{.status = answer.status,
                              .body = std::move(answer.body),
                              .sender = std::move(answer.sender)};
    std::move(replier).Send(reply);
    answer.body = std::move(reply.body);  // the memory serves the next answer
    answer.sender = std::move(reply.sender);
  }

  remoting::Replier replier;
  GrainId asked;
};

// Adds the name of this node, which the caller does not know.
Status Named(const std::string& node, const Status& status) {
  return quern::internal::Reworded(status, node + ": " + std::string(status.message()));
}

// A forwarded tell loses its epoch, and the node that forwards it may never have heard from the sender's
// successor. So a tell from a former holder of a home is refused by its term alone.
bool IsFromFormerHolder(const NodeOptions& own, const remoting::NodeIdentity& from,
                        const Epoch& sender) {
  return sender.home_term != 0 && own.extension != nullptr && from.datacenter != own.datacenter &&
         own.extension->IsSuperseded(sender.home_term);
}

}  // namespace

InboundMessages::InboundMessages(NodeContext& context, GrainCaller& caller, Locator& locator)
    : context_(context),
      caller_(caller),
      locator_(locator),
      batches_(std::make_unique<BatchReceiver>(
          *context.io, *context.options.clock, *context.options.random,
          context.network->message_bytes_max(), [this](const auto& ask, auto on_answer) {
            DeliverFromBatch(ask, std::move(on_answer));
          })) {}

InboundMessages::~InboundMessages() = default;

void InboundMessages::Receive(const remoting::NodeIdentity& from, remoting::UserMessage& wire,
                              Credit credit, remoting::Replier replier) {
  if (replier && wire.type_name == kFlushType) return OnFlush(wire, std::move(replier));
  const bool continues = !wire.call_chain.empty() && wire.call_chain.back() == kAskerContinues;
  if (continues) wire.call_chain.pop_back();
  if (!wire.call_chain.empty()) {
    wire.call_chain = AskersFromOthers(std::move(wire.call_chain), context_.process_id);
  }
  if (wire.type_name == kAskBatchType) {
    return batches_->Receive(wire, std::move(credit), std::move(replier));
  }
  const ActorPath actor = SplitActorPath(wire.actor_path);
  const bool is_stale = !replier && IsFromFormerHolder(context_.options, from, wire.sender.epoch);
  ArrivedMessage arrived = Arrived(wire, wire.grain.kind.empty() ? actor.kind : wire.grain.kind);
  arrived.credit = std::move(credit);
  WayBack* back = nullptr;
  if (replier) {
    auto owned = quern::internal::SharedInBlock<WayBack>(WayBack{std::move(replier), wire.grain});
    back = owned.get();
    arrived.on_reply = [owned = std::move(owned)](EncodedReply& answer) { owned->Send(answer); };
  }
  StatusOr<RemoteMessage> message = inbox_->Decode(arrived);
  if (!message.ok()) {
    if (back == nullptr) return;
    remoting::UserReply refusal{.status = Named(context_.options.node_id, message.status())};
    return std::move(back->replier).Send(refusal);
  }
  if (is_stale) {
    return std::move(*message).Fail(WithReason(
        absl::AbortedError("the home of its sender has moved since"), Reason::kStaleEpoch));
  }
  if (continues) quern::internal::SetAskerContinues(*message);
  if (wire.grain.kind.empty()) {
    inbox_->DeliverToActor(actor.path, *std::move(message));
  } else if (DeliverToGrain(wire, *std::move(message))) {
    Notify(from, wire);
  }
}

// Actors do not move, so the earlier messages to one have arrived.
void InboundMessages::OnFlush(const remoting::UserMessage& wire, remoting::Replier replier) {
  if (wire.grain.kind.empty()) return AnswerFlush(std::move(replier), {});
  const auto held = std::make_shared<remoting::Replier>(std::move(replier));
  caller_.Flush(wire.grain, wire.target_epoch,
                [held](const Location& reached) { AnswerFlush(std::move(*held), reached); });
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
}

void InboundMessages::DeliverFromBatch(const remoting::UserMessage& ask,
                                       std::function<void(remoting::UserReply)> on_answer) {
  ArrivedMessage arrived = Arrived(ask, ask.grain.kind);
  arrived.on_reply = [io = context_.scoped_io, asked = ask.grain,
                      on_answer = std::move(on_answer)](EncodedReply& answer) {
    Sign(answer, asked);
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
    StatusOr<RemoteMessage> message = inbox_->Decode(arrived);
    if (message.ok()) return (void)DeliverToGrain(ask, *std::move(message));
    refused = message.status();
  }
  EncodedReply refusal{
      .status = Named(context_.options.node_id, refused), .body = {}, .sender = {}};
  arrived.on_reply(refusal);
}

bool InboundMessages::DeliverToGrain(const remoting::UserMessage& wire, RemoteMessage message) {
  if (wire.target_epoch == kIfActive) {
    DeliverIfActive(context_.port, wire.grain, std::move(message));
    return false;
  }
  std::optional<Epoch> expected;
  if (!wire.target_epoch.IsZero()) expected = wire.target_epoch;
  GrainDelivery delivery{GrainDelivery::Outcome::kNotHere, expected.value_or(Epoch())};
  if (!drained_) delivery = context_.port.DeliverToGrain(wire.grain, expected, message);
  if (delivery.outcome == GrainDelivery::Outcome::kAccepted ||
      delivery.outcome == GrainDelivery::Outcome::kRefused) {
    return false;
  }
  if (message.expects_reply() && !(forwards_asks_ && CanBeOvertaken(message))) {
    std::move(message).Fail(NotHere(wire.grain, delivery.epoch));
    return false;
  }
  last_forwarded_ = context_.options.clock->Now();
  caller_.Forward(wire.grain, wire.target_epoch, std::move(message));
  return true;
}

}  // namespace quern::cluster
