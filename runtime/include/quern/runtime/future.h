// Asks for programs that are not made of actors: the answer arrives in a std::future, in a
// callback, or in a coroutine. For Asio see quern/remoting/asio_bridge.h. In a handler, use
// Ref::Ask(): waiting for a future there blocks the worker, whose timers then stand still, and with
// them the timeout of the ask, so that the wait may never end.
//
//   std::future<quern::StatusOr<int>> total = quern::AskFuture(counter, Get{}, 200ms);
//   quern::PendingAsk ask = quern::AskThen(
//       counter, Get{}, 200ms, [&queue](quern::StatusOr<int> answer) { queue.Push(answer); });
//   quern::StatusOr<int> now = co_await quern::AskAwaitable(counter, Get{}, 200ms);
//
// Thread-safe. None of them suspends. Failure codes are those of Ref::Ask(), and CANCELLED.
// Callbacks run, and coroutines continue, on the thread that ends the ask: a worker of the system,
// or the calling thread if the ask is refused. They must be short, without an Ask, a wait or a lock
// that is held for long; a callback must not throw. If there is more to do, pass the answer to
// another thread. An ask that a handler sends this way is not part of its call chain.

#ifndef QUERN_RUNTIME_FUTURE_H_
#define QUERN_RUNTIME_FUTURE_H_

#include <coroutine>
#include <future>
#include <memory>
#include <optional>
#include <type_traits>
#include <utility>

#include "quern/runtime/clock.h"
#include "quern/runtime/internal/callback_ask.h"
#include "quern/runtime/protocol.h"
#include "quern/runtime/ref.h"

namespace quern {

// An ask under way. If this object is destroyed, the ask continues.
class PendingAsk {
 public:
  PendingAsk() = default;
  explicit PendingAsk(std::shared_ptr<internal::CallbackAsk> ask) : ask_(std::move(ask)) {}

  // Ends the ask with CANCELLED, on this thread, unless it has ended. The handler may still run.
  // Thread-safe.
  void Cancel() const {
    if (ask_ != nullptr) ask_->Cancel();
  }

 private:
  std::shared_ptr<internal::CallbackAsk> ask_;
};

// Sends an ask and calls `callback(StatusOr<Reply>)` once; for a void reply, `callback(Status)`.
// The callback may be move-only.
template <typename Api, typename M, typename Callback>
  requires Accepts<Api, M>
PendingAsk AskThen(const Ref<Api>& ref, M&& message, Duration timeout, Callback&& callback) {
  return PendingAsk(internal::SendWithCallback<Api>(ref.cell(), std::forward<M>(message), timeout,
                                                    std::forward<Callback>(callback)));
}

// Sends an ask and returns its answer as a future. Waiting for it blocks the thread, so never do
// that in a handler: the timeout may not end the wait there. A handler uses Ref::Ask().
template <typename Api, typename M>
  requires Accepts<Api, M>
std::future<internal::ReplySlot<ReplyOf<Api, M>>> AskFuture(
    const Ref<Api>& ref, M&& message, Duration timeout = internal::kDefaultTimeout) {
  std::promise<internal::ReplySlot<ReplyOf<Api, M>>> promise;
  auto future = promise.get_future();
  internal::SendWithCallback<Api>(ref.cell(), std::forward<M>(message), timeout,
                                  [promise = std::move(promise)](auto answer) mutable {
                                    promise.set_value(std::move(answer));
                                  });
  return future;
}

// The result of AskAwaitable(). The ask is sent when it is awaited, once.
template <typename Api, typename M>
class AwaitableAsk {
 public:
  using Answer = internal::ReplySlot<ReplyOf<Api, M>>;

  AwaitableAsk(Ref<Api> ref, M message, Duration timeout)
      : ref_(std::move(ref)), message_(std::move(message)), timeout_(timeout) {}

  bool await_ready() const noexcept { return false; }
  void await_suspend(std::coroutine_handle<> waiting) {
    // The coroutine may continue, and destroy this object, before the call returns.
    internal::SendWithCallback<Api>(ref_.cell(), std::move(message_), timeout_,
                                    [this, waiting](Answer answer) {
                                      answer_.emplace(std::move(answer));
                                      waiting.resume();
                                    });
  }
  Answer await_resume() { return *std::move(answer_); }

 private:
  const Ref<Api> ref_;
  M message_;
  const Duration timeout_;
  std::optional<Answer> answer_;
};

// Returns an ask that a coroutine can await.
template <typename Api, typename M>
  requires Accepts<Api, M>
AwaitableAsk<Api, std::remove_cvref_t<M>> AskAwaitable(
    const Ref<Api>& ref, M&& message, Duration timeout = internal::kDefaultTimeout) {
  return {ref, std::forward<M>(message), timeout};
}

}  // namespace quern

#endif  // QUERN_RUNTIME_FUTURE_H_
