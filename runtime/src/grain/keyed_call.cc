#include "grain/keyed_call.h"

#include <algorithm>
#include <chrono>
#include <exception>
#include <utility>

#include <absl/cleanup/cleanup.h>
#include <absl/strings/str_cat.h>

#include "base/describe_exception.h"
#include "cell/disposition.h"
#include "codec/value_digest.h"
#include "grain/activation.h"
#include "grain/copied_ask.h"
#include "grain/grain_proxy.h"
#include "grain/nested_calls.h"
#include "grain/step_receiver.h"
#include "grain/stored_answer.h"
#include "grain/unkeyed_calls.h"
#include "messaging/handler_error.h"
#include "quern/runtime/context.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/handler_access.h"
#include "quern/runtime/state.h"
#include "record/record.h"

namespace quern::internal {
namespace {

// The clocks of the sender and the receiver of a derived key are assumed to differ by less.
constexpr Duration kKeyClockSkewMax = std::chrono::seconds(5);

}  // namespace

bool KeyedCall::HasHeldSave() {
  const Turn* const turn = CurrentTurn();
  if (ClosedGateOf(turn) == nullptr) return false;
  if (turn->output->load(std::memory_order_acquire)->in_transaction()) return true;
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
  if (ReturnsReply(kind, envelope.signature)) return absl::OkStatus();
  return refuse(" answers this message by a Deferred, whose reply cannot be stored");
}

StoredReplies& KeyedCall::replies() const {
  return activation_.object().record()->parts().replies();
}

void KeyedCall::RunOnce(Envelope& envelope, Context& context) {
  const WallTime now = activation_.services().clock().WallNow();
  wire_ = activation_.kind().type.wire->Find(envelope);
  // Waiting for a workflow and cancelling it may be repeated anyway.
  if (!ReturnsReply(activation_.kind(), envelope.signature) &&
      activation_.kind().type.wire->FindType(kDescribeWorkflow) != nullptr) {
    return handler_(activation_.object().self(), &envelope, context);
  }
  const bool has_own_key = !envelope.extra->headers.Find(kIdempotencyKeyHeader).empty();
  if (wire_ != nullptr && !(has_own_key && CheckKind(envelope).ok())) {
    if (auto key = StepKey::Of(envelope, activation_.grain_id(), wire_->type_name()))
      return StepReceiver(activation_, handler_, *wire_, *std::move(key)).Run(envelope, context);
  }
  if (has_own_key) {
    if (Status able = CheckKind(envelope); !able.ok()) return Answer(envelope, able);
    digest_.emplace(*wire_, envelope.message());
  } else {
    if (wire_ != nullptr)
      derived_ = DerivedKey::Of(envelope, activation_.grain_id(), wire_->type_name());
    if (!derived_ || derived_->expires < now || !CheckKind(envelope).ok()) {
      if (derived_ && derived_->sent_since) return Answer(envelope, CannotRepeat());
      const auto run = [&] { handler_(activation_.object().self(), &envelope, context); };
      const bool may_repeat =
          wire_ != nullptr && UnkeyedCalls::IsMarked(envelope, activation_.grain_id(), *wire_);
      return may_repeat ? UnkeyedCalls().Run(context.turn(), run) : run();
    }
  }
  const KeyedRequest request = RequestOf(envelope, now);
  NestedCalls nested(activation_, request, now,
                     [&](std::string note) { return replies().Note(&envelope, std::move(note)); });
  const absl::Cleanup without_reply = [&] { replies().Forget(&envelope); };
  if (const auto answer = Begin(envelope, request, nested)) return Answer(envelope, *answer);
  Handle(envelope, context, nested);
}

KeyedRequest KeyedCall::RequestOf(const Envelope& envelope, WallTime now) const {
  const WallTime expires = WallTimeAfter(now, activation_.kind().options.keep_replies);
  if (derived_)
    return {.id = derived_->id,
            .digest = WithSortOfReply(0, *wire_),
            .expires = std::min(expires, derived_->expires)};
  const Headers& headers = envelope.extra->headers;
  return {.id = StoredReplies::IdOf(headers.Find(kCallerHeader), wire_->type_name(),
                                    headers.Find(kIdempotencyKeyHeader)),
          .digest = WithSortOfReply(digest_->OfNames(), *wire_),
          .expires = digest_->AddTo(expires)};
}

std::optional<StatusOr<std::string>> KeyedCall::Begin(Envelope& envelope,
                                                      const KeyedRequest& request,
                                                      NestedCalls& nested) {
  const Time patience =
      TimeAfter(activation_.services().clock().Now(), activation_.kind().options.state_timeout);
  if (!replies().AwaitEnd(request.id, std::min(envelope.deadline(), patience))) {
    return absl::DeadlineExceededError("the first call with this key still runs");
  }
  if (const Status& lost = activation_.object().state_lost(); !lost.ok()) return AfterEffects(lost);
  StatusOr<std::optional<StoredReply>> found = replies().FindOrBegin(&envelope, request);
  if (!found.ok()) return found.status();
  if (!found->has_value()) {
    if (MayHaveForgotten()) return CannotRepeat();
    return std::nullopt;
  }
  StoredReply& stored = **found;
  if (stored.outcome == StoredReply::kErased) {  // so is its digest
    return absl::UnknownError(absl::StrCat("the first call with this idempotency key has run, and ",
                                           activation_.Path(),
                                           " was erased with its reply; it is not run again"));
  }
  if (digest_ && !digest_->Matches(stored.digest, stored.expires)) {
    return absl::AlreadyExistsError(
        "a call with this idempotency key and other values has run: send its values to get its "
        "reply");
  }
  if (stored.outcome == 0 && envelope.is_ask()) {
    if (const Status fits = CheckStoredSort(stored, *wire_); !fits.ok()) {
      return absl::DataLossError(
          absl::StrCat("the first call with this idempotency key has run at ", activation_.Path(),
                       ", and is not run again, but its stored reply ", fits.message()));
    }
  }
  if (stored.outcome != StoredReply::kResumable) return Repeat(std::move(stored));
  if (!nested.Resume(stored.bytes)) return CannotRepeat();
  replies().BeginAgain(&envelope, request);
  return std::nullopt;
}

bool KeyedCall::MayHaveForgotten() const {
  if (!derived_ || !derived_->sent_since) return false;
  const Duration kept = activation_.kind().options.keep_replies;
  const WallTime kept_until =
      std::min(derived_->expires,
               WallTimeAfter(*derived_->sent_since, kept - std::min(kept / 10, kKeyClockSkewMax)));
  return kept_until <=
         std::max(activation_.services().clock().WallNow(), replies().dropped_until());
}

// The sender of a derived key may pass the error on with other advice, so it gets only the reason.
Status KeyedCall::WithRetryAdvice(const Status& error, Reason reason) const {
  // The two reasons belong to DEADLINE_EXCEEDED.
  Status marked = absl::IsDeadlineExceeded(error) ? WithReason(error, reason) : error;
  if (derived_ || !InvitesRetry(error)) return marked;
  const char* const advice = reason == Reason::kFinal
                                 ? "the error is final: read the state to learn what was done"
                                 : "a retry is safe, and continues the call";
  return Reworded(marked, absl::StrCat(error.message(), "; with this idempotency key ", advice));
}

Status KeyedCall::CannotRepeat() const {
  return WithRetryAdvice(
      absl::DeadlineExceededError("an earlier attempt may have run at " + activation_.Path() +
                                  ", and cannot be deduplicated"),
      Reason::kFinal);
}

void KeyedCall::Handle(Envelope& envelope, Context& context, NestedCalls& nested) {
  Turn& turn = context.turn();
  const Headers arrived = envelope.extra->headers;
  if (!envelope.is_ask()) turn.effects.Reset(false);
  // Filters run for each retry anyway, so their effects do not keep the handler from running again.
  turn.effects.Restore(/*acted=*/false, /*asked=*/turn.effects.any() || nested.has_sent());
  CopiedAsk copy(*wire_, envelope);
  if (derived_) {
    copy.TakeMessage();
    if (!activation_.kind().type.handlers->KeepsMessage(envelope))
      envelope.flags |= Envelope::kTaken;
  } else if (Status decoded = copy.Decode(digest_->bytes()); !decoded.ok()) {
    return Answer(envelope, decoded);
  }
  state_before_ = DigestOfState(envelope);
  turn.keys = &nested;
  const std::exception_ptr thrown =
      Caught([&] { handler_(activation_.object().self(), copy.envelope(), context); });
  turn.keys = nullptr;
  if (thrown != nullptr) {
    End(envelope, turn, nullptr, nested).IgnoreError();
    std::rethrow_exception(thrown);
  }
  if (turn.disposition != Disposition::kFinish) {
    if (derived_) copy.ReturnMessage();
    return PassOn(envelope, turn, arrived, nested);
  }
  const Status result = End(envelope, turn, &copy, nested);
  result.ok() ? copy.AnswerOriginal() : Answer(envelope, result);
}

// A key of the caller stores its reply anyway, unless that is a transient error.
bool KeyedCall::HasLeftChange(const Envelope& envelope, bool is_transient) const {
  if (envelope.signature->is_read || (!derived_ && !is_transient)) return false;
  Record& record = *activation_.object().record();
  if (record.unsaved().has_changed_part()) return true;
  return derived_ ? DigestOfState(envelope) != state_before_
                  : record.value().DiffersFrom(state_before_);
}

uint64_t KeyedCall::DigestOfState(const Envelope& envelope) const {
  if (envelope.signature->is_read) return 0;
  if (!derived_) return activation_.object().record()->value().Present();
  uint64_t digest = 0;
  (void)Caught([&] {
    const auto remembered = activation_.object().record()->value().Remember();
    if (remembered.ok()) digest = DigestOfBytes(remembered->bytes);
  });
  return digest;
}

// A forwarded message has got the headers of the handler, and needs its key for the one that answers it.
void KeyedCall::PassOn(Envelope& envelope, Turn& turn, const Headers& arrived,
                       NestedCalls& nested) {
  if (turn.disposition != Disposition::kForward) return;
  const auto* const to = dynamic_cast<GrainProxyCell*>(turn.forward_to);
  if (nested.has_diverged() || (to == nullptr && !envelope.signature->is_read)) {
    if (Status noted = nested.BeforeOtherWork(); !noted.ok()) {
      Undecide(turn, &envelope);
      return Answer(envelope, noted);
    }
  }
  if (!derived_) {
    const Header with_key[] = {{kIdempotencyKeyHeader, arrived.Find(kIdempotencyKeyHeader)}};
    envelope.extra->headers = envelope.extra->headers.With(with_key).value_or(arrived);
    return;
  }
  // It gets another id, because it may come back to a grain that has saved for it.
  derived_->id = kDerivedIdMark + StoredReplies::IdOf("", "", derived_->id).substr(1);
  if (to != nullptr &&
      derived_->AddTo(envelope, {activation_.grain_id(), to->grain_id(), wire_->type_name()}))
    return;
  if (!derived_->sent_since) return;
  Undecide(turn, &envelope);
  Answer(envelope, CannotRepeat());
}

Status KeyedCall::End(Envelope& envelope, const Turn& turn, const CopiedAsk* copy,
                      const NestedCalls& nested) {
  Status result = copy == nullptr ? Status() : copy->status();
  const bool is_transient = InvitesRetry(result);
  const bool has_acted = turn.effects.acted() || replies().WasWritten(&envelope) ||
                         HasLeftChange(envelope, is_transient);
  const bool has_effects = has_acted || (turn.effects.any() && nested.has_sent());
  // Without effects a retry runs the handler again. Only a caller that has chosen its key gets the same reply.
  if (!has_effects &&
      (is_transient || (!nested.has_other_work() && (copy == nullptr || derived_)))) {
    replies().Withdraw(&envelope);
    return result;
  }
  if (copy != nullptr && !is_transient && nested.has_diverged()) {
    replies().End(&envelope, StoredReply::kInterrupted, "");
    return Repeat({.outcome = StoredReply::kInterrupted, .bytes = {}, .expires = {}}).status();
  }
  if ((is_transient || copy == nullptr) && !has_acted && nested.MayResume(result)) {
    replies().End(&envelope, StoredReply::kResumable, nested.Encode());
    return WithRetryAdvice(result, Reason::kResumable);
  }
  if (copy == nullptr) {
    replies().End(&envelope, StoredReply::kInterrupted, "");
  } else {
    StoreOutcome(replies(), envelope, *copy);
  }
  return WithRetryAdvice(result, Reason::kFinal);
}

StatusOr<std::string> KeyedCall::Repeat(StoredReply stored) const {
  if (stored.outcome == 0) return std::move(stored.bytes);
  if (stored.outcome < StoredReply::kInterrupted) {
    const Status error = StoredError(stored);
    // The sender of a derived key would otherwise run again and again for this error.
    if (derived_ && InvitesRetry(error)) {
      stored.outcome = static_cast<uint8_t>(absl::StatusCode::kDeadlineExceeded);
      return AsHandlerError(WithRetryAdvice(StoredError(stored), Reason::kFinal));
    }
    return AsHandlerError(WithRetryAdvice(error, Reason::kFinal));
  }
  const char* const way_out =
      derived_ && stored.outcome == StoredReply::kInterrupted
          ? ". In a nested call, a crash between Save() and the write of the reply causes this; a "
            "handler that ends with ReplyWhenSaved() or UpdateSoon() stores both in one write"
          : "";
  return absl::UnknownError(absl::StrCat(
      "the first call with this idempotency key ",
      stored.outcome == StoredReply::kTooLarge
          ? absl::StrCat("has run, but its reply was larger than ", kStoredReplyBytesMax, " bytes")
          : "has done some of its work, and was interrupted",
      "; it is not run again: read the state of ", activation_.Path(), way_out));
}

void KeyedCall::Answer(Envelope& envelope, const StatusOr<std::string>& reply) const {
  // A call without a WireEntry can only have been refused.
  if (wire_ != nullptr) return AnswerWithStored(envelope, *wire_, reply);
  if (!envelope.is_ask()) return ReportFailedTell(envelope, reply.status());
  FailAsk(&envelope, reply.status());
}

}  // namespace quern::internal
