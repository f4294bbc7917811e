// A CountedCall runs the handler of an ask or of a timed tell, and tells the CallCounts of the kind how
// the call has ended. Other tells need none: they fail only by an exception or OnReturnedError().
//
//   CountedCall call(activation, message, *envelope, is_due);
//   call.Wrap(thunk, self);
//   call.End(RunMessage(turn, envelope, &CountedCall::Run, &call) != nullptr);
//
// For the activation's turn.

#ifndef QUERN_RUNTIME_SRC_GRAIN_COUNTED_CALL_H_
#define QUERN_RUNTIME_SRC_GRAIN_COUNTED_CALL_H_

#include <cstddef>
#include <cstdint>

#include "messaging/ask_outcome.h"
#include "quern/runtime/internal/handler_table.h"

namespace quern::internal {

class Activation;

// Returns the index of the handler of a message, or `table.count`.
[[gnu::always_inline]] inline size_t HandlerIndex(const HandlerTable& table,
                                                  const Envelope& envelope) {
  const size_t hint = envelope.index_hint;
  if (hint < table.count && table.signatures[hint] == envelope.signature) [[likely]] {
    return hint;
  }
  size_t index = 0;
  while (index < table.count && table.signatures[index] != envelope.signature) ++index;
  return index;
}

// Notes the deadline of an ask, decides whether it is timed, and notes its arrival if so. Thread-safe.
void StampArrival(Activation& activation, Envelope& ask);

class CountedCall {
 public:
  // Counts nothing: for a message that is no call.
  CountedCall() = default;
  // `is_due` is the result of CallCounts::Begin().
  CountedCall(Activation& activation, size_t message, Envelope& envelope, bool is_due);

  void Wrap(Thunk thunk, void* self) {
    thunk_ = thunk;
    self_ = self;
  }
  static void Run(void* erased, Envelope* envelope, Context& context);
  // Call it once, also if Run() was not called or has thrown.
  void End(bool has_thrown) const;
  // Returns true if it counts an ask that has not got a value.
  bool has_failed() const { return activation_ != nullptr && outcome_ == Outcome::kFailed; }

 private:
  enum class Outcome : uint8_t { kFailed, kSucceeded, kLater };

  Outcome OutcomeOfAsk(Envelope& ask, Context& context) const;
  void Record(bool failed) const;

  Activation* activation_ = nullptr;
  size_t message_ = 0;
  CallStamp stamp_;
  Thunk thunk_ = nullptr;
  void* self_ = nullptr;
  Outcome outcome_ = Outcome::kFailed;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_COUNTED_CALL_H_
