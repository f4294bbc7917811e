// Implements RemoteMessage, the handle through which a network layer owns an envelope.

#include <exception>
#include <memory>
#include <span>
#include <string>
#include <utility>

#include "base/describe_exception.h"
#include "cell/mailbox_cell.h"
#include "cell/turn.h"
#include "messaging/ask_outcome.h"
#include "messaging/call_chain.h"
#include "messaging/envelope_extra.h"
#include "messaging/route_load.h"
#include "network/codec_scope.h"
#include "network/proxy_cell.h"
#include "network/services.h"
#include "network/wire_layouts.h"
#include "quern/runtime/internal/delivery_fence.h"
#include "quern/runtime/internal/foreign_epoch.h"
#include "quern/runtime/internal/returned_messages.h"
#include "quern/runtime/internal/sender_epochs.h"
#include "quern/runtime/internal/wire_namesakes.h"
#include "quern/runtime/network_port.h"

namespace quern {

using internal::Envelope;
using internal::EnvelopeExtra;
using internal::NetworkServices;

namespace {

// Every message that a network layer gets was stamped by a proxy or by Decode(), so it has an
// EnvelopeExtra.
const EnvelopeExtra& Extra(const Envelope* envelope) { return *envelope->extra; }

NetworkServices& ServicesOf(const Envelope* envelope) {
  const EnvelopeExtra& extra = Extra(envelope);
  return static_cast<NetworkServices&>(extra.target ? extra.target->services() : *extra.receiver());
}

// Constructs the reply, or an error, in the slot of the ask.
void DecodeReply(Envelope* envelope, std::string_view bytes) {
  void* const slot = envelope->ask().slot;
  const internal::CodecScope scope(ServicesOf(envelope).core());
  const std::exception_ptr thrown =
      internal::Caught([&] { Extra(envelope).wire->decode_reply(bytes, slot); });
  if (thrown == nullptr) return;
  const Status why = internal::DescribeException(thrown, "the Codec of the reply");
  envelope->signature->construct_error(slot, absl::DataLossError(why.message()));
}

}  // namespace

RemoteMessage& RemoteMessage::operator=(RemoteMessage&& other) noexcept {
  // Fails the former message at the end.
  const RemoteMessage former(std::exchange(envelope_, std::exchange(other.envelope_, nullptr)));
  return *this;
}

RemoteMessage::~RemoteMessage() {
  if (envelope_ != nullptr)
    std::move(*this).Fail(absl::AbortedError("the message was dropped without an answer"));
}

std::string_view RemoteMessage::type_name() const { return Extra(envelope_).wire->type_name(); }

std::string_view RemoteMessage::kind() const {
  const EnvelopeExtra& extra = Extra(envelope_);
  return extra.target ? static_cast<const internal::ProxyCell&>(*extra.target).kind()
                      : extra.kind();
}

bool RemoteMessage::expects_reply() const { return envelope_->is_ask(); }

Time RemoteMessage::deadline() const { return envelope_->deadline(); }

const SenderStamp& RemoteMessage::sender() const { return Extra(envelope_).sender; }

// The paths are computed at the first call.
const std::vector<std::string>& RemoteMessage::call_chain() const {
  std::vector<std::string>& paths = envelope_->extra->call_chain;
  if (paths.empty()) CopyCallChain(&paths);
  return paths;
}

void RemoteMessage::CopyCallChain(std::vector<std::string>* paths) const {
  const internal::CallChain* chain = envelope_->is_ask() ? envelope_->ask().chain : nullptr;
  if (chain == nullptr) return paths->clear();
  chain->CopyPaths(paths);
}

const Headers& RemoteMessage::headers() const { return Extra(envelope_).headers; }

uint64_t RemoteMessage::ask_number() const {
  internal::AskBlock& ask = envelope_->ask();
  if (internal::NetworkNumberOf(ask) == 0) ask.SetNumber(ServicesOf(envelope_).NextAskNumber());
  return ask.number();
}

bool RemoteMessage::given_up() const {
  return envelope_->is_ask() &&
         (envelope_->ask_state.load(std::memory_order_relaxed) & Envelope::kGivenUp) != 0;
}

const std::string* RemoteMessage::layouts() const {
  const std::string& layouts = internal::LayoutsOf(*Extra(envelope_).wire);
  return layouts.empty() ? nullptr : &layouts;
}

void RemoteMessage::Encode(std::string* out) const {
  const EnvelopeExtra& extra = Extra(envelope_);
  if (extra.original != nullptr) [[unlikely]] {
    out->append(*extra.original);
    return;
  }
  extra.wire->encode(envelope_->view(), out);
}

void RemoteMessage::Complete(std::string_view encoded_reply, const SenderStamp& from) && {
  internal::CompleteAsk(std::move(*this), encoded_reply, from, [](const Epoch&) { return false; });
}

void internal::CompleteAsk(RemoteMessage message, std::string_view encoded_reply,
                           const SenderStamp& from,
                           absl::FunctionRef<bool(const Epoch& successor)> ended_in_order) {
  Envelope* envelope = std::move(message).release();
  if (envelope->is_ask()) {
    EpochGuard& epochs = ServicesOf(envelope).sender_epochs();
    Status fresh = epochs.Check(from);
    if (!fresh.ok() && !ended_in_order(epochs.Highest(from.grain))) {
      internal::DropEnvelope(envelope, std::move(fresh));
      return;
    }
    if (internal::ClaimReply(envelope)) {
      DecodeReply(envelope, encoded_reply);
      internal::FinishReply(envelope);
    }
  }
  internal::FinishEnvelope(envelope);
}

bool internal::HasHeardFromSuccessor(const RemoteMessage& message) {
  const SenderStamp& from = message.sender();
  return !from.grain.kind.empty() && !from.epoch.IsZero() && !IsForeign(from.epoch) &&
         ServicesOf(message.get()).sender_epochs().HighestHeard(from.grain) > from.epoch;
}

void internal::SetSenderEpoch(RemoteMessage& message, const Epoch& epoch) {
  message.get()->extra->sender.epoch = epoch;
}

void internal::FenceAtDelivery(RemoteMessage& message) {
  EnvelopeExtra& extra = *message.get()->extra;
  extra.is_fenced = !extra.sender.grain.kind.empty() && !extra.sender.epoch.IsZero();
}

void RemoteMessage::Fail(Status status) && {
  Envelope* envelope = std::move(*this).release();
  if (!envelope->is_ask()) {
    const bool stopping = ServicesOf(envelope).stopping();
    ServicesOf(envelope).dead_letters().Add(
        *envelope, stopping ? DeadLetterReason::kSystemStopping : DeadLetterReasonOf(status),
        Extra(envelope).TargetName(), std::string(status.message()));
  }
  if (internal::RouteLoad* load = internal::RouteLoad::Of(*envelope);
      load != nullptr && absl::IsDeadlineExceeded(status)) {
    load->TimedOut(ServicesOf(envelope).clock().Now());
  }
  internal::DropEnvelope(envelope, std::move(status));
}

void internal::KeepEncoded(RemoteMessage& message, std::string body) {
  message.get()->extra->original = std::make_unique<const std::string>(std::move(body));
}

[[gnu::noinline]] static Status CheckBareNumber(const EnvelopeExtra& extra) {
  using internal::ProxyCell, internal::WireEntry, internal::WireTable;
  const WireEntry& own = *extra.wire;
  const WireTable& table = *static_cast<const ProxyCell&>(*extra.target).wire();
  for (const WireEntry& other : std::span(table.entries, table.count)) {
    if (other.signature == own.signature) break;
    if (!IsBareNumber(other) || other.type_name() != own.type_name()) continue;
    return absl::InvalidArgumentError(
        "send " + std::string(own.signature->message_name) + " to " + extra.target->Path() +
        ": another node would take it for the message " +
        std::string(other.signature->message_name) + ", because both are named " +
        std::string(own.type_name()) + " on the wire; wrap one of them in a struct");
  }
  return absl::OkStatus();
}

// A message without a target has come from another node, so it is the first of its name.
Status internal::CheckNamesakes(const RemoteMessage& message) {
  const EnvelopeExtra& extra = Extra(message.get());
  return IsBareNumber(*extra.wire) && extra.target ? CheckBareNumber(extra) : absl::OkStatus();
}

Status internal::CheckEnumNames(const RemoteMessage& message, std::string_view body) {
  const EnvelopeExtra& extra = Extra(message.get());
  const WireForm& form = extra.wire->message_form;
  if (!form.may_hide_names || extra.original != nullptr) return absl::OkStatus();
  const Status named = CheckEnumValues(*form.schema, body);
  return named.ok() ? named : CannotStore("the message " + std::string(message.type_name()), named);
}

internal::KnownGrain* internal::KnownGrainOf(const RemoteMessage& message, const GrainId& target) {
  const CellPtr<Cell>& proxy = Extra(message.get()).target;
  KnownGrain* const known = proxy ? static_cast<ProxyCell&>(*proxy).known_grain() : nullptr;
  return known != nullptr && &known->id == &target ? known : nullptr;
}

bool internal::AskerContinues(const RemoteMessage& message) {
  return (message.get()->flags & kAskerContinuesFlag) != 0;
}

// An ask that was forwarded, or held until a save, has another chain than the present turn.
bool internal::AskerStandsStill(const RemoteMessage& ask) {
  if (!ask.expects_reply() || AskerContinues(ask)) return false;
  const CallChain* const chain = ask.get()->ask().chain;
  const Turn* const turn = CurrentTurn();
  if (turn == nullptr) return chain == nullptr && SenderIdOf(*ask.get()) == 0;
  return chain != nullptr && chain == turn->inner_chain && !turn->in_group && !turn->has_group &&
         !turn->cell->reentrant();
}

std::string_view internal::KindAskedByPeer(const RemoteMessage& message) {
  return Extra(message.get()).kind();
}

void internal::SetAskerContinues(RemoteMessage& message) {
  message.get()->flags |= kAskerContinuesFlag;
}

}  // namespace quern
