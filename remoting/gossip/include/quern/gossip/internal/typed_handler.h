// Converts between typed handlers and replies and their encoded forms. Users never include this
// header.

#ifndef QUERN_GOSSIP_INTERNAL_TYPED_HANDLER_H_
#define QUERN_GOSSIP_INTERNAL_TYPED_HANDLER_H_

#include <functional>
#include <optional>
#include <type_traits>
#include <utility>

#include "quern/gossip/message.h"

namespace quern::gossip {

namespace typed {

template <typename F, typename M>
concept Handler = std::invocable<F&, M> || std::invocable<F&, M, const Member&> ||
                  std::invocable<F&, M, const Message&>;

inline StatusOr<Payload> Encode(const Status& status) {
  return status.ok() ? StatusOr<Payload>(Payload()) : status;
}
inline StatusOr<Payload> Encode(const char* text) { return Payload(text); }
template <typename T>
StatusOr<Payload> Encode(const T& value) {
  return Payload::Of(value);
}
template <typename T>
StatusOr<Payload> Encode(const StatusOr<T>& value) {
  return value.ok() ? Encode(*value) : value.status();
}

// Calls `function`, and encodes what it returns.
template <typename F, typename... Arguments>
StatusOr<Payload> Call(F& function, Arguments&&... arguments) {
  if constexpr (std::is_void_v<std::invoke_result_t<F&, Arguments...>>) {
    function(std::forward<Arguments>(arguments)...);
    return Payload();
  } else {
    return Encode(function(std::forward<Arguments>(arguments)...));
  }
}

// The form in which handlers are stored. It returns the answer, or nothing if the handler gives that
// through the message.
using Stored = std::function<std::optional<StatusOr<Payload>>(const Message&)>;

template <typename M, Handler<M> F>
Stored Store(F handler) {
  return [handler = std::move(handler)](
             const Message& message) mutable -> std::optional<StatusOr<Payload>> {
    StatusOr<M> value = message.payload().As<M>();
    if (!value.ok()) return value.status();
    if constexpr (std::invocable<F&, M>) {
      return Call(handler, *std::move(value));
    } else if constexpr (std::invocable<F&, M, const Member&>) {
      return Call(handler, *std::move(value), message.from());
    } else {
      static_assert(std::is_void_v<std::invoke_result_t<F&, M, const Message&>>,
                    "a handler that takes the Message answers with Reply(), and returns nothing");
      handler(*std::move(value), message);
      return std::nullopt;
    }
  };
}

template <typename T>
Outcome<T> Decode(const StatusOr<Payload>& reply) {
  if constexpr (!std::is_void_v<T>) {
    if (reply.ok()) return reply->As<T>();
  }
  return reply.status();
}

}  // namespace typed

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_INTERNAL_TYPED_HANDLER_H_
