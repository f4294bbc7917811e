// Makes a fiber wait for the callback of a StateStore. The callback may come inline, later on any
// thread, or, if a store breaks its contract, never.
//
//   StatusOr<StateClaim> saved = AwaitStore<StateClaim>(activation, 5s, [&](auto done) {
//     store.Save(claim, snapshot, 5s, std::move(done));
//   });

#ifndef QUERN_RUNTIME_SRC_GRAIN_STORE_CALL_H_
#define QUERN_RUNTIME_SRC_GRAIN_STORE_CALL_H_

#include "grain/activation.h"
#include "quern/runtime/status.h"
#include "scheduler/callback_wait.h"

namespace quern::internal {

// How long after its timeout a store may still answer before it counts as unresponsive.
inline constexpr Duration kStoreGrace = std::chrono::seconds(1);

// One call of a store. A fiber may start several before it awaits each of them.
template <typename T>
class StoreCall {
 public:
  // Calls `start` with the callback.
  template <typename Start>
  StoreCall(Activation& activation, Duration timeout, const Start& start)
      : activation_(activation), timeout_(timeout) {
    start(answer_.callback());
    begun_ = activation.services().clock().Now();
    activation.services().store_counts().Begin();
  }

  // Waits for the answer; call it once. Cannot be cancelled, because the outcome of a request that was sent
  // must be known. Suspends.
  //   DEADLINE_EXCEEDED  the store did not answer
  StatusOr<T> Await() {
    activation_.object().NoteInStore(true);
    const auto outcome = answer_.Wait(TimeAfter(TimeAfter(begun_, timeout_), kStoreGrace));
    activation_.object().NoteInStore(false);
    StatusOr<T> result =
        outcome == Waiter::Outcome::kWoken
            ? answer_.Take()
            : StatusOr<T>(absl::DeadlineExceededError("the state store has not answered"));
    GrainServices& services = activation_.services();
    services.store_counts().End(result.status(), services.clock().Now() - begun_);
    return result;
  }

 private:
  Activation& activation_;
  const Duration timeout_;
  Time begun_;
  CallbackWait<T> answer_;
};

template <typename T, typename Start>
StatusOr<T> AwaitStore(Activation& activation, Duration timeout, const Start& start) {
  return StoreCall<T>(activation, timeout, start).Await();
}

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_STORE_CALL_H_
