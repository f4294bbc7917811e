#include "system/inbound_message.h"

#include <array>
#include <cstddef>
#include <exception>
#include <memory>
#include <string>
#include <utility>

#include "ask/answer_wait.h"
#include "base/describe_exception.h"
#include "cell/turn.h"
#include "grain/grain_host.h"
#include "grain/wake_state.h"
#include "messaging/call_chain.h"
#include "messaging/envelope_extra.h"
#include "messaging/prefetch.h"
#include "network/codec_scope.h"
#include "network/wire_layouts.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/json_writer.h"
#include "quern/runtime/internal/reused_memory.h"
#include "quern/runtime/internal/short_text.h"
#include "quern/runtime/logger.h"
#include "system/system_core.h"

namespace quern::internal {
namespace {

// How the program of an asker differs from this one in the type of the reply.
struct ToAsker {
  TranslationPtr translation = nullptr;  // null if it has the same layout
  WireSort sort = WireSort::kAny;        // kAny unless it has another sign
};

// Receives the reply to an ask from a peer. Provides memory for the reply, encodes it and passes it
// on, all on the replier's thread.
//
// Either Done() or a successful GiveUp() ends the ask. The last user of this object releases the
// asker's side of the envelope, so GiveUp() may access the envelope while Done() runs.
class InboundAsk final : public Completion, public RemoteAsker {
 public:
  InboundAsk(CellServices& services, Envelope* envelope, const InboundType& type, ToAsker to_asker,
             ArrivedMessage& message)
      : services_(services),
        envelope_(envelope),
        wire_(type.entry),
        as_json_(type.reply_as_json),
        to_asker_(std::move(to_asker.translation)),
        sort_of_asker_(to_asker.sort),
        checks_enums_(wire_->reply_form.may_hide_names && !message.layouts.empty()),
        on_reply_(std::move(message.on_reply)),
        slot_(HasSmallSlot() ? small_slot_.data()
                             : AllocateSmall(wire_->signature->reply_slot_bytes)) {}
  ~InboundAsk() override {
    if (!given_up_) ReleaseAsker(envelope_);
    if (!HasSmallSlot()) FreeSmall(slot_, wire_->signature->reply_slot_bytes);
  }

  // Makes `asker` the asker of its envelope, and keeps it alive until the ask has ended.
  static void Begin(const std::shared_ptr<InboundAsk>& asker) {
    asker->envelope_->ask().slot = asker->slot_;
    asker->envelope_->ask().completion = asker.get();
    asker->self_ = asker;
  }

  [[gnu::flatten]] void Done() override {
    const std::shared_ptr<InboundAsk> self = std::move(self_);
    const Scratch<EncodedReply> scratch;
    EncodedReply& reply = *scratch;
    reply.body.clear();
    reply.sender.grain.kind.clear();
    reply.sender.grain.key.clear();
    reply.sender.epoch = {};
    reply.sender.actor_id = 0;
    const std::exception_ptr thrown = Caught([&] { reply.status = Encode(&reply.body); });
    if (thrown != nullptr) [[unlikely]] {
      reply.status = DescribeException(thrown, "the Codec of the reply");
      reply.body.clear();
    }
    if (checks_enums_ && reply.status.ok()) CheckEnums(reply);
    if (to_asker_ != nullptr && reply.status.ok()) Translate(reply);
    if (sort_of_asker_ != WireSort::kAny && reply.status.ok()) CheckSign(reply);
    wire_->signature->destroy_slot(slot_);
    if (Turn* turn = CurrentTurn(); turn != nullptr) turn->cell->FillSender(&reply.sender);
    on_reply_(reply);
    if (reply.body.capacity() > kScratchBytesKept) std::string().swap(reply.body);
  }

  // The asker's own node decides.
  bool ReadsCauses() const override { return true; }
  bool MarksHandlerErrors() const override { return true; }

  void GiveUp() override {
    if (!GiveUpAsk(envelope_, services_)) return;
    given_up_ = true;
    const std::shared_ptr<InboundAsk> self = std::move(self_);
  }

 private:
  bool HasSmallSlot() const { return wire_->signature->reply_slot_bytes <= sizeof small_slot_; }

  Status Encode(std::string* out) const {
    if (as_json_ == nullptr) [[likely]]
      return wire_->encode_reply(slot_, out);
    const Status& status = StatusInSlot(slot_);
    return status.ok() ? AppendJsonOfValue(*as_json_, wire_->reply_value(slot_), out) : status;
  }

