// A SourceCall runs a handler for the placeholder of a MessageSource, and reports the result to that
// source. It lives on the stack of the actor's turn. Owner only.

#ifndef QUERN_RUNTIME_SRC_ACTOR_SOURCE_CALL_H_
#define QUERN_RUNTIME_SRC_ACTOR_SOURCE_CALL_H_

#include <cstdint>

#include "cell/turn.h"
#include "quern/runtime/context.h"
#include "quern/runtime/internal/handler_table.h"
#include "quern/runtime/internal/message_source.h"

namespace quern::internal {

class SourceAnswer;

class SourceCall {
 public:
  // Takes the source from a placeholder, which then ends like any tell.
  SourceCall(Turn& turn, Envelope& placeholder)
      : turn_(turn),
        source_(*static_cast<Placeholder*>(placeholder.message())->source),
        shared_(source_.Lend()) {
    static_cast<Placeholder*>(placeholder.message())->returned = &result_;
    placeholder.flags &= static_cast<uint8_t>(~Envelope::kBuilt);
  }
  SourceCall(const SourceCall&) = delete;
  SourceCall& operator=(const SourceCall&) = delete;

  // Returns true if `object` has a handler that leaves the message unchanged. Run() must follow.
  bool Share(const HandlerTable& handlers, void* object) {
    const SourceType& type = source_.type();
    uint16_t index = type.index_hint;
    if (index >= handlers.count || handlers.signatures[index] != type.message) [[unlikely]] {
      for (index = 0; index < handlers.count && handlers.signatures[index] != type.message;)
        ++index;
    }
    if (index == handlers.count || handlers.keeps_message == nullptr) return false;
    thunk_ = handlers.thunks[index];
    object_ = object;
    return handlers.keeps_message[index] && shared_ != nullptr;
  }

  // The Thunk for the placeholder. `self` is the SourceCall.
  static void Run(void* self, Envelope* placeholder, Context& context) {
    SourceCall& call = *static_cast<SourceCall*>(self);
    call.turn_.effects.Reset(/*acted=*/false);
    call.thunk_(call.object_, call.shared_, context);
    if (call.turn_.disposition != Disposition::kFinish) [[unlikely]] {
      call.PutAside(*placeholder);
    }
    placeholder->signature = &kSpent;
  }
  void NoteThrown(const Status& why) { result_ = why; }

  // Ends the placeholder in place of Run(). Returns an ask with a copy of the message, which the caller
  // must handle, or null if the copy has failed.
  Envelope* Replace(Envelope* placeholder);

  // Reports to the source. The actor may have ended, and `has_ended` says so.
  void End(bool has_ended) {
    if (answer_ == nullptr && shared_ != nullptr && !has_ended) [[likely]] {
      return source_.Finish(result_);
    }
    EndRarely();
  }

 private:
  // Has no destructor, so the turn ends a placeholder without a function call.
  static constexpr Signature kSpent{};

  Envelope* MakeAsk();
  // Carries out the handler's Disposition with a copy.
  void PutAside(const Envelope& placeholder);
  void EndRarely();

  Turn& turn_;
  MessageSource& source_;
  Envelope* shared_;  // null: no handler sees the message
  Thunk thunk_ = nullptr;
  void* object_ = nullptr;
  SourceAnswer* answer_ = nullptr;  // of the ask, if there is one
  Status result_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_ACTOR_SOURCE_CALL_H_
