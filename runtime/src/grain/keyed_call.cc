#include "grain/keyed_call.h"

#include <exception>
#include <memory>
#include <utility>

#include <absl/cleanup/cleanup.h>
#include <absl/strings/str_cat.h>

#include "base/describe_exception.h"
#include "codec/own_layout.h"
#include "grain/activation.h"
#include "messaging/handler_error.h"
#include "quern/runtime/context.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/utf8.h"
#include "quern/runtime/state.h"
#include "record/record.h"

namespace quern::internal {
namespace {

// An ask with a copy of a message, whose reply stays here.
class CopiedAsk final : public Completion {
 public:
  CopiedAsk(const WireEntry& wire, Envelope& original)
      : wire_(wire),
        slot_(std::make_unique<std::max_align_t[]>(
            wire.signature->reply_slot_bytes / sizeof(std::max_align_t) + 1)),
        envelope_(AllocateEnvelope(*wire.signature, original.index_hint,
                                   ShapeOf(*wire.signature, /*ask=*/true))) {
    envelope_->ask().slot = slot_.get();
    envelope_->ask().completion = this;
    envelope_->ask().deadline = original.deadline();
  }
  ~CopiedAsk() {
    FinishEnvelope(envelope_);  // it answers the ask if the handler has thrown
    wire_.signature->destroy_slot(slot_.get());
    ReleaseAsker(envelope_);
  }
  CopiedAsk(const CopiedAsk&) = delete;
  CopiedAsk& operator=(const CopiedAsk&) = delete;

  Envelope* envelope() const { return envelope_; }

  Status Decode(std::string_view message) {
    envelope_->flags |= Envelope::kBuilt;
    return wire_.decode(message, envelope_->message());
  }

  // Call it after the handler has returned.
  StatusOr<std::string> Reply() const {
    std::string bytes;
    if (Status status = wire_.encode_reply(slot_.get(), &bytes); !status.ok()) return status;
    const WireForm& form = wire_.reply_form;
    if (!form.has_layout || form.schema->count == 0) return bytes;
    return JoinLayout({.layout = OwnLayout::Of(*form.schema).bytes(), .value = bytes});
  }

  void Done() override {}
  bool ReadsCauses() const override { return true; }
  bool MarksHandlerErrors() const override { return true; }

