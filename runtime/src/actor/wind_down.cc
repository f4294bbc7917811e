#include "actor/wind_down.h"

#include <utility>

#include "actor/actor_node.h"
#include "cell/turn.h"
#include "messaging/call_chain.h"
#include "messaging/envelope_extra.h"
#include "quern/runtime/death_watch.h"
#include "quern/runtime/internal/message_source.h"
#include "quern/runtime/limits.h"
#include "scheduler/worker.h"

namespace quern::internal {
namespace {

constexpr uint64_t kSenderLeft = uint64_t{1} << 32;

bool IsWithin(const ActorNode* actor, const ActorNode& top) {
  while (actor != nullptr && actor != &top) actor = actor->parent();
  return actor != nullptr;
}

// Returns the actor whose handler, pipe or offloaded function runs on this thread, or null.
const ActorNode* SendingActor() {
  const Turn* turn = CurrentTurn();
  if (turn == nullptr) turn = OffloadingTurn();
  return turn == nullptr ? nullptr : dynamic_cast<const ActorNode*>(turn->cell);
}

bool HasOpenWork(const ActorNode& actor, Time now) {
  return actor.extras().passivation.open_work().IsOpen(now);
}

bool HasStashed(const ActorNode& actor) {
  return actor.stash() != nullptr && actor.stash()->size() != 0;
}

}  // namespace

bool IsOwnMessage(const ActorNode& actor, const Envelope& envelope) {
  const EnvelopeExtra* const extra = FindExtra(envelope);
  const bool is_local = extra == nullptr || extra->receiver() == nullptr;
  return (extra != nullptr && extra->is_tick) || (is_local && SenderIdOf(envelope) == actor.id()) ||
         envelope.signature == &kSignature<TerminatedSignature> || IsPlaceholder(envelope);
}

struct WindDown::Activity {
  bool runs = false;      // a message is on its way, waits, or is being handled
  bool has_work = false;  // open_work.h
  bool is_held = false;   // messages wait in a stash, or for the end of a suspension
  uint64_t posts = 0;
  uint64_t handled = 0;
};

// --- Senders ----------------------------------------------------------------------------------

void WindDown::Request(ActorNode& routee, CellPtr<Cell> heir) {
  WindDown& its = routee.MakeExtras().wind_down;
  its.heir_ = std::move(heir);
  its.requested_.store(true, std::memory_order_release);
  routee.Signal(ActorNode::kWindDownSignal);
}

// A sender counts itself and then reads cause_ and admission_. The topmost actor writes those and
// then reads the count. All are seq_cst, so the sender is refused or the actor waits for it. The
// first check keeps refused senders out of the count, where they could delay the stop for ever.
bool WindDown::Enter(ActorNode& actor, const Envelope& envelope) {
  if (!IsAdmitted(actor, envelope)) return false;
  actor.MakeExtras().wind_down.senders_.fetch_add(1, std::memory_order_seq_cst);
  if (IsAdmitted(actor, envelope)) return true;
  Leave(actor);
  return false;
}

// Likewise, a check that has seen this sender is repeated.
void WindDown::Leave(ActorNode& actor) {
  actor.MakeExtras().wind_down.senders_.fetch_add(kSenderLeft - 1, std::memory_order_seq_cst);
  if (actor.extras().wind_down.begun()) actor.Signal(ActorNode::kWindDownSignal);
}

bool WindDown::IsAdmitted(const ActorNode& actor, const Envelope& envelope) {
  for (const ActorNode* top = &actor; top != nullptr; top = top->parent()) {
    const WindDown& its = top->extras().wind_down;
    if (!its.possible()) break;
    if (its.begun() && !its.Admits(*top, actor, envelope)) return false;
  }
  return true;
}

bool WindDown::Admits(const ActorNode& top, const ActorNode& actor,
                      const Envelope& envelope) const {
  const EnvelopeExtra* const extra = FindExtra(envelope);
  if (&actor == &top && extra != nullptr && extra->through_owner) return true;
  // A placeholder is for a message from outside, even if the actor itself posts it.
  const ActorNode* const sender = IsPlaceholder(envelope) ? nullptr : SendingActor();
  if (top.stopping()) return IsWithin(sender, top);
  const Admission admission = admission_.load(std::memory_order_seq_cst);
  const bool follows_up = admission == Admission::kFollowUps;
  if (actor.stash() != nullptr && (follows_up || (&actor != &top && AwaitsStashesBelow())))
    return true;
  if ((follows_up || cause() != Cause::kDismissed) &&
      HasOpenWork(actor, actor.services().clock().Now())) {
    return true;
  }
  const CallChain* const askers =
      envelope.is_ask() ? const_cast<Envelope&>(envelope).ask().chain : nullptr;
  if (askers != nullptr && askers->LeadsThrough(actor)) return true;
  if (!IsWithin(sender, top)) return false;
  if (sender == &actor) return follows_up;
  return admission != Admission::kDownward || IsWithin(&actor, *sender);
}

// No other actor can take the stash of a removed routee's descendant.
bool WindDown::AwaitsStashesBelow() const {
  return cause() == Cause::kResized &&
         admission_.load(std::memory_order_seq_cst) != Admission::kDownward;
}

// --- The tree ---------------------------------------------------------------------------------

// The order follows a message: work sends it before it ends, and a sender leaves after its push.
void WindDown::AddOne(const ActorNode& actor, Time now, Activity* activity) {
  activity->has_work |= HasOpenWork(actor, now);
  const uint64_t senders = actor.extras().wind_down.senders_.load(std::memory_order_seq_cst);
  activity->runs |= senders % kSenderLeft != 0;
  activity->posts += senders / kSenderLeft;
}

void WindDown::AddDescendants(const ActorNode& actor, Time now, Activity* activity) {
  for (const CellPtr<ActorNode>& child : actor.LivingChildren()) {
    if (child->closed()) continue;
    AddOne(*child, now, activity);
    activity->handled += child->extras().passivation.handled();
    if (child->state() == ActorState::kSuspended) {
      activity->is_held = true;
    } else {
      activity->runs |= child->CountIfIdle() != size_t{0} || child->waiting();
    }
    activity->is_held |= child->extras().wind_down.has_stashed_.load(std::memory_order_relaxed);
    AddDescendants(*child, now, activity);
  }
}

bool WindDown::HasBusyDescendants(const ActorNode& actor, Time now) {
  Activity below;
  AddDescendants(actor, now, &below);
  return below.runs || below.has_work || below.is_held;
}

bool WindDown::HoldsMessages(const ActorNode& actor, Time now) {
  if (HasStashed(actor)) return true;
  Activity below;
  AddDescendants(actor, now, &below);
  return below.is_held;
}

// --- The actor's turn -------------------------------------------------------------------------

void WindDown::Begin(Cause cause) {
  if (progress_ == nullptr) progress_ = std::make_unique<Progress>();
  cause_.store(cause, std::memory_order_seq_cst);
}

bool WindDown::NoteMessage(const ActorNode& actor) {
  if (const bool has = HasStashed(actor); has != has_stashed_.load(std::memory_order_relaxed)) {
    has_stashed_.store(has, std::memory_order_relaxed);
  }
  if (progress_ == nullptr) return false;
  if (progress_->left != 0) --progress_->left;
  return progress_->left == 0;
}

void WindDown::Advance(const ActorNode& actor, Time now) {
  Progress& progress = *progress_;
  if (progress.left == 0 || actor.messages().empty()) {
    progress.left = actor.messages().Count(SIZE_MAX);
    const bool has_backlog = progress.rounds == 0 && progress.left != 0;
    if (progress.rounds == 0 || progress.left != 0) ++progress.rounds;
    if (!has_backlog && progress.backlog_ended == kNever) progress.backlog_ended = now;
  }
  if (progress.backlog_ended == kNever) return;
  const Duration since = now - progress.backlog_ended;
  if (since >= kWindDownFollowUpTime || progress.rounds > kWindDownRoundsMax) {
    admission_.store(since >= kWindDownFamilyTime ? Admission::kDownward : Admission::kFamily,
                     std::memory_order_seq_cst);
  }
}

// A look is no snapshot, and can miss a message between two actors. So a second one must find the
// same number of posts. A move does not wait for work that may never end, such as a long poll.
bool WindDown::HasFinished(const ActorNode& actor, Time now) {
  const bool moves = cause() == Cause::kDismissed;
  const bool follows_up = admission_.load(std::memory_order_relaxed) == Admission::kFollowUps;
  const bool asks_owner = !moves && actor.parent()->parent() == nullptr;
  const ActorOwner* const owner = asks_owner ? actor.extras().owner : nullptr;
  uint64_t posts = 0;
  for (int look = 0; look < 2; ++look) {
    if (owner != nullptr && owner->HasMail()) return false;
    Activity all{.is_held = HasStashed(actor) && (follows_up || is_optional())};
    AddOne(actor, now, &all);
    if (all.runs || !actor.messages().empty()) return false;
    AddDescendants(actor, now, &all);
    if (std::exchange(progress_->handled_below, all.handled) != all.handled) {
      progress_->advanced = now;
    }
    const bool gives_up = moves && !follows_up;
    if (gives_up && now - progress_->advanced >= kWindDownFollowUpTime) return true;
    if (all.runs || (all.has_work && !gives_up)) return false;
    if (all.is_held && (follows_up || is_optional() || AwaitsStashesBelow())) return false;
    if (std::exchange(posts, all.posts) != all.posts && look != 0) return false;
  }
  complete_.store(true, std::memory_order_relaxed);
  return true;
}

void WindDown::HandOnStash(ActorNode& actor) {
  if (!requested() || !heir_ || !HasStashed(actor)) return;
  Stash& stash = *actor.stash();
  for (size_t left = stash.size(); left > 0; --left) {
    Envelope* const envelope = stash.Take();
    if (IsOwnMessage(actor, *envelope)) {
      stash.Keep(envelope);
    } else {
      heir_->Post(envelope);
    }
  }
}

bool WindDown::IsOver(Turn& turn, ActorNode& actor) {
  const Time now = turn.worker->ReadClock();
  Advance(actor, now);
  if (admission_.load(std::memory_order_relaxed) != Admission::kFollowUps) HandOnStash(actor);
  if (HasFinished(actor, now)) return true;
  if (now >= progress_->next_check) {
    progress_->next_check = TimeAfter(now, kActivityTouchEvery);
    progress_->timer.reset(CellTimer::Arm(*turn.worker, progress_->next_check,
                                          CellPtr<Runnable>::Share(turn.cell),
                                          ActorNode::kWindDownSignal));
  }
  return false;
}

void WindDown::Cancel() {
  progress_.reset();
  cause_.store(Cause::kNone, std::memory_order_seq_cst);
  admission_.store(Admission::kFollowUps, std::memory_order_seq_cst);
}

std::vector<Envelope*> WindDown::End() {
  if (requested()) heir_ = {};
  const std::unique_ptr<Progress> progress = std::move(progress_);
  return progress == nullptr ? std::vector<Envelope*>() : std::move(progress->aside);
}

}  // namespace quern::internal
