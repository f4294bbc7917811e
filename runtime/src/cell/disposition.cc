#include "cell/disposition.h"

#include <algorithm>
#include <utility>

#include <absl/strings/str_cat.h>

#include "cell/actor_timers.h"
#include "cell/held_message.h"
#include "cell/mailbox_cell.h"
#include "cell/refusals.h"
#include "messaging/envelope_extra.h"
#include "quern/runtime/context.h"
#include "quern/runtime/internal/message_source.h"

namespace quern::internal {
namespace {

// Returns a tick that this cell will handle later to its timer, so that Cancel() still drops it.
void KeepTick(MailboxCell& cell, Envelope* envelope) {
  EnvelopeExtra* extra = FindExtra(*envelope);
  if (extra == nullptr || !std::exchange(extra->tick_begun, false)) return;
  ActorTimers* timers = cell.Timers(/*make=*/false);
  if (timers != nullptr && extra->tick == nullptr) timers->NoteLastTick(extra->timer);
}

const Signature* SignatureOfMessage(Envelope& envelope) {
  if (!IsPlaceholder(envelope)) return envelope.signature;
  return static_cast<Placeholder*>(envelope.message())->source->type().message;
}

}  // namespace

Status Decide(Turn& turn, Disposition disposition) {
  Envelope* envelope = turn.envelope;
  if (envelope == nullptr) return absl::FailedPreconditionError("no message is being handled");
  if (turn.disposition != Disposition::kFinish) {
    return absl::FailedPreconditionError(
        "the message is stashed, forwarded or declared unhandled already");
  }
  if (disposition != Disposition::kUnhandled && (envelope->flags & Envelope::kTaken) != 0) {
    return absl::FailedPreconditionError(
        "the handler may have moved the message out: let it take a const reference");
  }
  if (envelope->is_ask()) {
    // On other threads, the asker may give up now, and a Deferred may be destroyed. Acquire and
    // release keep their accesses to the envelope apart from those of this turn.
    const uint32_t old = envelope->ask_state.fetch_or(Envelope::kAside, std::memory_order_acq_rel);
    if ((old & Envelope::kDeferred) != 0) {
      envelope->ask_state.fetch_and(~Envelope::kAside, std::memory_order_acq_rel);
      return absl::FailedPreconditionError("a Deferred will answer the message");
    }
  }
  turn.disposition = disposition;
  return absl::OkStatus();
}

Status ForwardMessage(Turn& turn, Cell* to, const SignatureTable& accepted) {
  if (to == nullptr) return absl::NotFoundError("forward: the Ref is empty");
  if (turn.envelope != nullptr && !accepted.all &&
      std::find(accepted.begin, accepted.end, SignatureOfMessage(*turn.envelope)) == accepted.end) {
    const std::string_view name = turn.envelope->signature->message_name;
    return absl::InvalidArgumentError(
        absl::StrCat("forward to ", to->Path(), ": its Api does not have ",
                     absl::string_view(name.data(), name.size()), " with the same reply type"));
  }
  if (Status decided = Decide(turn, Disposition::kForward); !decided.ok()) return decided;
  SetHeaders(*turn.envelope, turn.headers);  // the handler may have changed them
  to->AddRef();
  turn.forward_to = to;
  return absl::OkStatus();
}

void Undecide(Turn& turn, Envelope* envelope) {
  if (std::exchange(turn.disposition, Disposition::kFinish) == Disposition::kFinish) return;
  if (envelope->is_ask()) {
    envelope->ask_state.fetch_and(~Envelope::kAside, std::memory_order_acq_rel);
  }
  CellPtr<Cell>::Adopt(std::exchange(turn.forward_to, nullptr));
}

void CarryOut(Turn& turn, Envelope* envelope) {
  MailboxCell& cell = *turn.cell;
  const Disposition disposition = std::exchange(turn.disposition, Disposition::kFinish);
  const auto to = CellPtr<Cell>::Adopt(std::exchange(turn.forward_to, nullptr));
  if (envelope->is_ask()) {
    const uint32_t old =
        envelope->ask_state.fetch_and(~Envelope::kAside, std::memory_order_acq_rel);
    if ((old & Envelope::kClaimed) != 0) return FinishEnvelope(envelope);  // the asker has given up
    if (turn.effects.any()) envelope->flags |= Envelope::kActed;
  }
  if (disposition == Disposition::kStash || to.get() == &cell) {
    KeepTick(cell, envelope);
  } else if (EnvelopeExtra* extra = FindExtra(*envelope); extra != nullptr && to) {
    // The timer belongs to this cell. For the next one, the tick is an ordinary message.
    extra->timer = 0;
    extra->tick_begun = false;
  }
  if (disposition == Disposition::kStash) {
    // The stash has a bound of its own, and the actor may wait for another message of that node.
    if (EnvelopeExtra* extra = FindExtra(*envelope); extra != nullptr) extra->credit = {};
    cell.stash()->Keep(cell.Detach(turn, envelope));
  } else if (disposition == Disposition::kForward) {
    PostOrHold(&turn, *to, cell.Detach(turn, envelope));
  } else {
    RefuseUnhandled(cell, envelope);
  }
}

}  // namespace quern::internal
