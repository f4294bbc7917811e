#include "quern/runtime/internal/encoded_target.h"

#include <string>

#include "actor/actor_cell.h"
#include "messaging/envelope_extra.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/guarded_call.h"
#include "quern/runtime/system.h"
#include "routing/router_cell.h"
#include "system/actor_refs.h"
#include "system/inbound_message.h"
#include "system/system_core.h"

namespace quern::internal {
namespace {

// The refusal of an ask is its reply.
Status PostTo(Cell& cell, Envelope* envelope, bool is_ask) {
  const TellResult result = cell.Post(envelope);
  if (is_ask || result == TellResult::kAccepted) return absl::OkStatus();
  const std::string text = "tell " + cell.Path() + ": " + std::string(TellResultName(result));
  return result == TellResult::kFull ? absl::ResourceExhaustedError(text)
                                     : absl::UnavailableError(text);
}

}  // namespace

StatusOr<EncodedTarget> EncodedTarget::Find(System& system, std::string_view target) {
  SystemCore* const core = system.core();
  const size_t slash = target.find('/');
  if (slash == std::string_view::npos) {
    return absl::InvalidArgumentError("\"" + std::string(target) +
                                      "\" is no target: write KIND/KEY for a grain, KIND/NAME for "
                                      "a named actor, /PATH for an actor");
  }
  if (slash == 0) {
    CellPtr<Cell> cell = FindLocal(*core, {.path = std::string(target)});
    if (!cell) return absl::NotFoundError("no actor at " + std::string(target));
    const ActorNode* const actor = AsActor(cell.get());
    const WireTable* const wire =
        actor != nullptr ? actor->actor_class().wire : static_cast<RouterCell&>(*cell).wire();
    return EncodedTarget(core, std::move(cell), wire);
  }
  const GrainId id(target.substr(0, slash), target.substr(slash + 1));
  if (Status valid = id.Validate(); !valid.ok()) return valid;
  const GrainKind* const kind = core->grain_kinds().Find(id.kind);
  if (kind == nullptr)
    return absl::NotFoundError("no grains of kind " + id.kind + " are hosted here");
  const WireTable* const wire = kind->type.wire;
  return EncodedTarget(core, GrainProxy(core, *wire, id.kind, id.key), wire);
}

EncodedTarget EncodedTarget::OfGrain(System& system, const WireTable& messages, const GrainId& id) {
  SystemCore* const core = system.core();
  return EncodedTarget(core, GrainProxy(core, messages, id.kind, id.key), &messages);
}

const GrainOptions* EncodedTarget::OptionsOfKind(System& system, std::string_view kind) {
  const GrainKind* const grains = system.core()->grain_kinds().Find(kind);
  return grains == nullptr ? nullptr : &grains->options;
}

const WireTable* EncodedTarget::MessagesOfKind(System& system, std::string_view kind) {
  SystemCore& core = *system.core();
  if (const GrainKind* grains = core.grain_kinds().Find(kind)) return grains->type.wire;
  const auto actors = core.actor_kinds().Find(kind);
  return actors.has_value() ? actors->wire : nullptr;
}

StateStore* EncodedTarget::StoreOfKind(System& system, std::string_view kind) {
  const GrainKind* const grains = system.core()->grain_kinds().Find(kind);
  return grains == nullptr ? nullptr : grains->state_store;
}

StatusOr<Explanation> EncodedTarget::Explain(Duration timeout) const {
  return ExplainRef(core_, cell_.get(), timeout);
}

Status EncodedTarget::Send(const WireEntry& type, InboundMessage message) const {
  const bool is_ask = message.on_reply != nullptr;
  ArrivedMessage arrived{wire_->kind,    type.type_name(),   message.body,    message.deadline,
                         message.sender, message.call_chain, message.headers, message.asker};
  if (is_ask) {
    arrived.on_reply = [on_reply = std::move(message.on_reply)](EncodedReply& reply) mutable {
      reply.status =
          WithoutCause(WithoutReceiverCauses(std::move(reply.status)), ErrorCause::kFromHandler);
      on_reply(reply);
    };
  }
  const InboundType inbound{wire_->kind, &type, static_cast<uint16_t>(&type - wire_->entries)};
  StatusOr<RemoteMessage> decoded = DecodeInbound(*core_, inbound, arrived);
  if (!decoded.ok()) return decoded.status();
  return PostTo(*cell_.get(), (*std::move(decoded)).release(), is_ask);
}

Status EncodedTarget::Ask(const WireEntry& type, DirectAsk ask) const {
  const SenderStamp no_sender;
  const bool is_ask = ask.on_reply != nullptr;
  ArrivedMessage arrived{wire_->kind, type.type_name(), ask.body, ask.deadline, no_sender,
                         {},          ask.headers,      ask.asker};
  arrived.on_reply = std::move(ask.on_reply);
  const InboundType inbound{wire_->kind, &type, static_cast<uint16_t>(&type - wire_->entries),
                            ask.reply_as_json};
  StatusOr<RemoteMessage> decoded = DecodeInbound(*core_, inbound, arrived);
  if (!decoded.ok()) return decoded.status();
  Envelope* const envelope = (*std::move(decoded)).release();
  StatusOr<Credit> credit;
  if (const auto thrown = ThrownBy([&] { credit = ask.complete(envelope->message()); }))
    credit = absl::InvalidArgumentError("a Codec has thrown: " + *thrown);
  if (!credit.ok()) {
    DropEnvelope(envelope, credit.status());
    return credit.status();
  }
  envelope->extra->credit = *std::move(credit);
  if (type.signature->is_read) envelope->extra->max_age = ask.max_age;
  return PostTo(*cell_.get(), envelope, is_ask);
}

}  // namespace quern::internal
