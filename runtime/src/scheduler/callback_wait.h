// Waits for an answer that arrives by the call of a function: at once, later on any thread, or
// never.
//
//   CallbackWait<int> answer(environment);
//   Request(.., answer.callback());
//   if (answer.Wait(deadline) == Waiter::Outcome::kWoken) return answer.Take();
//
// Lives on the stack of the fiber or thread that waits.

#ifndef QUERN_RUNTIME_SRC_SCHEDULER_CALLBACK_WAIT_H_
#define QUERN_RUNTIME_SRC_SCHEDULER_CALLBACK_WAIT_H_

#include <atomic>
#include <memory>
#include <optional>
#include <utility>

#include "quern/runtime/status.h"
#include "scheduler/waiter.h"

namespace quern::internal {

template <typename T>
class CallbackWait {
 public:
  // `environment`: see Waiter.
  explicit CallbackWait(Environment* environment = nullptr)
      : waiter_(environment), call_(std::make_shared<Call>(&waiter_)) {}

  // Returns the function. Its first call counts. Call it on any thread, also after the wait.
  auto callback() const {
    return [call = call_]<typename Answer = StatusOr<T>>(Answer&& answer) {
      Waiter* const waiting = call->waiter.exchange(nullptr, std::memory_order_acq_rel);
      if (waiting == nullptr) return;
      call->answer.emplace(std::forward<Answer>(answer));
      waiting->Wake();
    };
  }

  // Waits as a Waiter does, once. kWoken: the answer has come.
  Waiter::Outcome Wait(Time deadline, bool cancellable = false) {
    const Waiter::Outcome outcome = waiter_.Wait(deadline, cancellable);
    if (outcome == Waiter::Outcome::kWoken ||
        call_->waiter.exchange(nullptr, std::memory_order_acq_rel) != nullptr) {
      return outcome;
    }
    return waiter_.Wait();  // the function has taken the waiter, so its Wake() is certain to follow
  }

  // Returns the answer, once. UNKNOWN if there is none.
  StatusOr<T> Take() {
    if (!call_->answer.has_value()) return absl::UnknownError("");
    return *std::move(call_->answer);
  }

 private:
  // Shared, because the function may be called after the wait was given up.
  struct Call {
    explicit Call(Waiter* waits) : waiter(waits) {}
    std::atomic<Waiter*> waiter;  // null once the call was answered or given up
    std::optional<StatusOr<T>> answer;
  };

  Waiter waiter_;
  const std::shared_ptr<Call> call_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_SCHEDULER_CALLBACK_WAIT_H_
