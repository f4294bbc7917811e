#include "grain/step_receiver.h"

#include <algorithm>

#include <absl/cleanup/cleanup.h>
#include <absl/strings/str_cat.h>

#include "cell/disposition.h"
#include "grain/activation.h"
#include "grain/copied_ask.h"
#include "grain/grain_proxy.h"
#include "grain/nested_calls.h"
#include "grain/request_digest.h"
#include "grain/step_sender.h"
#include "grain/stored_answer.h"
#include "messaging/handler_error.h"
#include "quern/runtime/context.h"
#include "quern/runtime/system.h"
#include "record/record.h"

namespace quern::internal {

Record& StepReceiver::record() const { return *activation_.object().record(); }

void StepReceiver::Run(Envelope& envelope, Context& context) {
  const Record* const own = activation_.object().record();
  const bool has_state = own != nullptr && own->host() != nullptr;
  // The commit of a transaction marks the call in the record of its caller, if that has one.
  StepSender nested(context.system(),
                    {.key = key_.id,
                     .tried_since = key_.sent_since,
                     .may_have_committed = !has_state && key_.sent_since.has_value()},
                    /*is_handler=*/true);
  const auto run_plainly = [&] {
    nested.Run(context.turn(), [&] { handler_(activation_.object().self(), &envelope, context); });
    PassOn(envelope, context);
  };
  if (!has_state) return run_plainly();
  StoredReplies& replies = record().parts().replies();
  const absl::Cleanup without_reply = [&] { replies.Forget(&envelope); };
  if (const auto answer = Begin(envelope)) return AnswerWithStored(envelope, wire_, *answer);
  if (ReturnsReply(activation_.kind(), envelope.signature))
    return Handle(envelope, context, nested);
  run_plainly();
  if (replies.WasWritten(&envelope)) replies.End(&envelope, StoredReply::kTooLarge, "");
}

std::optional<StatusOr<std::string>> StepReceiver::Begin(Envelope& envelope) {
  StoredReplies& replies = record().parts().replies();
  const Clock& clock = activation_.services().clock();
  const Time patience = TimeAfter(clock.Now(), activation_.kind().options.state_timeout);
  if (!replies.AwaitEnd(key_.id, std::min(envelope.deadline(), patience)))
    return absl::DeadlineExceededError("the call of an earlier attempt still runs");
  if (const Status& lost = activation_.object().state_lost(); !lost.ok()) return AfterEffects(lost);
  const KeyedRequest request{.id = key_.id,
                             .digest = WithSortOfReply(key_.digest, wire_),
                             .expires = WallTimeAfter(clock.WallNow(), kStepRepliesKept),
                             .is_first_attempt = !key_.sent_since.has_value()};
  StatusOr<std::optional<StoredReply>> found = replies.FindOrBegin(&envelope, request);
  if (!found.ok()) return found.status();
  if (!found->has_value()) {
    if (key_.sent_since.has_value() && replies.MayHaveForgottenStep(*key_.sent_since))
      return CannotRepeat("may have run, and its reply is no longer kept");
    return std::nullopt;
  }
  StoredReply& stored = **found;
  if (stored.outcome == StoredReply::kErased) return CannotRepeat("has run before an erasure");
  if (key_.needs_same_values && static_cast<uint32_t>(stored.digest) != key_.digest)
    return CannotRepeat("has run with other values, so this may be another call or the same");
  if (stored.outcome == 0) {
    const Status fits = envelope.is_ask() ? CheckStoredSort(stored, wire_) : Status();
    if (fits.ok()) return std::move(stored.bytes);
    return CannotRepeat(absl::StrCat("has run, but its stored reply ", fits.message()));
  }
  if (stored.outcome == StoredReply::kTooLarge)
    return CannotRepeat("has run, but its reply was deferred or too large to be stored");
  if (stored.outcome >= StoredReply::kInterrupted) {
    return CannotRepeat(
        "was interrupted between a save and its reply, which ReplyWhenSaved() and UpdateSoon() "
        "store in one write");
  }
  Status error = StoredError(stored);
  if (!InvitesRetry(error)) return AsHandlerError(std::move(error));
  return CannotRepeat("has saved, and then failed with " + error.ToString());
}

Status StepReceiver::CannotRepeat(std::string_view why) const {
  return StepCannotRepeat(absl::StrCat("the call of ", activation_.Path(), " with ",
                                       std::string(wire_.type_name()), " in an earlier attempt ",
                                       std::string(why)));
}

// The handler gets a copy of the ask, whose reply is known even if the asker has given up.
void StepReceiver::Handle(Envelope& envelope, Context& context, StepSender& nested) {
  Turn& turn = context.turn();
  CopiedAsk copy(wire_, envelope);
  copy.TakeMessage();
  if (!activation_.kind().type.handlers->KeepsMessage(envelope)) envelope.flags |= Envelope::kTaken;
  const uint64_t value_before = record().value().Present();
  const bool had_changed_part = record().unsaved().has_changed_part();
  nested.Run(turn, [&] { handler_(activation_.object().self(), copy.envelope(), context); });
  if (turn.disposition != Disposition::kFinish) {
    copy.ReturnMessage();
    return PassOn(envelope, context);
  }
  // A change that is left to a later save would be stored without its reply.
  if (copy.status().ok() && !record().parts().replies().WasWritten(&envelope) &&
      ((!had_changed_part && record().unsaved().has_changed_part()) ||
       record().value().DiffersFrom(value_before))) {
    record().Save(/*clears=*/false, WriteMode::kHold).IgnoreError();
  }
  End(envelope, copy, nested);
  copy.status().ok() ? copy.AnswerOriginal() : AnswerWithStored(envelope, wire_, copy.status());
}

void StepReceiver::End(const Envelope& envelope, const CopiedAsk& copy, StepSender& nested) {
  StoredReplies& replies = record().parts().replies();
  if (!replies.WasWritten(&envelope) || !activation_.object().state_lost().ok()) return;
  // A handler that has met no failure has done what it meant to, and asks for another call.
  if (InvitesRetry(copy.status()) && !nested.may_have_met_failure())
    return replies.Retract(&envelope);
  StoreOutcome(replies, envelope, copy);
}

// It gets another id, because it may come back to a grain that has saved for it.
void StepReceiver::PassOn(Envelope& envelope, Context& context) {
  Turn& turn = context.turn();
  if (turn.disposition != Disposition::kForward) return;
  const auto* const to = dynamic_cast<GrainProxyCell*>(turn.forward_to);
  if (to == nullptr) return;
  StepKey next = key_;
  next.id = StepKey::IdOf(key_.id, "forwarded");
  if (Status added = next.AddTo(envelope, to->grain_id(), wire_.type_name()); !added.ok()) {
    Undecide(turn, &envelope);
    return AnswerWithStored(envelope, wire_, added);
  }
  context.system().Service<StepLedger>().Add(key_.id, {{to->grain_id(), next.id}});
}

}  // namespace quern::internal
