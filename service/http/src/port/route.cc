#include "port/route.h"

#include <algorithm>
#include <utility>

#include <absl/strings/cord.h>
#include <absl/strings/match.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>
#include <absl/strings/str_replace.h>

#include "quern/http/limits.h"
#include "quern/runtime/utf8_text.h"
#include "quern/support/url.h"
#include "text/text.h"

namespace quern::http {
namespace {

constexpr std::string_view kPortRoot = "/v1/";

Status NoSuchPath() {
  return absl::NotFoundError(
      "no such path: GET /openapi.json lists them, such as POST /v1/KIND/KEY/MESSAGE; write a / in "
      "a key as %2F");
}

// Clients remove the segments "." and ".." from a path, even if they are escaped
// (https://url.spec.whatwg.org/#single-dot-path-segment). So a key may stand in the query.
StatusOr<std::string> KeyInQuery(const std::string& query) {
  const auto parameters = ParseQuery(query);
  if (!parameters.ok()) return parameters.status();
  const auto key = std::ranges::find(*parameters, "key", [](const auto& p) { return p.first; });
  if (key == parameters->end()) return NoSuchPath();
  return key->second;
}

StatusOr<Route> FindTopics(const ExposedApi& api, std::vector<std::string> names) {
  std::ranges::sort(names);
  names.erase(std::unique(names.begin(), names.end()), names.end());
  if (names.empty() || names.size() > kHttpStreamTopicsMax) {
    return absl::InvalidArgumentError(absl::StrCat("a stream has 1 to ", kHttpStreamTopicsMax,
                                                   " topics: write /v1/topics?topic=A&topic=B"));
  }
  Route route{.to = Route::To::kTopics};
  for (std::string& name : names) {
    const StatusOr<size_t> pattern = api.FindTopic(name);
    if (!pattern.ok()) return pattern.status();
    route.topics.push_back({std::move(name), *pattern});
  }
  return route;
}

StatusOr<Route> FindTopicsInQuery(const ExposedApi& api, const std::string& query) {
  auto parameters = ParseQuery(query);
  if (!parameters.ok()) return parameters.status();
  std::vector<std::string> names;
  for (auto& [name, value] : *parameters) {
    if (name == "topic") names.push_back(std::move(value));
  }
  return FindTopics(api, std::move(names));
}

// Disregards the method, except between a history and a message.
StatusOr<Route> FindPathOfPort(const ExposedApi& api, const HttpRequest& request) {
  if (request.path == "/openapi.json") return Route{.to = Route::To::kOpenApi};
  if (!request.path.starts_with(kPortRoot)) return NoSuchPath();
  const std::string_view path = std::string_view(request.path).substr(kPortRoot.size());
  if (path == "topics" || path == "topics/") return FindTopicsInQuery(api, request.query);
  const size_t first = path.find('/');
  const size_t last = path.rfind('/');
  if (first == std::string_view::npos) return NoSuchPath();
  const std::string_view kind = path.substr(0, first);
  if (kind == "topics") return FindTopics(api, {support::PercentDecoded(path.substr(first + 1))});
  if (first != last && path.find('/', first + 1) != last) return NoSuchPath();
  const StatusOr<std::string> key =
      first == last ? KeyInQuery(request.query)
                    : support::PercentDecoded(path.substr(first + 1, last - first - 1));
  if (!key.ok()) return key.status();
  const std::string name = support::PercentDecoded(path.substr(last + 1));
  Route route{.grain = GrainId(kind, *key)};
  if (request.method == "GET" && name == "history" && api.histories().contains(kind)) {
    route.to = Route::To::kHistory;
    route.history = &api.histories().find(kind)->second;
  } else {
    const auto message = api.FindMessage(kind, name);
    if (!message.ok()) return message.status();
    route.message = *message;
  }
  if (Status valid = route.grain.Validate(); !valid.ok()) return valid;
  return route;
}

StatusOr<Route> RouteTo(const ExposedRoute& own, HttpCall::Pairs parameters) {
  Route route{.to = Route::To::kFunction, .own = &own, .parameters = std::move(parameters)};
  if (!own.message.has_value()) return route;
  route.to = Route::To::kMessage;
  route.message = &*own.message;
  if (own.options().key_is_caller) return route;
  const auto key =
      std::ranges::find(route.parameters, "key", [](const auto& p) { return p.first; });
  route.grain =
      GrainId(own.part->name, key == route.parameters.end() ? own.options().key : key->second);
  if (Status valid = route.grain.Validate(); !valid.ok()) return valid;
  return route;
}

Status WrongMethod(std::vector<std::string> methods) {
  std::ranges::sort(methods);
  methods.erase(std::unique(methods.begin(), methods.end()), methods.end());
  const std::string list = absl::StrJoin(methods, ", ");
  Status error = absl::InvalidArgumentError("this path takes " + list);
  error.SetPayload(kAllowPayload, absl::Cord(list));
  return error;
}

}  // namespace

StatusOr<Route> FindRoute(const ExposedApi& api, const HttpRequest& request) {
  std::vector<std::string> methods;
  if (const internal::ExposedPart* const file = api.FindFile(request.path)) {
    if (request.method == "GET") return Route{.to = Route::To::kFile, .file = file};
    methods.emplace_back("GET");
  }
  if (!support::HasValidEscapes(request.path)) {
    return absl::InvalidArgumentError("the path has a % without two hexadecimal digits: write %25");
  }
  for (const ExposedRoute& own : api.routes()) {
    std::optional<HttpCall::Pairs> parameters = own.pattern.Match(request.path);
    if (!parameters.has_value()) continue;
    if (own.pattern.method() == request.method) return RouteTo(own, *std::move(parameters));
    methods.push_back(own.pattern.method());
  }
  StatusOr<Route> route = FindPathOfPort(api, request);
  if (!route.ok()) return methods.empty() ? route.status() : WrongMethod(std::move(methods));
  const std::string_view method = route->to == Route::To::kMessage ? "POST" : "GET";
  if (request.method == method) return route;
  methods.emplace_back(method);
  return WrongMethod(std::move(methods));
}

// curl calls any body a form.
bool HasForm(const HttpRequest& request) {
  if (!absl::StartsWithIgnoreCase(request.content_type, "application/x-www-form-urlencoded"))
    return false;
  const std::string_view body = Utf8Text(request.body).value_or(request.body);
  const size_t first = body.find_first_not_of(" \t\r\n");
  return body.contains('=') && !std::string_view("{[\"<").contains(body[first]);
}

StatusOr<HttpCall::Pairs> ParametersOf(const Route& route, const HttpRequest& request) {
  constexpr ptrdiff_t kFormFieldsMax = 4096;
  const bool has_form = HasForm(request);
  if (has_form && std::ranges::count(request.body, '&') >= kFormFieldsMax)
    return absl::InvalidArgumentError(
        absl::StrCat("the form has more than ", kFormFieldsMax, " fields"));
  if (has_form && !support::HasValidEscapes(request.body))
    return absl::InvalidArgumentError("the form has a % without two hexadecimal digits: write %25");
  StatusOr<HttpCall::Pairs> all =
      ParseQuery(has_form ? request.query + "&" + request.body : request.query);
  if (all.ok()) all->insert(all->begin(), route.parameters.begin(), route.parameters.end());
  return all;
}

std::string AuthorizationOf(const HttpRequest& request, bool is_stream) {
  if (!is_stream) return request.authorization;
  for (const auto& [name, value] : ParseQuery(request.query).value_or(HttpCall::Pairs())) {
    if (name == "access_token")
      return "Bearer " + absl::StrReplaceAll(value, {{" ", "+"}});  // as in base64
  }
  return request.authorization;
}

HttpCall CallOf(const Route& route, const HttpRequest& request, std::string caller) {
  HttpCall call{.address = request.client.address,
                .grain = route.grain,
                .message = route.message != nullptr   ? route.message->name
                           : route.history != nullptr ? "history"
                                                      : "",
                .headers = request.headers,
                .method = request.method,
                .path = request.path,
                .route = route.own == nullptr ? "" : *route.own->part->route,
                .parameters = ParseQuery(request.query).value_or(HttpCall::Pairs()),
                .caller = std::move(caller),
                .subject = request.client.subject};
  call.parameters.insert(call.parameters.begin(), route.parameters.begin(), route.parameters.end());
  call.headers.insert(
      call.headers.end(),
      {{"authorization",
        AuthorizationOf(request, route.is_stream() && request.authorization.empty())},
       {"content-type", request.content_type},
       {"host", request.host},
       {"origin", request.origin}});
  return call;
}

}  // namespace quern::http
