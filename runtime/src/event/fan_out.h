// A FanOut tells one event to many actors. It does once what Ref::Tell() does for each message: it looks at
// the sender's context, and it schedules the actors that it wakes in batches.
//
//   FanOut out(environment, event);
//   for (const EventTarget& target : targets) out.Tell(target);
//
// One fiber or thread. Call Pause() before anything that may run users' code.

#ifndef QUERN_RUNTIME_SRC_EVENT_FAN_OUT_H_
#define QUERN_RUNTIME_SRC_EVENT_FAN_OUT_H_

#include <cstdint>

#include "cell/message_receiver.h"
#include "event/event_envelopes.h"
#include "quern/runtime/event_stream.h"
#include "scheduler/cell_list.h"

namespace quern::internal {

// The receiver of a subscription.
struct EventTarget {
  CellPtr<Cell> cell;
  MessageReceiver* local;  // `cell` if it is an actor of the stream's system, else null
  const EventForm* form;
};

// Returns true if the tells of a turn need nothing but its id: no headers, no key, and no wait for a save.
bool SendsPlainTells(const Turn& turn);

class FanOut {
 public:
  // `event` outlives this object.
  FanOut(Environment& environment, const AnyEvent& event)
      : environment_(environment), envelopes_(environment, event) {}
  ~FanOut() { Pause(); }
  FanOut(const FanOut&) = delete;
  FanOut& operator=(const FanOut&) = delete;

  const AnyEvent& event() const { return envelopes_.event(); }

  // Does what Ref::Tell() does, except that the actor may not be scheduled before Pause().
  TellResult Tell(const EventTarget& target) {
    Envelope* const envelope = envelopes_.Make(*target.form);
    if (target.local == nullptr || !target.local->TakesChains() || (left_ == 0 && !BeginBatch())) {
      return TellAlone(*target.cell, envelope);
    }
    envelope->sender_id = sender_id_;
    envelope->flags |= Envelope::kQueued;
    if (target.local->PostUnscheduled(envelope, envelope)) woken_.PushBack(target.local);
    if (--left_ == 0) EndBatch();
    return TellResult::kAccepted;
  }

  // Schedules the actors that have been woken. The next Tell() looks at the sender's context again.
  void Pause() {
    if (left_ != 0) EndBatch();
  }

 private:
  static constexpr int kBatchMax = 128;  // messages

  // Returns false if the sender's messages need more than its id, such as headers or a key.
  bool BeginBatch();
  void EndBatch();
  TellResult TellAlone(Cell& cell, Envelope* envelope);

  Environment& environment_;
  EventEnvelopes envelopes_;
  int left_ = 0;  // messages until the batch ends; 0: none has begun
  uint64_t sender_id_ = 0;
  // A cell cannot end before its next turn, so these need no count.
  CellList woken_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_EVENT_FAN_OUT_H_
