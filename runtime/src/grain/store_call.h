// Makes a fiber wait for the callback of a StateStore. The callback may come inline, later on any
// thread, or, if a store breaks its contract, never.
//
//   StatusOr<StateClaim> saved = AwaitStore<StateClaim>(activation, 5s, [&](auto done) {
//     store.Save(claim, snapshot, 5s, std::move(done));
//   });

#ifndef QUERN_RUNTIME_SRC_GRAIN_STORE_CALL_H_
#define QUERN_RUNTIME_SRC_GRAIN_STORE_CALL_H_

#include <utility>

#include <absl/cleanup/cleanup.h>

#include "grain/activation.h"
#include "quern/runtime/status.h"
#include "scheduler/callback_wait.h"

namespace quern::internal {

// How long after its timeout a store may still answer before it counts as unresponsive.
inline constexpr Duration kStoreGrace = std::chrono::seconds(1);

// One call of a store, within the limit of its StorePacer. A fiber may start several before it awaits each.
template <typename T>
class StoreCall {
 public:
  // Calls `start` with the callback when there is room; the timeout begins then. Suspends, unless it
  // `joins` earlier calls that this fiber has not awaited.
  template <typename Start>
  StoreCall(Activation& activation, Duration timeout, const Start& start, bool joins = false)
      : activation_(activation),
        timeout_(timeout),
        begun_(activation.services().clock().Now()),
        sent_(Enter(joins)) {
    absl::Cleanup after_exception = [this] { End(absl::UnavailableError("the store has thrown")); };
    if (sent_.ok()) start(answer_.callback());
    std::move(after_exception).Cancel();
  }
  ~StoreCall() {
    if (!has_ended_) End(absl::DeadlineExceededError("an exception has ended the wait"));
  }

  // Waits for the answer; call it once. Cannot be cancelled, because the outcome of a request that was sent
  // must be known. Suspends.
  //   UNAVAILABLE        it was not sent, because the store answers no calls
  //   DEADLINE_EXCEEDED  the store did not answer
  StatusOr<T> Await() {
    StatusOr<T> result = sent_.ok() ? AwaitAnswer() : StatusOr<T>(sent_.status());
    End(result.status());
    return result;
  }

 private:
  void End(const Status& status) {
    has_ended_ = true;
    const Time now = activation_.services().clock().Now();
    activation_.object().NoteInStore(false);
    activation_.services().store_counts().End(status, now - begun_);
    if (!sent_.ok()) return;
    const bool answered =
        status.ok() || !(absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status));
    activation_.store_turn().pacer().Leave({begun_, *sent_, now, timeout_, answered});
  }

  StatusOr<Time> Enter(bool joins) {
    StoreTurn& turn = activation_.store_turn();
    turn.NoteUse();
    activation_.services().store_counts().Begin();
    activation_.object().NoteInStore(true);
    if (!joins)
      return turn.pacer().Enter(turn.SwapPlace(StorePacer::Place::kNone), begun_, timeout_);
    turn.pacer().Join();
    return begun_;
  }

  StatusOr<T> AwaitAnswer() {
    activation_.object().NoteInStore(true);
    const auto outcome = answer_.Wait(TimeAfter(TimeAfter(*sent_, timeout_), kStoreGrace));
    if (outcome == Waiter::Outcome::kWoken) return answer_.Take();
    return absl::DeadlineExceededError("the state store has not answered");
  }

  Activation& activation_;
  const Duration timeout_;
  const Time begun_;
  const StatusOr<Time> sent_;
  bool has_ended_ = false;
  CallbackWait<T> answer_;
};

template <typename T, typename Start>
StatusOr<T> AwaitStore(Activation& activation, Duration timeout, const Start& start) {
  return StoreCall<T>(activation, timeout, start).Await();
}

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_STORE_CALL_H_
