#include "actor/terminated.h"

#include "actor/ended_actor.h"
#include "cell/turn.h"
#include "messaging/envelope_extra.h"
#include "quern/runtime/death_watch.h"

namespace quern::internal {
namespace {

const Terminated& TerminatedIn(Envelope& envelope) {
  return *static_cast<const Terminated*>(envelope.message());
}

}  // namespace

bool BeginTerminated(ActorNode& watcher, Envelope& envelope) {
  const bool watched = watcher.MakeExtras().watches.TakeEnded(TerminatedIn(envelope).id);
  const EnvelopeExtra* extra = FindExtra(envelope);
  return watched || (extra != nullptr && extra->crashes != 0);
}

void RunTerminated(void* node, Envelope* envelope, Context& context) {
  ActorNode& watcher = *static_cast<ActorNode*>(node);
  const Turn& turn = *CurrentTurn();
  watcher.actor_class().on_terminated(ActorLayout::object(&watcher), envelope, context);
  if (turn.disposition != Disposition::kStash && turn.forward_to != &watcher) return;
  // The watch continues until the message comes back, so that Unwatch() and a restart still drop it.
  const Terminated& terminated = TerminatedIn(*envelope);
  const auto ended = CellPtr<Cell>::Adopt(
      new EndedActor(watcher.services(), {.path = terminated.path, .id = terminated.id}));
  // This fails only if the handler has given the place of this watch, the last one, to another.
  watcher.MakeExtras().watches.Note(watcher, *ended, /*unwatch=*/nullptr).IgnoreError();
}

bool HoldsTerminated(Envelope& envelope) {
  return envelope.signature == &kSignature<TerminatedSignature> &&
         !TerminatedIn(envelope).path.empty();  // every actor has a path
}

}  // namespace quern::internal
