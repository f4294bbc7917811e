// EventEnvelopes makes the envelopes that carry one event to actors. A large event is shared by them, and not
// copied.
//
// One fiber or thread.

#ifndef QUERN_RUNTIME_SRC_EVENT_EVENT_ENVELOPES_H_
#define QUERN_RUNTIME_SRC_EVENT_EVENT_ENVELOPES_H_

#include <cstdint>
#include <new>

#include "memory/blocks.h"
#include "messaging/shared_message.h"
#include "quern/runtime/event_stream.h"
#include "scheduler/environment.h"

namespace quern::internal {

class EventEnvelopes {
 public:
  // `event` outlives this object.
  EventEnvelopes(Environment& environment, const AnyEvent& event)
      : environment_(environment), event_(event) {}
  ~EventEnvelopes() {
    if (users_left_ != 0) shared_->Release(users_left_);
  }
  EventEnvelopes(const EventEnvelopes&) = delete;
  EventEnvelopes& operator=(const EventEnvelopes&) = delete;

  const AnyEvent& event() const { return event_; }

  // Returns a tell without a sender.
  Envelope* Make(const EventForm& form) { return form.shared ? MakeShared(form) : MakeCopy(form); }

 private:
  // The messages that share one count. A count per event would make all workers write to one cache line.
  static constexpr int kUsersPerCount = 32;

  Envelope* MakeShared(const EventForm& form) {
    if (users_left_ == 0) {
      shared_ = new SharedMessage(event_, form.copy, kUsersPerCount);
      users_left_ = kUsersPerCount;
    }
    void* const block = NewBlock(SharedMessage::kEnvelopeClass);
    --users_left_;
    return shared_->Envelop(block, *form.signature, form.index);
  }
  Envelope* MakeCopy(const EventForm& form) const {
    auto* const envelope = ::new (NewBlock(form.block_class))
        Envelope(form.signature, form.index, {form.block_class, Envelope::kBuilt});
    form.copy(event_.get(), envelope->storage());  // trivial, so it does not throw
    return envelope;
  }

  void* NewBlock(uint8_t block_class) const {
    void* const block = TakeBlock(block_class);
    return block != nullptr ? block : NewRareBlock(block_class);
  }
  void* NewRareBlock(uint8_t block_class) const;

  Environment& environment_;
  const AnyEvent& event_;
  SharedMessage* shared_ = nullptr;  // valid while users_left_ is not 0
  int users_left_ = 0;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_EVENT_EVENT_ENVELOPES_H_
