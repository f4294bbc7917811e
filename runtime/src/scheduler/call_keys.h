// CallKeys is the interface through which a call with an idempotency key sees what its handler sends
// (grain/nested_calls.h). Thread-safe, because the handler's fibers and offloaded functions share it.

#ifndef QUERN_RUNTIME_SRC_SCHEDULER_CALL_KEYS_H_
#define QUERN_RUNTIME_SRC_SCHEDULER_CALL_KEYS_H_

#include "quern/runtime/internal/cell.h"
#include "quern/runtime/internal/envelope.h"
#include "quern/runtime/status.h"

namespace quern::internal {

class CallKeys {
 public:
  // Adds a derived key to a message that has its sender and its headers. After an error the message must
  // not be sent. Never suspends.
  virtual Status BeforeSend(Cell& target, Envelope& envelope) = 0;
  // Notes that an awaited ask has failed. Suspends.
  virtual void OnFailedAsk(const Status& error) = 0;
  // Notes an offloaded function or a timer, which a second run would repeat.
  virtual void OnOtherWork() = 0;

 protected:
  ~CallKeys() = default;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_SCHEDULER_CALL_KEYS_H_
