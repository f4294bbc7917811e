#include "port/answers.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include <absl/strings/ascii.h>
#include <absl/strings/cord.h>
#include <absl/strings/match.h>
#include <absl/strings/str_cat.h>

#include "port/route.h"
#include "quern/http/limits.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/json_text.h"
#include "quern/runtime/internal/provider_error.h"
#include "quern/support/url.h"
#include "server/http_rules.h"
#include "text/text.h"

namespace quern::http {
namespace {

// Proxies and clients repeat a request after 503, which therefore only says that no handler has run.
unsigned StatusOfError(const Status& error) {
  return IsHandlerError(error) && absl::IsUnavailable(error) ? 502 : HttpStatusOf(error.code());
}

// Keeps only what decides about a retry. A code such as PERMISSION_DENIED would blame the client.
Status WithoutProvider(const Status& error) {
  using enum absl::StatusCode;
  Status plain(kFailedPrecondition, "a call of another service has failed");
  if (error.GetPayload(internal::kProviderPayload) == internal::kProviderMayHaveRun) {
    plain = {kUnknown, "the outcome of a call of another service is unknown"};
  } else if (error.code() == kUnavailable || error.code() == kResourceExhausted) {
    plain = {kUnavailable, "another service is unavailable"};
  } else if (error.code() == kDeadlineExceeded || error.code() == kCancelled ||
             error.code() == kOutOfRange || error.code() == kUnknown) {
    plain = {kDeadlineExceeded, "the outcome of a call of another service is unknown"};
  }
  if (error.code() == plain.code()) plain = WithReason(std::move(plain), ReasonOf(error));
  return internal::WithCausesOf(std::move(plain), error);
}

// RFC 9110, 5.6.2
bool IsHeaderName(std::string_view name) {
  return !name.empty() && std::ranges::all_of(name, [](char c) {
    return absl::ascii_isalnum(c) ||
           std::string_view("!#$%&'*+-.^_`|~").find(c) != std::string_view::npos;
  });
}

bool IsHeaderValue(std::string_view value) {
  return std::ranges::none_of(value, [](char c) { return absl::ascii_iscntrl(c) && c != '\t'; });
}

// Returns "" if a part other than the value would need escapes (RFC 6265, 4.1.1).
std::string SetCookieOf(const HttpCookie& cookie) {
  if (!IsHeaderName(cookie.name) || (cookie.path + cookie.domain).find(';') != std::string::npos)
    return "";
  const auto is_plain = [](char c) {
    return absl::ascii_isgraph(c) && std::string_view("\",;\\").find(c) == std::string_view::npos;
  };
  constexpr const char* kSameSite[] = {"Lax", "Strict", "None"};
  return absl::StrCat(
      cookie.name, "=", support::PercentEncoded(cookie.value, +is_plain),
      cookie.max_age.has_value() ? absl::StrCat("; Max-Age=", cookie.max_age->count()) : "",
      cookie.path.empty() ? "" : "; Path=" + cookie.path,
      cookie.domain.empty() ? "" : "; Domain=" + cookie.domain, cookie.is_secure ? "; Secure" : "",
      cookie.is_http_only ? "; HttpOnly" : "",
      "; SameSite=", kSameSite[static_cast<size_t>(cookie.same_site)]);
}

}  // namespace

// A text can also quote such an error with its payloads, as that of an exception from value() does.
bool IsProviderError(const Status& error) {
  return error.GetPayload(internal::kProviderPayload).has_value() ||
         absl::StrContains(error.message(), absl::StrCat("[", internal::kProviderPayload));
}

HttpResponse ErrorAnswer(const Status& error, unsigned status) {
  HttpResponse response{.status = status != 0 ? status : StatusOfError(error),
                        .content_type = kJsonType,
                        .body = R"({"error":{)"};
  const auto add = [&body = response.body](std::string_view name, std::string_view value) {
    if (value.empty() && name != "message") return;
    body.append(body.ends_with('{') ? "\"" : ",\"").append(name).append("\":");
    internal::AppendQuoted(value, &body);
  };
  add("code", absl::StatusCodeToString(error.code()));
  add("message", CleanText(std::string(error.message()), kHttpErrorBytesMax));
  add("source", IsHandlerError(error) ? "handler" : "quern");
  add("field", std::string(error.GetPayload(kFieldPayload).value_or(absl::Cord())));
  add("reason", ReasonName(ReasonOf(error)));
  response.body += "}}\n";
  if (const auto methods = error.GetPayload(kAllowPayload)) {
    response.status = 405;
    response.headers.emplace_back("Allow", std::string(*methods));
  }
  if (response.status == 401) response.headers.emplace_back("WWW-Authenticate", "Bearer");
  if (response.status == 429 || response.status == 503) {
    response.headers.emplace_back("Retry-After", "1");
  }
  return response;
}

HttpResponse ProviderErrorAnswer(const Status& error) {
  return ErrorAnswer(WithoutProvider(error), 502);
}

HttpResponse RefusalAnswer(unsigned status, const std::string& why) {
  using enum absl::StatusCode;
  const bool may_repeat = status == 503 || status == 408;
  return ErrorAnswer(Status(may_repeat      ? kUnavailable
                            : status == 429 ? kResourceExhausted
                                            : kInvalidArgument,
                            why),
                     status);
}

HttpResponse JsonAnswer(std::string json) {
  json += '\n';
  return {.content_type = kJsonType, .body = std::move(json)};
}

HttpResponse ReplyAnswer(const ExposedMessage& message, bool as_protobuf, std::string bytes) {
  if (message.reply.form().kind == internal::WireForm::Kind::kNothing) return {.status = 204};
  if (as_protobuf) return {.content_type = kProtobufType, .body = std::move(bytes)};
  StatusOr<std::string> json = message.reply.Write(bytes);
  return json.ok() ? JsonAnswer(*std::move(json)) : ErrorAnswer(json.status());
}

StatusOr<HttpResponse> FunctionAnswer(HttpReply reply, const RouteOptions& options) {
  const auto refuse = [](const std::string& what) {
    return absl::InternalError("the reply of the route has " + what);
  };
  const int status = reply.status != 0 ? reply.status : options.status != 0 ? options.status : 200;
  if (status < 200 || status > 599) return refuse("a status that is not from 200 to 599");
  HttpResponse response{static_cast<unsigned>(status),
                        std::move(reply.content_type),
                        std::move(reply.body),
                        {{"X-Content-Type-Options", "nosniff"}}};
  for (const HttpCookie& cookie : reply.cookies) {
    if (reply.headers.emplace_back("Set-Cookie", SetCookieOf(cookie)).second.empty())
      return refuse("a cookie with a malformed name, path or domain");
  }
  for (auto& [name, value] : reply.headers) {
    if (!IsHeaderName(name)) return refuse("a header with a malformed name");
    if (!IsHeaderValue(value)) return refuse("a control character in its header " + name);
    const std::string lower = Normalized(name);
    if (lower == "content-length" || lower == "transfer-encoding" || lower == "connection" ||
        lower == "date")
      return refuse("the header " + name + ", which the port sets");
    if (lower == "content-type") {
      response.content_type = std::move(value);
    } else {
      response.headers.emplace_back(std::move(name), std::move(value));
    }
  }
  if (!IsHeaderValue(response.content_type))
    return refuse("a control character in its content type");
  return response;
}

HttpResponse FileAnswer(const internal::ExposedPart& file) {
  constexpr std::pair<std::string_view, const char*> kTypes[] = {
      {"/", "text/html; charset=utf-8"},
      {".html", "text/html; charset=utf-8"},
      {".js", "text/javascript; charset=utf-8"},
      {".css", "text/css; charset=utf-8"},
      {".txt", "text/plain; charset=utf-8"},
      {".json", kJsonType},
      {".svg", "image/svg+xml"},
      {".png", "image/png"},
      {".jpg", "image/jpeg"},
      {".ico", "image/x-icon"}};
  HttpResponse response{
      .content_type = "application/octet-stream",
      .body = file.content,
      .headers = {{"X-Content-Type-Options", "nosniff"}, {"Cache-Control", "no-cache"}}};
  for (const auto& [end, type] : kTypes) {
    if (file.name.ends_with(end)) response.content_type = type;
  }
  return response;
}

}  // namespace quern::http
