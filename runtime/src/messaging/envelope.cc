#include "quern/runtime/internal/envelope.h"

#include <new>

#include <absl/strings/str_cat.h>

#include "memory/blocks.h"
#include "messaging/ask_outcome.h"
#include "messaging/call_chain.h"
#include "messaging/envelope_extra.h"
#include "messaging/handler_ending.h"
#include "messaging/handler_error.h"
#include "messaging/held_reply.h"
#include "messaging/route_load.h"
#include "messaging/shared_message.h"
#include "quern/runtime/check.h"
#include "quern/runtime/internal/cause.h"
#include "scheduler/worker.h"

namespace quern::internal {
namespace {

// Destroys what few messages have: an extra and a call chain.
void DestroyRest(Envelope* e) {
  if (e->flags & Envelope::kExtra) {
    if (e->extra->load != nullptr) RouteLoad::Of(*e)->End(*e);
    e->flags &= static_cast<uint8_t>(~Envelope::kExtra);
    if (e->extra->tick != nullptr) e->extra->tick->End();
    delete std::exchange(e->extra, nullptr);
  }
  if (e->is_ask()) CallChain::Release(std::exchange(e->ask().chain, nullptr));
}

// Destroys everything but the block.
inline void DestroyContents(Envelope* e) {
  if (e->flags & Envelope::kBuilt) {
    e->flags &= static_cast<uint8_t>(~Envelope::kBuilt);
    if ((e->flags & Envelope::kShared) != 0) {
      EndSharedPart(e);
    } else if (e->signature->destroy_message != nullptr) {
      e->signature->destroy_message(e->storage());
    }
  }
  if ((e->flags & (Envelope::kExtra | Envelope::kAsk)) != 0) DestroyRest(e);
}

// Counts a reply that came after the asker had given up.
void CountLateReply() {
  const ScheduledTurn* turn = CurrentScheduledTurn();
  if (turn != nullptr) turn->runnable->environment().asks().RepliedLate();
}

// Ends the envelope for its holder. If the mailbox still has it as a node, the mailbox frees the
// block.
inline void EndEnvelope(Envelope* envelope) {
  DestroyContents(envelope);
  if (!(envelope->flags & Envelope::kQueued)) ReleaseBlock(envelope);
}

bool StatusOrBeginsWithItsStatus() {
  const StatusOr<long double> probe = 0;
  return static_cast<const void*>(&probe.status()) == &probe;
}

constexpr char kNoAnswer[] = "the handler has ended without an answer";

// Sets `bits` unless one of `taken` is set already.
bool ClaimUnless(Envelope* envelope, uint32_t taken, uint32_t bits) {
  uint32_t state = envelope->ask_state.load(std::memory_order_relaxed);
  while ((state & taken) == 0) {
    // Acquire keeps the construction of the reply behind the claim: before it the asker may still
    // take its slot back. Release lets the thread that frees the block see all earlier accesses.
    if (envelope->ask_state.compare_exchange_weak(state, state | bits, std::memory_order_acq_rel)) {
      return true;
    }
  }
  return false;
}

// Answers with an error. The caller has claimed the reply.
void AnswerError(Envelope* envelope, Status why) {
  if (!envelope->ask().completion->ReadsCauses()) why = WithoutReceiverCauses(std::move(why));
  // Only the owner of an envelope answers with these codes, so it may read the flags.
  const bool invites_retry = absl::IsUnavailable(why) || absl::IsResourceExhausted(why);
  if (invites_retry && (envelope->flags & Envelope::kActed) != 0) why = AfterEffects(why);
  envelope->signature->construct_error(envelope->ask().slot, ForAsker(*envelope, std::move(why)));
  MarkAskFailed(*envelope);
  FinishReply(envelope);
}

// Called when the handler has returned: its Deferred answers from now on. If the Deferred was
// dropped just before kHandled was set, it has left the answer to this function.
void LeaveToDeferred(Envelope* envelope) {
  if (const ScheduledTurn* turn = CurrentScheduledTurn();
      turn != nullptr && turn->effects.acted()) {
    NoteEffectsForDeferred(envelope);
  }
  const uint32_t old = envelope->ask_state.fetch_or(Envelope::kHandled, std::memory_order_acq_rel);
  if ((old & (Envelope::kDeferred | Envelope::kClaimed)) == 0 && ClaimDeferred(envelope)) {
    AnswerError(envelope, absl::AbortedError(kNoAnswer));
  }
}

// Clears bits that include kDeferred, if the state is still `*state`. Otherwise it reads that again. The
// watcher runs first, while kDeferred keeps the block.
bool TryToClearDeferred(Envelope* envelope, uint32_t* state, uint32_t bits) {
  if ((*state & kAskWatched) == 0) {
    return envelope->ask_state.compare_exchange_weak(*state, *state & ~bits,
                                                     std::memory_order_acq_rel);
  }
  CallLateReplyWatcher(*envelope);
  *state = envelope->ask_state.load(std::memory_order_relaxed);
  return false;
}

// Holds the reply of the handler that runs on `turn`, and passes any other one on.
[[gnu::noinline]] void FinishReplyAtGate(Envelope* ask, const ScheduledTurn& turn,
                                         OutputGate& gate) {
  const bool deferred = (ask->ask_state.load(std::memory_order_relaxed) & Envelope::kDeferred) != 0;
  if (ask != turn.envelope || deferred || ask->ask().completion->StandsIn()) {
    return ask->ask().completion->Done();
  }
  const uint64_t first_effect = (ask->flags & Envelope::kActed) != 0 ? 0
                                : turn.effects.any()                 ? turn.first_held_save
                                                                     : UINT64_MAX;
  HoldReply(gate, ask, first_effect);
}

[[gnu::noinline]] void FinishReplyAfterEnding(Envelope* ask, ScheduledTurn& turn) {
  RunHandlerEnding(turn, ask, /*is_last=*/true);
  FinishReply(ask);
}

// The asker may expect that what the handler has told or published is in the mailboxes.
[[gnu::noinline]] void FinishReplyAfterTells(Envelope* ask, Worker& worker) {
  worker.tells().Flush();
  FinishReply(ask);
}

Envelope* MakeIn(void* memory, const Signature& signature, uint16_t index_hint,
                 EnvelopeShape shape) {
  auto* envelope = ::new (memory) Envelope(&signature, index_hint, shape);
  if (envelope->is_ask()) ::new (&envelope->ask()) AskBlock{nullptr, nullptr, kNever, nullptr};
  return envelope;
}

// Allocates an envelope when the calling worker has no block at hand. A function of its own, so
// that the usual path does not save the registers that this one needs.
[[gnu::noinline]] Envelope* AllocateRareEnvelope(const Signature& signature, uint16_t index_hint,
                                                 EnvelopeShape shape) {
  const bool ask = (shape.flags & Envelope::kAsk) != 0;
  void* memory = AllocateBlock(EnvelopeBytes(signature, ask), shape.block_class);
  return MakeIn(memory, signature, index_hint, shape);
}

}  // namespace

Envelope* AllocateEnvelope(const Signature& signature, uint16_t index_hint, EnvelopeShape shape) {
  void* memory = TakeBlock(shape.block_class);
  if (memory == nullptr) [[unlikely]] {
    return AllocateRareEnvelope(signature, index_hint, shape);
  }
  return MakeIn(memory, signature, index_hint, shape);
}

void FreeEnvelope(Envelope* envelope) { FreeBlockMemory(envelope, envelope->size_class); }

EnvelopeExtra::~EnvelopeExtra() {
  if (receiver_ != nullptr) receiver_->Release();
}

void EnvelopeExtra::ComesTo(Environment& system, std::string_view kind) {
  system.AddRef();
  receiver_ = &system;
  kind_ = kind;
}

Envelope* AllocateStamp(Time now, const Envelope& message) {
  // Threads that are not workers get back blocks of the sizes that they send, so use that size.
  const uint8_t block_class =
      message.size_class < kBlockClasses ? message.size_class : BlockClassFor(sizeof(Envelope));
  void* memory = AllocateBlock(BlockBytes(block_class), block_class);
  auto* stamp = ::new (memory) Envelope(block_class);
  stamp->flags = Envelope::kStamp;
  stamp->sender_id = static_cast<uint64_t>(now.time_since_epoch().count());
  return stamp;
}

Time TimeOfStamp(const Envelope& stamp) {
  return Time(Duration(static_cast<Time::rep>(stamp.sender_id)));
}

EnvelopeExtra& ExtraOf(Envelope& envelope) {
  if (!(envelope.flags & Envelope::kExtra)) {
    auto* extra = new EnvelopeExtra;
    extra->sender.actor_id = envelope.sender_id;
    envelope.extra = extra;
    envelope.flags |= Envelope::kExtra;
  }
  return *envelope.extra;
}

void SetHeaders(Envelope& envelope, const Headers& headers) {
  if (headers.empty() && FindExtra(envelope) == nullptr) return;
  ExtraOf(envelope).headers = headers;
}

std::string WithTrace(std::string text, std::string_view trace_id) {
  if (trace_id.empty()) return text;
  if (!text.empty()) text.push_back(' ');
  return text.append("(trace ").append(trace_id).append(")");
}

void CopyOrigin(const Envelope& original, Envelope& copy) {
  copy.sender_id = SenderIdOf(original);
  SetHeaders(copy, HeadersOf(original));
}

// A slot holds a Status or a StatusOr, whose first member is a Status. Abseil does not promise that
// layout, so it is checked. A function in Signature would add code to each message type instead.
const Status& StatusInSlot(const void* slot) {
  QUERN_CHECK(StatusOrBeginsWithItsStatus());
  return *static_cast<const Status*>(slot);
}

// Each ask passes here, so the usual path calls no other function.
void FinishReply(Envelope* envelope) {
  Worker* const worker = Worker::Current();
  ScheduledTurn* const turn = worker == nullptr ? nullptr : worker->turn();
  if (turn == nullptr) return envelope->ask().completion->Done();
  if (worker->tells().holds()) [[unlikely]] {
    return FinishReplyAfterTells(envelope, *worker);
  }
  if (turn->output == nullptr) return envelope->ask().completion->Done();
  if (turn->ending != nullptr && envelope == turn->envelope) [[unlikely]] {
    return FinishReplyAfterEnding(envelope, *turn);
  }
  if (OutputGate* const gate = ClosedGateOf(turn); gate != nullptr) [[unlikely]] {
    return FinishReplyAtGate(envelope, *turn, *gate);
  }
  envelope->ask().completion->Done();
}

bool FailAsk(Envelope* envelope, Status why) {
  if (!envelope->is_ask() || !ClaimReply(envelope)) return false;
  AnswerError(envelope, std::move(why));
  return true;
}

void FinishEnvelope(Envelope* envelope) {
  if (envelope->is_ask()) {
    const uint32_t state = envelope->ask_state.load(std::memory_order_relaxed);
    if (state == 0) {
      FailAsk(envelope, absl::AbortedError(kNoAnswer));
    } else if ((state & Envelope::kDeferred) != 0) {
      LeaveToDeferred(envelope);
    } else if ((state & Envelope::kGivenUp) != 0) {
      CountLateReply();
    }
  }
  EndEnvelope(envelope);
}

bool DropEnvelope(Envelope* envelope, Status why) {
  const bool answered = FailAsk(envelope, std::move(why));
  EndEnvelope(envelope);
  return answered;
}

void ReleaseBlock(Envelope* envelope) {
  if (envelope->is_ask()) {
    const uint32_t old =
        envelope->ask_state.fetch_or(Envelope::kReplierGone, std::memory_order_acq_rel);
    // The side that comes second frees the block. Acquire and release above let it see everything
    // that the other side did with the block. The same holds in ReleaseAsker() and EndDeferral().
    if (!(old & Envelope::kAskerGone) || (old & Envelope::kDeferred)) return;
  }
  FreeEnvelope(envelope);
}

void ReleaseAsker(Envelope* envelope) {
  const uint32_t old =
      envelope->ask_state.fetch_or(Envelope::kAskerGone, std::memory_order_acq_rel);
  if ((old & (Envelope::kReplierGone | Envelope::kDeferred)) == Envelope::kReplierGone) {
    FreeEnvelope(envelope);
  }
}

bool AbandonAsk(Envelope* envelope) {
  constexpr uint32_t kGone = Envelope::kClaimed | Envelope::kAskerGone | Envelope::kGivenUp;
  if (ClaimUnless(envelope, Envelope::kClaimed, kGone)) return true;
  if (!TakeHeldReply(envelope)) return false;
  envelope->signature->destroy_slot(envelope->ask().slot);
  envelope->ask_state.fetch_or(Envelope::kGivenUp, std::memory_order_relaxed);
  ReleaseAsker(envelope);
  return true;
}

bool ClaimDeferred(Envelope* envelope) {
  return ClaimUnless(envelope, Envelope::kClaimed, Envelope::kClaimed);
}

void NoteEffectsForDeferred(Envelope* envelope) {
  // Relaxed: what passes the Deferred or a result to another thread orders this before the answer.
  uint32_t state = envelope->ask_state.load(std::memory_order_relaxed);
  while ((state & Envelope::kDeferred) != 0 &&
         !envelope->ask_state.compare_exchange_weak(state, state | Envelope::kEffects,
                                                    std::memory_order_relaxed)) {
  }
}

void EndDeferral(Envelope* envelope) {
  constexpr uint32_t kBothGone = Envelope::kReplierGone | Envelope::kAskerGone;
  constexpr uint32_t kLate = Envelope::kGivenUp | Envelope::kHandled;
  uint32_t old = envelope->ask_state.load(std::memory_order_relaxed);
  while (!TryToClearDeferred(envelope, &old, Envelope::kDeferred)) {
  }
  if ((old & kLate) == kLate) CountLateReply();
  if ((old & kBothGone) == kBothGone) FreeEnvelope(envelope);
}

void DropDeferral(Envelope* envelope, const Cell& handler) {
  constexpr uint32_t kOfDeferred = Envelope::kDeferred | Envelope::kEffects;
  uint32_t state = envelope->ask_state.load(std::memory_order_relaxed);
  // While the handler runs, leave the answer to its end.
  while ((state & (Envelope::kHandled | Envelope::kClaimed)) == 0) {
    if (TryToClearDeferred(envelope, &state, kOfDeferred)) return;
  }
  if (ClaimDeferred(envelope)) {
    NoteLateFailure(*envelope);
    AnswerError(envelope, absl::AbortedError(absl::StrCat(
                              "the Deferred of ", handler.Path(),
                              " was destroyed without an answer: it was dropped, or its owner has "
                              "stopped or restarted")));
  }
  EndDeferral(envelope);
}

}  // namespace quern::internal
