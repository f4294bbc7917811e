// A GrainLock gives an activation to one transaction at a time (docs/internals/stores.md). While it is
// held, other messages and requests to end wait aside, in their order, and occupy no fiber.
//
// For the activation's turn, except for HandlerOf(), which is thread-safe.

#ifndef QUERN_RUNTIME_SRC_GRAIN_GRAIN_LOCK_H_
#define QUERN_RUNTIME_SRC_GRAIN_GRAIN_LOCK_H_

#include <cstdint>
#include <optional>
#include <string>

#include "grain/lock_messages.h"
#include "grain/lock_queue.h"
#include "quern/runtime/internal/handler_table.h"
#include "record/record_transaction.h"
#include "timer/cell_timer.h"

namespace quern::internal {

class Activation;

class GrainLock {
 public:
  // Returns the handler of a message of LockApi for any grain, or null.
  static Thunk HandlerOf(const Envelope& envelope);

  // The activation gets `signal` when the lock may have expired.
  GrainLock(Activation& activation, uint32_t signal) : activation_(activation), signal_(signal) {}

  bool is_held() const { return transaction_.has_value(); }

  // Takes the message out of the mailbox and returns true, if it has to wait for the lock or is refused.
  bool SetsAside(Turn& turn, Envelope* envelope);
  // Keeps these signals until the lock ends.
  void Defer(uint32_t signals) { deferred_ |= signals; }
  void OnSignal(Time now);
  // Ends the lock without an outcome, and returns the waiting messages to the mailbox.
  void Break();

 private:
  template <typename Reply, typename Message>
  static void Run(void* record, Envelope* envelope, Context& context);

  StatusOr<transaction::Locked> On(const transaction::Lock& lock, Context& context);
  StatusOr<transaction::Called> On(const transaction::Call& call, Context& context);
  StatusOr<transaction::Prepared> On(const transaction::Prepare& prepare, Context& context);
  Status On(const transaction::Release& release, Context& context);

  bool IsHeldBy(uint64_t id) const { return is_held() && id == id_; }
  static Status Lost();
  void Unlock();

  Activation& activation_;
  const uint32_t signal_;
  uint32_t deferred_ = 0;
  uint64_t id_ = 0;
  uint64_t ticket_ = 0;
  Time since_;
  Time until_;
  CellTimerPtr timer_;
  std::optional<RecordTransaction> transaction_;
  std::string parts_;  // the encoded snapshot, if it is large
  LockQueue aside_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_GRAIN_LOCK_H_
