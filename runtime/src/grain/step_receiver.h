// A StepReceiver runs a call that has a StepKey: it answers with the stored reply, or runs the handler. It stores a
// reply only if the handler has changed the State, so a step that polls sees fresh values. Any other handler runs
// for each attempt, and its own calls get keys. Saves wait, unless the kind has keep_replies.
//
// It takes the place of the handler, behind the filters, and lives on the stack of the grain's turn.

#ifndef QUERN_RUNTIME_SRC_GRAIN_STEP_RECEIVER_H_
#define QUERN_RUNTIME_SRC_GRAIN_STEP_RECEIVER_H_

#include <optional>
#include <string>
#include <utility>

#include "grain/step_key.h"
#include "quern/runtime/internal/handler_table.h"
#include "quern/runtime/internal/wire_table.h"

namespace quern::internal {

class Activation;
class CopiedAsk;
class Record;
class StepSender;

class StepReceiver {
 public:
  StepReceiver(Activation& activation, Thunk handler, const WireEntry& wire, StepKey key)
      : activation_(activation), handler_(handler), wire_(wire), key_(std::move(key)) {}

  // Has the contract of a Thunk.
  void Run(Envelope& envelope, Context& context);

 private:
  // Returns the answer if the handler must not run. Otherwise the call runs from now on. Suspends.
  std::optional<StatusOr<std::string>> Begin(Envelope& envelope);
  void Handle(Envelope& envelope, Context& context, StepSender& nested);
  // Stores the outcome if the handler has saved. Suspends.
  void End(const Envelope& envelope, const CopiedAsk& copy, StepSender& nested);
  // Gives a message that the handler has forwarded a key for its next receiver.
  void PassOn(Envelope& envelope, Context& context);
  Status CannotRepeat(std::string_view why) const;
  Record& record() const;

  Activation& activation_;
  const Thunk handler_;
  const WireEntry& wire_;
  const StepKey key_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_STEP_RECEIVER_H_
