#include "service/answers.h"

#include <string_view>
#include <utility>

#include <absl/strings/cord.h>

#include "base/text.h"
#include "http/http_rules.h"
#include "quern/admin/limits.h"
#include "quern/runtime/internal/json_text.h"

namespace quern::admin {
namespace {

// Proxies and clients repeat a request after 503, which therefore only says that no handler has run.
unsigned StatusOfError(const Status& error) {
  return IsHandlerError(error) && absl::IsUnavailable(error) ? 502 : HttpStatusOf(error.code());
}

}  // namespace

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
  add("message", CleanText(std::string(error.message()), kTextBytesMax));
  add("source", IsHandlerError(error) ? "handler" : "quern");
  add("field", std::string(error.GetPayload(kFieldPayload).value_or(absl::Cord())));
  add("reason", ReasonName(ReasonOf(error)));
  response.body += "}}\n";
  if (response.status == 401) response.headers.emplace_back("WWW-Authenticate", "Bearer");
  if (response.status == 429 || response.status == 503) {
    response.headers.emplace_back("Retry-After", "1");
  }
  return response;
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

}  // namespace quern::admin
