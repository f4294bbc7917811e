// Select waits for the first of several things: a value to receive, room to send, a time, or a
// request to stop. It performs exactly one of them, and calls the handler of that case.
//
//   quern::StatusOr<size_t> chosen = quern::Select(
//       quern::OnReceive(orders, [&](const auto& order) { open = order.ok(); }),
//       quern::OnSend(invoices, next_invoice, [&](const quern::Receipt&) { ++sent; }),
//       quern::OnTimeout(1s, [&] { std::cout << "idle\n"; }),
//       quern::OnStopRequest(token, [&] { open = false; }));
//
// All cases that are ready have the same chance. The others take and send nothing, so no
// value is lost. `OnReceive(..).If(condition)` leaves a case out, and so does an empty handle. An
// argument may also be a container of cases.
//
// A case refers to its handle, and belongs to one caller at a time. Handlers are optional; they run
// on the caller after the wait, and may wait themselves.

#ifndef QUERN_CHANNEL_SELECT_H_
#define QUERN_CHANNEL_SELECT_H_

#include <array>
#include <cstddef>
#include <type_traits>
#include <utility>
#include <vector>

#include "quern/channel/internal/select_case.h"
#include "quern/channel/receiver.h"
#include "quern/channel/sender.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/status.h"

namespace quern {

// Is ready when Receive() would not wait, so also when the channel is closed. The handler takes its
// result, a StatusOr<T>. If it returns an error or throws, that counts as Receiver::Nack().
template <typename T, typename F = channel::DoNothing>
channel::ReceiveCase<T, F> OnReceive(const Receiver<T>& receiver, F handler = {}) {
  return {receiver.handle(), std::move(handler)};
}

// Is ready when TrySend() would find room, and when the channel is closed. The handler takes the
// Receipt, or nothing. A value that is passed with std::move() is moved only if this case is chosen,
// and must live until then. `OnSend(..).WithKey(key)` sets SendCall::key.
template <typename T, typename V, typename F = channel::DoNothing>
auto OnSend(const Sender<T>& sender, V&& value, F handler = {}) {
  if constexpr (std::is_same_v<V, T>) {
    return channel::SendCase<T&, F>(sender.handle(), value, std::move(handler));
  } else {
    return channel::SendCase<T, F>(sender.handle(), std::forward<V>(value), std::move(handler));
  }
}

// Is ready `timeout` after the Select has begun.
template <typename F = channel::DoNothing>
channel::PlainCase<F> OnTimeout(AnyDuration timeout, F handler = {}) {
  return {{.kind = channel::CaseSpec::Kind::kTime, .timeout = timeout}, std::move(handler)};
}

// Is ready from `deadline` on. The clock is that of the first named channel among the cases; without
// one, that of the calling actor's System, or SystemClock().
template <typename F = channel::DoNothing>
channel::PlainCase<F> OnDeadline(Time deadline, F handler = {}) {
  return {{.kind = channel::CaseSpec::Kind::kTime, .deadline = deadline}, std::move(handler)};
}

// Is ready once a std::stop_token or a quern::StopToken asks for the stop. The latter reports the
// stop of the calling actor at once, and its other causes within kSelectPollEvery.
template <typename Token, typename F = channel::DoNothing>
  requires requires(const Token& token) { token.stop_requested(); }
channel::StopCase<Token, F> OnStopRequest(Token token, F handler = {}) {
  return {std::move(token), std::move(handler)};
}

// Is chosen if no other case is ready, so that the Select never waits.
template <typename F = channel::DoNothing>
channel::PlainCase<F> Otherwise(F handler = {}) {
  return {{.kind = channel::CaseSpec::Kind::kOtherwise}, std::move(handler)};
}

// Returns the index of the case that was performed; those in a container count one by one. Suspends;
// blocks a plain thread.
//   CANCELLED         The calling actor was asked to stop, and no case has its token.
//   INVALID_ARGUMENT  All cases are left out, so the wait would never end.
template <channel::CaseOrRange... Cases>
StatusOr<size_t> Select(Cases&&... cases) {
  constexpr bool kFixed = (channel::OneCase<Cases> && ...);
  std::conditional_t<kFixed, std::array<channel::CaseSpec, sizeof...(Cases)>,
                     std::vector<channel::CaseSpec>>
      specs;
  size_t count = 0;
  auto describe = [&](auto& one) {
    if constexpr (!kFixed) specs.emplace_back();
    specs[count++] = one.Spec();
  };
  (channel::ForEachCase(cases, describe), ...);

  channel::Selected selected;
  if (Status status = channel::RunSelect(specs, &selected); !status.ok()) return status;

  // The handler may change the container of its case, so it runs after the loop over that.
  void* chosen = nullptr;
  void (*run)(void*, channel::Selected&) = nullptr;
  count = 0;
  auto find = [&]<typename C>(C& one) {
    if (count++ != selected.index) return;
    chosen = &one;
    run = [](void* of, channel::Selected& result) { static_cast<C*>(of)->Run(result); };
  };
  (channel::ForEachCase(cases, find), ...);
  if (run != nullptr) run(chosen, selected);
  return selected.index;
}

}  // namespace quern

#endif  // QUERN_CHANNEL_SELECT_H_