  [[gnu::noinline]] void CheckEnums(EncodedReply& reply) const {
    if (as_json_ != nullptr) return;
    const Status named = CheckEnumValues(*wire_->reply_form.schema, reply.body);
    if (named.ok()) return;
    reply.body.clear();
    reply.status =
        absl::UnknownError("the handler has run, but its reply " + std::string(named.message()));
  }

  [[gnu::noinline]] void Translate(EncodedReply& reply) const {
    const std::string own = std::exchange(reply.body, {});
    bool dropped = false;
    const Status applied = to_asker_->Apply(own, &reply.body, &dropped);
    if (applied.ok()) return;
    reply.body.clear();
    reply.status = absl::DataLossError("the handler has run, but the asker's program " +
                                       std::string(applied.message()));
  }

  [[gnu::noinline]] void CheckSign(EncodedReply& reply) const {
    const Status fits = CheckWireValue(SortOfReply(*wire_), sort_of_asker_, reply.body);
    if (fits.ok()) return;
    reply.body.clear();
    reply.status =
        absl::DataLossError("the handler has run, but its reply " + std::string(fits.message()));
  }

  CellServices& services_;
  Envelope* const envelope_;
  const WireEntry* const wire_;
  const JsonShape* const as_json_;
  const TranslationPtr to_asker_;  // null if the asker has the same layout of the reply
  const WireSort sort_of_asker_;   // kAny unless it has another sign
  const bool checks_enums_;        // the asker is a program that reads them by name
  absl::AnyInvocable<void(EncodedReply&)> on_reply_;
  alignas(std::max_align_t) std::array<char, 48> small_slot_;
  void* const slot_;
  bool given_up_ = false;
  std::shared_ptr<InboundAsk> self_;
};

// Reports two types that were given one name. Bare numbers are refused by their sender instead.
void WarnOfNamesakes(Logger& logger, const WireTable& wire, const WireEntry& first) {
  if (IsBareNumber(first)) return;
  for (const WireEntry* later = &first + 1; later < wire.entries + wire.count; ++later) {
    if (later->type_name() != first.type_name()) continue;
    logger.Log(LogLevel::kWarn,
               "two messages of a protocol look alike between nodes; give one of them another name",
               {{"kind", wire.kind},
                {"sent", later->signature->message_name},
                {"arrives_as", first.signature->message_name}});
  }
}

[[gnu::noinline]] Status NotHandled(const WireEntry& entry, const Status& why) {
  const std::string text = std::string(why.message()) + "; the request " +
                           std::string(entry.type_name()) + " was not handled";
  return BlameReceiver(WithCausesOf(absl::DataLossError(text), why));
}

// Constructs the message at `memory`, even if it fails.
Status DecodeMessage(SystemCore& core, const WireEntry& entry, std::string_view body,
                     void* memory) {
  const CodecScope scope(core);
  Status decoded;
  const std::exception_ptr thrown = Caught([&] { decoded = entry.decode(body, memory); });
  if (thrown != nullptr) [[unlikely]] {
    decoded = DescribeException(thrown, "the Codec of " + std::string(entry.type_name()));
  }
  return decoded.ok() ? decoded : NotHandled(entry, decoded);
}

// Implements DecodeInbound() for a body that this program reads as it is.
StatusOr<RemoteMessage> MakeInbound(SystemCore& core, const InboundType& type,
                                    ArrivedMessage& message, std::string_view body,
                                    ToAsker to_asker) {
  const WireEntry* const entry = type.entry;
  const bool ask = static_cast<bool>(message.on_reply);
  Envelope* envelope =
      AllocateEnvelope(*entry->signature, type.index, ShapeOf(*entry->signature, ask));
  const Status decoded = DecodeMessage(core, *entry, body, envelope->message());
  envelope->flags |= Envelope::kBuilt;
  if (!decoded.ok()) {
    // The caller reports the error to the peer. The envelope is dropped without an answer.
    if (ask) envelope->ask_state.store(Envelope::kClaimed | Envelope::kAskerGone);
    DropEnvelope(envelope, absl::OkStatus());
    return decoded;
  }
  EnvelopeExtra& extra = ExtraOf(*envelope);
  PrefetchNextBlock(envelope->size_class,
                    ask ? sizeof(Envelope) + sizeof(AskBlock) : kBlockBytes[0]);
  PrefetchNextBlock(BlockClassFor(sizeof(EnvelopeExtra)), sizeof(EnvelopeExtra));
  if (!message.sender.grain.kind.empty()) {
    extra.sender.grain = message.sender.grain;
    extra.is_fenced = !message.sender.epoch.IsZero();
  }
  extra.sender.epoch = message.sender.epoch;
  extra.sender.actor_id = message.sender.actor_id;
  extra.headers = message.headers;
  extra.wire = entry;
  extra.credit = std::move(message.credit);
  extra.ComesTo(core, type.kind);
  if (ask) {
    envelope->ask().deadline = message.deadline;
    envelope->ask().chain = CallChain::FromPaths(message.call_chain);
    const auto asker =
        SharedInBlock<InboundAsk>(core, envelope, type, std::move(to_asker), message);
    InboundAsk::Begin(asker);
    if (message.asker != nullptr) *message.asker = asker;
  }
  return RemoteMessage(envelope);
}

// Implements DecodeInbound() for a message of a program whose types differ from this one's.
[[gnu::noinline]] StatusOr<RemoteMessage> MakeTranslated(SystemCore& core, const InboundType& type,
                                                         ArrivedMessage& message) {
  const StatusOr<PeerLayouts> peer = PeerLayouts::Read(*type.entry, message.layouts);
  if (!peer.ok()) return NotHandled(*type.entry, peer.status());
  const auto refuse = [&](const char* what, const Status& why) {
    return NotHandled(*type.entry, Reworded(why, what + std::string(why.message())));
  };
  const WireSort reply = SortOfReply(*type.entry);
  if (Status same = CheckWireSorts(reply, peer->reply_sort); message.on_reply && !same.ok())
    return refuse("the reply ", same);
  if (Status fits = CheckWireValue(peer->message_sort, SortOfMessage(*type.entry), message.body);
      !fits.ok())
    return refuse("the message ", fits);
  std::string_view body = message.body;
  std::string translated;
  std::string original;
  if (type.entry->message_form.has_layout && body.starts_with(kLayoutTag)) {
    original = body;  // a node has forwarded it with the layout of its first sender
  } else if (peer->message != nullptr) {
    bool dropped = false;
    const Status applied = peer->message->Apply(body, &translated, &dropped);
    if (!applied.ok()) return NotHandled(*type.entry, applied);
    if (dropped) original = JoinLayout({.layout = peer->message_layout, .value = body});
    body = translated;
  }
  StatusOr<RemoteMessage> made = MakeInbound(
      core, type, message, body,
      {peer->reply, DifferInSign(reply, peer->reply_sort) ? peer->reply_sort : WireSort::kAny});
  if (made.ok() && !original.empty()) {
    made->get()->extra->original = std::make_unique<const std::string>(std::move(original));
  }
  return made;
}

}  // namespace

StatusOr<InboundType> FindInboundType(SystemCore& core, std::string_view kind,
                                      std::string_view type_name) {
  bool has_kind = false;
  InboundType type;
  const auto has_type = [&](std::string_view lasting_kind, const WireTable& wire) {
    has_kind = true;
    const WireEntry* const entry = wire.FindType(type_name);
    if (entry == nullptr) return false;
    WarnOfNamesakes(core.logger(), wire, *entry);
    type = {lasting_kind, entry, static_cast<uint16_t>(entry - wire.entries)};
    return true;
  };
  const GrainKind* const grain = core.grain_kinds().Find(kind);
  if (grain != nullptr && has_type(grain->kind, *grain->type.wire)) return type;
  if (grain != nullptr && has_type(grain->kind, WakeStateWire())) return type;
  if (grain != nullptr && has_type(grain->kind, LockWire())) return type;
  const auto actor = core.actor_kinds().Find(kind);
  if (actor.has_value() && has_type(actor->wire->kind, *actor->wire)) return type;
  const WireTable* const travelled = core.travelled_apis().Find(kind, type_name, &has_kind);
  if (travelled != nullptr && has_type(travelled->kind, *travelled)) return type;
  if (!has_kind) return absl::NotFoundError("kind " + std::string(kind) + " is not hosted here");
  return WithCause(absl::NotFoundError("kind " + std::string(kind) + " has no handler for " +
                                       std::string(type_name) +
                                       "; this node may run an older program than the sender"),
                   ErrorCause::kReceiverTooOld);
}

[[gnu::flatten]] StatusOr<RemoteMessage> DecodeInbound(SystemCore& core, const InboundType& type,
                                                       ArrivedMessage& message) {
  const bool is_alike =
      message.layouts.empty() || IsSameText(message.layouts, LayoutsOf(*type.entry));
  if (!is_alike || message.body.starts_with(kLayoutTag)) [[unlikely]] {
    return MakeTranslated(core, type, message);
  }
  return MakeInbound(core, type, message, message.body, {});
}

}  // namespace quern::internal
