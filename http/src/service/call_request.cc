#include "service/call_request.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include <absl/strings/match.h>
#include <absl/strings/str_cat.h>

#include "base/text.h"
#include "quern/admin/http_limits.h"
#include "quern/runtime/internal/duration_text.h"
#include "quern/support/url.h"

namespace quern::admin {
namespace {

// A struct in protobuf's format may take this many times its bytes once it is decoded.
constexpr size_t kProtobufGrowth = 64;

Status NoSuchPath() {
  return absl::NotFoundError(
      "no such path: there are POST /v1/KIND/KEY/MESSAGE, GET /v1/topics/TOPIC and GET "
      "/openapi.json; write a / in a key as %2F");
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

// The draft of the header has its value in quotes, and most clients leave them out
// (draft-ietf-httpapi-idempotency-key-header, 2.1).
StatusOr<std::string_view> IdempotencyKeyOf(const HttpRequest& request) {
  const std::string* const header = request.Find("idempotency-key");
  if (header == nullptr) return std::string_view();
  std::string_view key = *header;
  if (key.size() > 1 && key.starts_with('"') && key.ends_with('"')) {
    key = key.substr(1, key.size() - 2);
  }
  if (!key.empty() && header->size() <= kIdempotencyKeyBytesMax) return key;
  return absl::InvalidArgumentError(absl::StrCat("the header Idempotency-Key must have 1 to ",
                                                 kIdempotencyKeyBytesMax, " bytes"));
}

StatusOr<Headers> HeadersFor(const HttpRequest& request, std::string_view caller) {
  const StatusOr<std::string_view> key = IdempotencyKeyOf(request);
  if (!key.ok()) return key.status();
  const std::string* const parent = request.Find("traceparent");
  if (key->empty() && caller.empty() && parent == nullptr) return Headers();
  const std::string* const state = parent == nullptr ? nullptr : request.Find("tracestate");
  const auto text = [](const std::string* value) {
    constexpr size_t kTraceBytesMax =
        1024;  // a longer one may be dropped (W3C Trace Context, 3.3.1.5)
    return value == nullptr || value->size() > kTraceBytesMax ? std::string_view() : *value;
  };
  const Header headers[] = {{kIdempotencyKeyHeader, *key},
                            {kCallerHeader, caller},
                            {"traceparent", text(parent)},
                            {"tracestate", text(state)}};
  return Headers().With(headers);
}

StatusOr<Duration> TimeoutOf(const HttpRequest& request, Duration timeout_max) {
  const std::string* const header = request.Find("quern-timeout");
  if (header == nullptr) return timeout_max;
  const std::optional<Duration> timeout = internal::ParseDuration(*header);
  if (timeout.has_value() && *timeout > Duration::zero()) return std::min(*timeout, timeout_max);
  return absl::InvalidArgumentError(
      "the header Quern-Timeout must be a time above zero, such as 500ms or 2s");
}

bool NamesProtobuf(const std::string* type) {
  return type != nullptr && (absl::StartsWithIgnoreCase(*type, "application/x-protobuf") ||
                             absl::StartsWithIgnoreCase(*type, "application/protobuf"));
}

}  // namespace

StatusOr<Route> FindRoute(const ExposedApi& api, const HttpRequest& request) {
  constexpr std::string_view kRoot = "/v1/";
  if (!request.path.starts_with(kRoot)) return NoSuchPath();
  if (!support::HasValidEscapes(request.path)) {
    return absl::InvalidArgumentError("the path has a % without two hexadecimal digits: write %25");
  }
  const std::string_view path = std::string_view(request.path).substr(kRoot.size());
  const size_t first = path.find('/');
  const size_t last = path.rfind('/');
  if (first == std::string_view::npos) return NoSuchPath();
  const std::string_view kind = path.substr(0, first);
  Route route;
  if (kind == "topics") {
    route.topic = support::PercentDecoded(path.substr(first + 1));
    const StatusOr<size_t> pattern = api.FindTopic(route.topic);
    if (!pattern.ok()) return pattern.status();
    route.pattern = *pattern;
    return route;
  }
  if (first != last && path.find('/', first + 1) != last) return NoSuchPath();
  const StatusOr<std::string> key =
      first == last ? KeyInQuery(request.query)
                    : support::PercentDecoded(path.substr(first + 1, last - first - 1));
  if (!key.ok()) return key.status();
  const auto message = api.FindMessage(kind, support::PercentDecoded(path.substr(last + 1)));
  if (!message.ok()) return message.status();
  route.message = *message;
  route.grain = GrainId(kind, *key);
  if (Status valid = route.grain.Validate(); !valid.ok()) return valid;
  return route;
}

StatusOr<CallRequest> ReadCall(Route route, const HttpRequest& request, std::string_view caller,
                               Duration timeout_max) {
  StatusOr<Headers> headers = HeadersFor(request, caller);
  if (!headers.ok()) return headers.status();
  const StatusOr<Duration> timeout = TimeoutOf(request, timeout_max);
  if (!timeout.ok()) return timeout.status();
  if (const std::string* coding = request.Find("content-encoding");
      coding != nullptr && Normalized(*coding) != "identity") {
    return absl::InvalidArgumentError("the body is compressed: send it without Content-Encoding");
  }
  // Any other type counts as JSON, because curl calls its bodies a form.
  const bool is_protobuf = NamesProtobuf(&request.content_type);
  StatusOr<EncodedBody> body =
      is_protobuf ? EncodedBody{request.body,
                                std::min(request.body.size() * kProtobufGrowth, kJsonMemoryMax)}
                  : route.message->request.Read(request.body);
  if (!body.ok()) return body.status();
  const std::string* const prefer = request.Find("prefer");  // RFC 7240, 4.1
  const std::string* const accept = request.Find("accept");
  const bool accepts_json = accept != nullptr && absl::StrContains(*accept, "json");
  return CallRequest{
      .message = route.message,
      .grain = std::move(route.grain),
      .body = *std::move(body),
      .headers = *std::move(headers),
      .timeout = *timeout,
      .is_tell = prefer != nullptr && absl::StrContains(Normalized(*prefer), "respond-async"),
      .wants_protobuf = NamesProtobuf(accept) || (is_protobuf && !accepts_json)};
}

}  // namespace quern::admin
