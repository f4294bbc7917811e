// The values of a route of one's own on the HTTP port, for ExposeRoute() in quern/http.h (docs/use/routes.md).
//
//   quern::ExposeRoute("GET /hello/{name}", [](const quern::HttpCall& call, quern::Context&) {
//     return quern::HttpReply{.body = "Hello, " + std::string(call.Parameter("name"))};
//   })
//
// Plain values.

#ifndef QUERN_HTTP_ROUTES_H_
#define QUERN_HTTP_ROUTES_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "quern/http/options.h"
#include "quern/json.h"
#include "quern/runtime/status.h"

namespace quern {

class Context;

struct RouteOptions {
  // The grain of a message whose path has no {key}: this one, or the one with the caller's name.
  std::string key = {};
  bool key_is_caller = false;
  int status = 0;  // of a success, such as 201; 0: 200, or 204 for a message without a reply
  // For a message: drops the fields and parameters that it lacks, as a webhook needs.
  bool ignores_unknown_fields = false;
  // Needs no token or certificate, and skips HttpOptions::authenticate, as a login must.
  bool is_public = false;
  std::string summary = {};  // for openapi.json
};

struct HttpCookie {
  enum class SameSite : uint8_t { kLax, kStrict, kNone };

  std::string name = {};
  std::string value = {};  // any bytes; it is percent-encoded where necessary
  std::optional<std::chrono::seconds> max_age =
      {};  // none: until the browser closes; zero: deletes it
  std::string path = "/";
  std::string domain = {};
  bool is_secure = true;  // browsers send it only over HTTPS, or to localhost
  bool is_http_only = true;
  SameSite same_site = SameSite::kLax;
};

// The port answers 500 in its place if the status is not from 200 to 599, if a header or a cookie has a control
// character or a malformed name, or if a header is one that frames the response, such as Content-Length.
struct HttpReply {
  int status = 0;  // 0: that of RouteOptions, or 200
  std::string body = {};
  std::string content_type = "text/plain; charset=utf-8";
  std::vector<std::pair<std::string, std::string>> headers = {};
  std::vector<HttpCookie> cookies = {};
};

// Runs like the handler of an actor of its own, so it may ask and wait, and must not block its thread. Several
// calls run at once, on any workers. An error becomes a response as that of a handler does.
using RouteFunction = std::function<StatusOr<HttpReply>(const HttpCall&, Context&)>;

// Returns a reply with the JSON of a value. Fails as ToJson().
template <typename T>
StatusOr<HttpReply> JsonReply(const T& value, int status = 0) {
  StatusOr<std::string> json = ToJson(value);
  if (!json.ok()) return json.status();
  return HttpReply{.status = status, .body = *std::move(json), .content_type = "application/json"};
}
// The same for the result of an ask, whose error it passes on.
template <typename T>
StatusOr<HttpReply> JsonReply(const StatusOr<T>& result, int status = 0) {
  return result.ok() ? JsonReply(*result, status) : result.status();
}

}  // namespace quern

#endif  // QUERN_HTTP_ROUTES_H_
