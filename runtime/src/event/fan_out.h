// A FanOut tells one event to many actors. It does once what Ref::Tell() does for each message: it looks at
// the sender's context, and it schedules the actors that it wakes in batches. A large event is shared by the
// messages, and not copied.
//
//   FanOut out(environment, event);
//   for (const EventTarget& target : targets) out.Tell(target);
//
// One fiber or thread. Call Pause() before anything that may run users' code.

#ifndef QUERN_RUNTIME_SRC_EVENT_FAN_OUT_H_
#define QUERN_RUNTIME_SRC_EVENT_FAN_OUT_H_

#include <cstdint>

#include "cell/message_receiver.h"
#include "messaging/shared_message.h"
#include "quern/runtime/event_stream.h"
#include "scheduler/cell_list.h"

namespace quern::internal {

// The receiver of a subscription.
struct EventTarget {
  CellPtr<Cell> cell;
  MessageReceiver* local;  // `cell` if it is an actor of the stream's system, else null
  const EventForm* form;
};

class FanOut {
 public:
  // `event` outlives this object.
  FanOut(Environment& environment, const AnyEvent& event)
      : environment_(environment), event_(event) {}
  ~FanOut();
  FanOut(const FanOut&) = delete;
  FanOut& operator=(const FanOut&) = delete;

  const AnyEvent& event() const { return event_; }

  // Does what Ref::Tell() does, except that the actor may not be scheduled before Pause().
  TellResult Tell(const EventTarget& target) {
    Envelope* const envelope = Envelop(*target.form);
    if (target.local == nullptr || !target.local->TakesChains() || (left_ == 0 && !BeginBatch())) {
      return TellAlone(*target.cell, envelope);
    }
    envelope->sender_id = sender_id_;
    if (target.local->PostUnscheduled(envelope)) woken_.PushBack(target.local);
    if (--left_ == 0) EndBatch();
    return TellResult::kAccepted;
  }

  // Schedules the actors that have been woken. The next Tell() looks at the sender's context again.
  void Pause() {
    if (left_ != 0) EndBatch();
  }

 private:
  static constexpr int kBatchMax = 128;  // messages
  // The messages that share one count. A count per event would make all workers write to one cache line.
  static constexpr int kUsersPerCount = 32;

  Envelope* Envelop(const EventForm& form) {
    if (!form.shared) return EnvelopCopy(form);
    if (users_left_ == 0) {
      shared_ = new SharedMessage(event_, form.copy, kUsersPerCount);
      users_left_ = kUsersPerCount;
    }
    Envelope* const envelope =
        shared_->Envelop(NewBlock(SharedMessage::kEnvelopeClass), *form.signature, form.index);
    --users_left_;
    return envelope;
  }
  Envelope* EnvelopCopy(const EventForm& form) const {
    void* const block = NewBlock(form.block_class);
    auto* const envelope =
        ::new (block) Envelope(form.signature, form.index, {form.block_class, Envelope::kBuilt});
    form.copy(event_.get(), envelope->storage());  // trivial, so it does not throw
    return envelope;
  }

  void* NewBlock(uint8_t block_class) const {
    void* const block = TakeBlock(block_class);
    return block != nullptr ? block : NewRareBlock(block_class);
  }
  void* NewRareBlock(uint8_t block_class) const;

  // Returns false if the sender's messages need more than its id, such as headers or a key.
  bool BeginBatch();
  void EndBatch();
  TellResult TellAlone(Cell& cell, Envelope* envelope);

  Environment& environment_;
  const AnyEvent& event_;
  int left_ = 0;  // messages until the batch ends; 0: none has begun
  uint64_t sender_id_ = 0;
  // A cell cannot end before its next turn, so these need no count.
  CellList woken_;
  SharedMessage* shared_ = nullptr;  // valid while users_left_ is not 0
  int users_left_ = 0;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_EVENT_FAN_OUT_H_
