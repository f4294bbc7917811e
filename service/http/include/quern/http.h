// Exposes grains, routes, topics, histories and pages on the HTTP port of a node (docs/use/http.md). Nothing else is reachable.
//
//   options.http = {.listen = "8080", .expose = {quern::Expose<CartApi, Add, Get>()}};
//   // curl localhost:8080/v1/cart/alice/Add -d '{"item": "tea"}'
//
// Bodies are JSON (docs/reference/json.md) or protobuf, and GET /openapi.json describes them. Pure functions.

#ifndef QUERN_HTTP_H_
#define QUERN_HTTP_H_

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "quern/channel/system_topics.h"
#include "quern/http/options.h"
#include "quern/http/routes.h"
#include "quern/runtime/call_headers.h"
#include "quern/runtime/internal/wire_table.h"
#include "quern/runtime/protocol.h"

namespace quern {

namespace internal {

// A subscription with its type erased. Both functions are thread-safe.
struct EncodedSubscriber {
  std::function<StatusOr<TopicMessage<std::string>>(Duration timeout)> receive;
  std::function<void()> close;
};

struct ExposedEvent {
  std::string type;
  WireForm form;
  // Returns the bytes that this program would write for a stored event.
  StatusOr<std::string> (*recode)(std::string_view stored);
};

template <typename E>
StatusOr<std::string> RecodeEvent(std::string_view stored) {
  E event{};
  if (Status read = Codec<E>::Decode(stored, &event); !read.ok()) return read;
  std::string bytes;
  Codec<E>::Encode(event, &bytes);
  return bytes;
}

struct ExposedPart {
  std::string name = {};  // the kind, the pattern or the path
  // A protocol has these,
  const WireTable* wire = nullptr;
  std::vector<const void*> messages = {};  // as Signature::message_type; empty: all
  // topics these,
  WireForm form = {};
  StatusOr<EncodedSubscriber> (*subscribe)(Topics& topics, std::string_view pattern) = nullptr;
  // a file this one,
  std::string content = {};
  // a history this one,
  std::vector<ExposedEvent> events = {};
  // and a route these, with either a function or one message.
  std::optional<std::string> route = {};
  RouteOptions options = {};
  RouteFunction function = nullptr;
};

}  // namespace internal

// Exposes messages of a kind of grains as POST /v1/KIND/KEY/MESSAGE. Without `Messages` these are all of the
// Api, except Quern's own, such as the batches of an outbox. The kind may be hosted on other nodes. The port
// does not start if an exposed message or its reply has a Ref.
template <typename Api, typename... Messages>
Exposed Expose(std::string_view kind = Api::kKind) {
  static_assert(internal::kCanBeRemote<Api>, "the messages of an exposed Api need a Codec");
  static_assert((Accepts<Api, Messages> && ...), "the Api does not accept one of these messages");
  return std::make_shared<internal::ExposedPart>(
      internal::ExposedPart{.name = std::string(kind),
                            .wire = &internal::kWireTable<Api>,
                            .messages = {&internal::kMessageType<Messages>...}});
}

// Exposes one message under a method and a path, such as "PATCH /lists/{key}/todos/{id}" (docs/use/routes.md).
// {key} names the grain. The other parameters of the path, the query and the body fill the message's fields.
template <typename Api, typename Message>
Exposed ExposeRoute(std::string_view route, RouteOptions options = {},
                    std::string_view kind = Api::kKind) {
  internal::ExposedPart part = *Expose<Api, Message>(kind);
  part.route = route;
  part.options = std::move(options);
  return std::make_shared<internal::ExposedPart>(std::move(part));
}

// Exposes a function under a method and a path.
inline Exposed ExposeRoute(std::string_view route, RouteFunction function,
                           RouteOptions options = {}) {
  return std::make_shared<internal::ExposedPart>(internal::ExposedPart{
      .route = std::string(route), .options = std::move(options), .function = std::move(function)});
}

// Exposes these events of a kind with a History or a Journal as server-sent events: GET /v1/KIND/KEY/history
// (docs/use/live.md). A stream continues behind its header Last-Event-ID, on any node.
template <typename Api, typename... Events>
Exposed ExposeHistory(std::string_view kind = Api::kKind) {
  static_assert(sizeof...(Events) != 0 && (HasCodec<Events> && ...),
                "list the events that clients may see; each needs a Codec");
  return std::make_shared<internal::ExposedPart>(internal::ExposedPart{
      .name = std::string(kind),
      .events = {{std::string(Codec<Events>::kName), internal::WireFormOf<Events>(),
                  &internal::RecodeEvent<Events>}...}});
}

// Exposes the topics that a pattern selects as server-sent events: GET /v1/topics/TOPIC, or
// /v1/topics?topic=A&topic=B. A client names topics, or the pattern itself. The node subscribes to the pattern while its port is open.
template <channel::CanTravel T>
Exposed ExposeTopics(std::string_view pattern) {
  const auto subscribe = [](Topics& topics,
                            std::string_view name) -> StatusOr<internal::EncodedSubscriber> {
    StatusOr<Subscriber<T>> subscriber = topics.Subscribe<T>(name);
    if (!subscriber.ok()) return subscriber.status();
    // A copy would be a reference of its own, and closing one would not end the wait of the other.
    const auto from = std::make_shared<Subscriber<T>>(*std::move(subscriber));
    const auto receive = [from](Duration timeout) -> StatusOr<TopicMessage<std::string>> {
      const StatusOr<TopicMessage<T>> message = from->Receive(timeout);
      if (!message.ok()) return message.status();
      TopicMessage<std::string> encoded{*message, {}};
      Codec<T>::Encode(message->value, &encoded.value);
      return encoded;
    };
    return internal::EncodedSubscriber{receive, [from] { from->Close(); }};
  };
  return std::make_shared<internal::ExposedPart>(internal::ExposedPart{
      .name = std::string(pattern), .form = internal::WireFormOf<T>(), .subscribe = subscribe});
}

// Exposes a page, a script or an image as GET PATH, to anyone who reaches the port. The end of the path
// chooses its content type; a path that ends in "/" is HTML.
inline Exposed ExposeFile(std::string_view path, std::string_view content) {
  return std::make_shared<internal::ExposedPart>(
      internal::ExposedPart{.name = std::string(path), .content = std::string(content)});
}

}  // namespace quern

#endif  // QUERN_HTTP_H_
