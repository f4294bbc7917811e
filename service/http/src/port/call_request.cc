#include "port/call_request.h"

#include <algorithm>
#include <optional>
#include <utility>

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>
#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_split.h>
#include <absl/strings/strip.h>

#include "json/decoded_size.h"
#include "json/required_fields.h"
#include "quern/http/limits.h"
#include "quern/runtime/internal/duration_text.h"
#include "text/text.h"

namespace quern::http {
namespace {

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

StatusOr<Headers> HeadersFor(const HttpRequest& request, std::string_view caller,
                             Admittance admittance) {
  const StatusOr<std::string_view> given = IdempotencyKeyOf(request);
  if (!given.ok()) return given.status();
  const StatusOr<std::string> key = given->empty() || !caller.empty()
                                        ? std::string(*given)
                                        : KeyOfUnnamedCaller(*given, request, admittance);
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

// A directive that is malformed or repeated makes the read exact, which no caller can be harmed by (RFC 9111, 4.2.1
// and 5.2.1). Directives are not case-sensitive, and an argument may have quotes.
Duration MaxAgeOf(const HttpRequest& request) {
  std::string lower;
  for (const auto& [name, value] : request.headers) {
    if (name == "cache-control") absl::StrAppend(&lower, absl::AsciiStrToLower(value), ",");
  }
  if (lower.empty()) return Duration::zero();
  std::optional<Duration> max_age;
  for (absl::string_view directive : absl::StrSplit(lower, ',')) {
    directive = absl::StripAsciiWhitespace(directive);
    if (directive == "no-cache" || directive == "no-store") return Duration::zero();
    if (!absl::ConsumePrefix(&directive, "max-age=")) continue;
    if (absl::ConsumePrefix(&directive, "\"")) absl::ConsumeSuffix(&directive, "\"");
    double seconds = 0;
    if (max_age.has_value() || !absl::SimpleAtod(directive, &seconds) || !(seconds > 0))
      return Duration::zero();
    const std::chrono::duration<double> allowed(seconds);
    max_age =
        allowed < kHttpReadAgeMax ? std::chrono::duration_cast<Duration>(allowed) : kHttpReadAgeMax;
  }
  return max_age.value_or(Duration::zero());
}

bool NamesProtobuf(const std::string* type) {
  return type != nullptr && (absl::StartsWithIgnoreCase(*type, "application/x-protobuf") ||
                             absl::StartsWithIgnoreCase(*type, "application/protobuf"));
}

Status ReadOwnRoute(const HttpRequest& request, std::string_view caller, CallRequest& call) {
  Route& route = call.route;
  if (route.own->options().key_is_caller) {
    if (caller.empty()) return absl::UnauthenticatedError("this path needs a caller with a name");
    route.grain = GrainId(route.own->part->name, caller);
    if (Status valid = route.grain.Validate(); !valid.ok()) return valid;
  }
  if (!route.message->request.HasField("key"))
    std::erase_if(route.parameters, [](const auto& p) { return p.first == "key"; });
  StatusOr<HttpCall::Pairs> fields = ParametersOf(route, request);
  if (!fields.ok()) return fields.status();
  call.fields = *std::move(fields);
  if (HasForm(request)) call.body = {};
  if (!call.is_protobuf || call.fields.empty()) return absl::OkStatus();
  return absl::InvalidArgumentError("a path or a query with fields needs a body in JSON");
}

}  // namespace

uint16_t ClientOf(const HttpRequest& request, std::string_view caller) {
  return caller.empty() ? request.client.holder : Budget::HolderOf(caller, "caller");
}

StatusOr<EncodedBody> CallRequest::ReadBody(void* value) const {
  const PlainJson& type = route.message->request;
  const bool ignores = route.own != nullptr && route.own->options().ignores_unknown_fields;
  if (!is_protobuf)
    return type.ReadInto({body, fields, ignores ? UnknownFields::kIgnore : UnknownFields::kRefuse},
                         value);
  const StatusOr<size_t> memory = DecodedSize(type.form(), body);
  if (!memory.ok()) return memory.status();
  if (type.form().kind == internal::WireForm::Kind::kSchema) {
    if (Status whole = CheckRequiredFields(*type.shape(), body); !whole.ok()) return whole;
  }
  return EncodedBody{std::string(body), *memory};
}

StatusOr<CallRequest> ReadCall(Route route, const HttpRequest& request, std::string_view caller,
                               Duration timeout_max, Admittance admittance) {
  StatusOr<Headers> headers = HeadersFor(request, caller, admittance);
  if (!headers.ok()) return headers.status();
  const StatusOr<Duration> timeout = TimeoutOf(request, timeout_max);
  if (!timeout.ok()) return timeout.status();
  StatusOr<CallRequest> call = CallRequest{.route = std::move(route),
                                           .body = request.body,
                                           .headers = *std::move(headers),
                                           .timeout = *timeout};
  call->holders.client = ClientOf(request, caller);
  if (call->route.to == Route::To::kFunction) {  // a slow function counts like a slow grain
    call->holders.grain = Budget::HolderOf(*call->route.own->part->route);
    return call;
  }
  if (const std::string* coding = request.Find("content-encoding");
      coding != nullptr && Normalized(*coding) != "identity") {
    return absl::InvalidArgumentError("the body is compressed: send it without Content-Encoding");
  }
  if (absl::StartsWithIgnoreCase(request.content_type, "multipart/"))
    return absl::InvalidArgumentError(
        "the body is multipart: send JSON, or a URL-encoded form such as URLSearchParams makes");
  // Any other type counts as JSON, because curl calls its bodies a form.
  call->is_protobuf = NamesProtobuf(&request.content_type);
  const std::string* const prefer = request.Find("prefer");  // RFC 7240, 4.1
  const std::string* const accept = request.Find("accept");
  const bool accepts_json = accept != nullptr && absl::StrContains(*accept, "json");
  call->is_tell = prefer != nullptr && absl::StrContains(Normalized(*prefer), "respond-async");
  if (!call->is_tell) call->max_age = MaxAgeOf(request);
  call->wants_protobuf = NamesProtobuf(accept) || (call->is_protobuf && !accepts_json);
  if (call->route.own != nullptr) {
    if (Status read = ReadOwnRoute(request, caller, *call); !read.ok()) return read;
  }
  call->holders.grain = Budget::HolderOf(call->route.grain.kind, call->route.grain.key);
  return call;
}

}  // namespace quern::http