 private:
  const WireEntry& wire_;
  const std::unique_ptr<std::max_align_t[]> slot_;
  Envelope* const envelope_;
};

// Returns true for an error after which a caller tries again.
bool InvitesRetry(const Status& error) {
  return absl::IsUnavailable(error) || absl::IsResourceExhausted(error) ||
         absl::IsDeadlineExceeded(error) || absl::IsCancelled(error);
}

WallTime WallTimeAfter(WallTime now, Duration time) {
  return WallTime(TimeAfter(Time(now.time_since_epoch()), time).time_since_epoch());
}

}  // namespace

bool KeyedCall::HasHeldSave() {
  const Turn* const turn = CurrentTurn();
  if (ClosedGateOf(turn) == nullptr) return false;
  Record& record = *static_cast<Activation*>(turn->cell)->object().record();  // it has a gate
  return record.HoldsSaves() && record.parts().replies().WasWritten(turn->envelope);
}

Status KeyedCall::CheckKind(const Envelope& envelope) const {
  const GrainKind& kind = activation_.kind();
  const auto refuse = [&](const auto&... why) {
    return absl::InvalidArgumentError(
        absl::StrCat("the call has an idempotency key, but grain kind ", kind.kind, why...));
  };
  if (kind.options.keep_replies == Duration::zero()) {
    return refuse(" keeps no replies: host it with the option keep_replies, or send no key");
  }
  const Record* const record = activation_.object().record();
  if (record == nullptr || record->host() == nullptr)
    return refuse(" has no State for its replies");
  const HandlerTable& table = *kind.type.handlers;
  for (uint16_t i = 0; table.defers != nullptr && i < table.count; ++i) {
    if (table.signatures[i] == envelope.signature && !table.defers[i]) return absl::OkStatus();
  }
  return refuse(" answers this message by a Deferred, whose reply cannot be stored");
}

void KeyedCall::RunOnce(Envelope& envelope, Context& context) {
  if (Status able = CheckKind(envelope); !able.ok()) return Answer(envelope, able);
  wire_ = activation_.kind().type.wire->Find(envelope);
  const RequestDigest digest(*wire_, envelope.message());
  const Headers& headers = envelope.extra->headers;
  Clock& clock = activation_.services().clock();
  const GrainOptions& options = activation_.kind().options;
  const KeyedRequest request{
      .id = StoredReplies::IdOf(headers.Find(kCallerHeader), wire_->type_name(),
                                headers.Find(kIdempotencyKeyHeader)),
      .digest = digest.OfBytes(),
      .expires = digest.AddTo(WallTimeAfter(clock.WallNow(), options.keep_replies))};

  StoredReplies& replies = activation_.object().record()->parts().replies();
  const Time patience = TimeAfter(clock.Now(), options.state_timeout);
  if (!replies.AwaitEnd(request.id, std::min(envelope.deadline(), patience))) {
    return Answer(envelope, absl::DeadlineExceededError("the first call with this key still runs"));
  }
  if (const Status& lost = activation_.object().state_lost(); !lost.ok()) {
    return Answer(envelope, AfterEffects(lost));
  }
  StatusOr<std::optional<StoredReply>> stored = replies.FindOrBegin(&envelope, request);
  if (!stored.ok()) return Answer(envelope, stored.status());
  if (stored->has_value()) return Answer(envelope, Repeat(**std::move(stored), digest));

  const absl::Cleanup without_reply = [&] { replies.Forget(&envelope); };
  const std::optional<StatusOr<std::string>> reply = Handle(digest.bytes(), envelope, context);
  if (!reply.has_value()) return;
  if (!InvitesRetry(reply->status()) || context.turn().effects.any() ||
      replies.WasWritten(&envelope)) {
    const std::string bytes =
        reply->ok() ? **reply
                    : std::string(Utf8Prefix(std::string(reply->status().message()), 1024));
    const bool fits = bytes.size() <= kStoredReplyBytesMax;
    replies.End(&envelope,
                fits ? static_cast<uint8_t>(reply->status().code()) : StoredReply::kTooLarge,
                fits ? std::string_view(bytes) : "");
  }
  Answer(envelope, *reply);
}

std::optional<StatusOr<std::string>> KeyedCall::Handle(const std::string& message,
                                                       Envelope& envelope, Context& context) {
  Turn& turn = context.turn();
  const Headers arrived = envelope.extra->headers;
  if (!envelope.is_ask()) turn.effects.Reset(false);
  CopiedAsk copy(*wire_, envelope);
  if (Status decoded = copy.Decode(message); !decoded.ok()) return decoded;
  handler_(activation_.object().self(), copy.envelope(), context);
  if (turn.disposition == Disposition::kFinish) return copy.Reply();
  // The message has got the headers of the handler, and needs its key for the one that answers it.
  const Header with_key[] = {{kIdempotencyKeyHeader, arrived.Find(kIdempotencyKeyHeader)}};
  envelope.extra->headers = envelope.extra->headers.With(with_key).value_or(arrived);
  return std::nullopt;
}

StatusOr<std::string> KeyedCall::Repeat(StoredReply stored, const RequestDigest& digest) const {
  if (!digest.Matches(stored.digest, stored.expires)) {
    return absl::AlreadyExistsError(
        "a call with this idempotency key and other values has run: send its values to get its "
        "reply");
  }
  if (stored.outcome == 0) return std::move(stored.bytes);
  if (stored.outcome < StoredReply::kInterrupted) {
    return AsHandlerError(Status(static_cast<absl::StatusCode>(stored.outcome), stored.bytes));
  }
  return absl::UnknownError(absl::StrCat(
      "the first call with this idempotency key ",
      stored.outcome == StoredReply::kTooLarge
          ? absl::StrCat("has run, but its reply was larger than ", kStoredReplyBytesMax, " bytes")
          : "has saved some of its work, and was interrupted",
      "; it is not run again: read the state of ", activation_.Path()));
}

void KeyedCall::Answer(Envelope& envelope, const StatusOr<std::string>& reply) const {
  if (!envelope.is_ask()) {
    if (!reply.ok()) ReportFailedTell(envelope, reply.status());
    return;
  }
  if (!reply.ok()) {
    FailAsk(&envelope, reply.status());
  } else if (ClaimReply(&envelope)) {
    void* const slot = envelope.ask().slot;
    if (const std::exception_ptr thrown = Caught([&] { wire_->decode_reply(*reply, slot); })) {
      envelope.signature->construct_error(slot,
                                          DescribeException(thrown, "the Codec of the reply"));
    }
    FinishReply(&envelope);
  }
}

}  // namespace quern::internal
