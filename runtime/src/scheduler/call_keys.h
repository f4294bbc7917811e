// CallKeys is the interface through which a call with an idempotency key sees what its handler does
// (grain/nested_calls.h). Thread-safe, because the handler's fibers and offloaded functions share it.

#ifndef QUERN_RUNTIME_SRC_SCHEDULER_CALL_KEYS_H_
#define QUERN_RUNTIME_SRC_SCHEDULER_CALL_KEYS_H_

#include "quern/runtime/internal/cell.h"
#include "quern/runtime/internal/envelope.h"
#include "quern/runtime/status.h"
#include "scheduler/output_gate.h"

namespace quern::internal {

class CallKeys {
 public:
  // After an error of one of these three, the effect must not begin. The first two may begin a held save, which
  // the effect has to follow, and suspend while another fiber of the grain writes.
  //
  // Adds a derived key to a message that has its sender and its headers.
  virtual Status BeforeSend(Cell& target, Envelope& envelope) = 0;
  // Precedes an effect that takes no key: a spawn, a timer, a callback, an offloaded function, or a send to a channel.
  virtual Status BeforeOtherWork() = 0;
  // Precedes a save, or the commit of a transaction. Never suspends.
  virtual Status BeforeSave() = 0;

  // Notes that an awaited ask has failed. Never suspends.
  virtual void OnFailedAsk(const Status& error) = 0;

  // If the first returns true, the second precedes OnFailedAsk(), and its error has the cause kFromHandler unless
  // it is the runtime's. `is_of_last_call`: the calling fiber has sent nothing since that ask.
  virtual bool WantsOrigins() const { return false; }
  virtual void OnErrorWithOrigin(const Status& /*error*/, bool /*is_of_last_call*/) {}

 protected:
  ~CallKeys() = default;
};

// Waits until the calling code may begin an effect that takes no key and cannot be held. Suspends.
inline Status AwaitOtherWork() {
  const ScheduledTurn* const turn = CurrentScheduledTurn();
  if (turn != nullptr && turn->keys != nullptr) [[unlikely]] {
    if (Status noted = turn->keys->BeforeOtherWork(); !noted.ok()) return noted;
  }
  OutputGate* const gate = ClosedGateOf(turn);
  return gate == nullptr ? Status() : gate->Await();
}

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_SCHEDULER_CALL_KEYS_H_
