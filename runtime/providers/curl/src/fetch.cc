#include "quern/fetch.h"

#include <algorithm>

#include <absl/strings/ascii.h>
#include <absl/strings/cord.h>
#include <absl/strings/escaping.h>
#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>

#include "quern/runtime/internal/await_result.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/handler_access.h"
#include "quern/runtime/internal/provider_error.h"
#include "quern/runtime/internal/runtime_waits.h"
#include "quern/runtime/internal/step_calls.h"
#include "quern/runtime/retry_after.h"
#include "quern/runtime/system.h"
#include "quern/runtime/tracing.h"
#include "transfer_loop.h"

namespace quern {
namespace {

constexpr size_t kQuotedBodyBytesMax = 200;
constexpr int64_t kRetryAfterSecondsMax = int64_t{365} * 24 * 3600;

std::string_view ValueIn(const FetchHeaders& headers, std::string_view wanted) {
  for (const auto& [name, value] : headers) {
    if (std::ranges::equal(name, wanted, {}, absl::ascii_tolower, absl::ascii_tolower))
      return value;
  }
  return {};
}

// RFC 9110, 5.6.2.
bool IsToken(std::string_view text) {
  return !text.empty() && std::ranges::all_of(text, [](char c) {
    return absl::ascii_isalnum(c) ||
           std::string_view("!#$%&'*+-.^_`|~").find(c) != std::string_view::npos;
  });
}

std::string TakeText(char* text) {
  const std::unique_ptr<char, void (*)(void*)> owned(text, curl_free);
  return text == nullptr ? "" : text;
}

// Adds the query to the URL, and returns its origin.
StatusOr<fetch::Origin> CompleteUrl(FetchRequest& request) {
  const std::unique_ptr<CURLU, void (*)(CURLU*)> url(curl_url(), curl_url_cleanup);
  const auto part = [&](CURLUPart which) {
    char* text = nullptr;
    curl_url_get(url.get(), which, &text, which == CURLUPART_PORT ? CURLU_DEFAULT_PORT : 0);
    return TakeText(text);
  };
  const auto escaped = [](const std::string& text) {
    return TakeText(curl_easy_escape(nullptr, text.c_str(), static_cast<int>(text.size())));
  };
  absl::StripAsciiWhitespace(&request.url);
  if (request.url.find('\0') != std::string::npos ||
      curl_url_set(url.get(), CURLUPART_URL, request.url.c_str(), 0) != CURLUE_OK ||
      (part(CURLUPART_SCHEME) != "http" && part(CURLUPART_SCHEME) != "https")) {
    return absl::InvalidArgumentError(
        "fetch: the URL must begin with http:// or https:// and a host, and have no spaces; "
        "`query` escapes values");
  }
  for (const auto& [name, value] : std::exchange(request.query, {})) {
    const std::string parameter = escaped(name) + "=" + escaped(value);
    if (curl_url_set(url.get(), CURLUPART_QUERY, parameter.c_str(), CURLU_APPENDQUERY) != CURLUE_OK)
      return absl::InvalidArgumentError("fetch: the query is too long");
  }
  request.url = part(CURLUPART_URL);
  const std::string host = absl::AsciiStrToLower(part(CURLUPART_HOST));
  return fetch::Origin{
      host, absl::StrCat(part(CURLUPART_SCHEME), "://", host, ":", part(CURLUPART_PORT))};
}

Status CompleteHeaders(FetchRequest& request) {
  const auto add = [&](std::string_view name, std::string_view value) {
    if (!value.empty() && ValueIn(request.headers, name).empty())
      request.headers.emplace_back(name, value);
  };
  add("Idempotency-Key", request.key);
  add("Content-Type", request.body.empty() ? "" : "application/json");
  const Headers own = CurrentHeaders();
  for (const char* name : {"traceparent", "tracestate"}) add(name, own.Find(name));
  for (const auto& [name, value] : request.headers) {
    if (IsToken(name) && value.find_first_of(std::string_view("\r\n\0", 3)) == std::string::npos)
      continue;
    return absl::InvalidArgumentError(
        "the header \"" + absl::CHexEscape(name.substr(0, name.find(':'))) +
        "\" has an invalid name, or a line break or NUL in its value");
  }
  return absl::OkStatus();
}

// RFC 9110, 10.2.3.
Duration ParseRetryAfter(const std::string& text, WallTime now) {
  int64_t seconds = 0;
  if (!absl::SimpleAtoi(text, &seconds))
    seconds =
        curl_getdate(text.c_str(), nullptr) - now.time_since_epoch() / std::chrono::seconds(1);
  return std::chrono::seconds(std::clamp<int64_t>(seconds, 0, kRetryAfterSecondsMax));
}

StatusOr<FetchResponse> Send(System& system, FetchRequest request, const fetch::Origin& origin,
                             Time deadline) {
  auto& loop = system.Service<fetch::TransferLoop>();
  request.timeout = deadline - system.clock().Now();
  if (request.timeout <= Duration::zero())
    return absl::UnavailableError("no time is left; nothing was sent");
  if (const auto options = loop.options(); options->stub != nullptr) return options->stub(request);
  std::shared_ptr<fetch::Transfer> transfer;
  using Result = StatusOr<FetchResponse>;
  auto waited =
      internal::AwaitResult<StatusOr<std::optional<Result>>>(system, deadline, [&](auto done) {
        const auto end = [done](Result result) { done(std::optional<Result>(std::move(result))); };
        transfer = std::make_shared<fetch::Transfer>(std::move(request), origin, end);
        if (Status added = loop.Add(transfer); !added.ok()) end(added);
      });
  if (waited.ok()) return **std::move(waited);
  const bool is_unsent = transfer == nullptr || transfer->Abandon();
  if (transfer != nullptr) loop.Remove(transfer);
  if (absl::IsCancelled(waited.status()))
    return WithReason(absl::CancelledError("the caller is being stopped"), Reason::kCancelled);
  return is_unsent ? absl::UnavailableError("no connection was ready in time")
                   : absl::DeadlineExceededError(
                         "the outcome is unknown: no response has arrived in time");
}

Status AsProviderError(Status error, int http_status) {
  error.SetPayload(internal::kProviderPayload, absl::Cord(absl::StrCat(http_status)));
  return error;
}

absl::StatusCode CodeOf(const FetchResponse& response) {
  using enum absl::StatusCode;
  const int status = response.status;
  if (status == 429) return kResourceExhausted;
  if (status == 408 || status == 425 || status == 503) return kUnavailable;
  if (status == 409 && !response.Header("retry-after").empty()) return kUnavailable;
  if (status == 500 || status == 502 || status == 504 || status > 511) return kDeadlineExceeded;
  if (status == 404 || status == 410) return kNotFound;
  return status == 401 || status == 403 ? kPermissionDenied : kFailedPrecondition;
}

}  // namespace

std::string_view FetchResponse::Header(std::string_view name) const {
  return ValueIn(headers, name);
}

Status FetchResponse::ToStatus() const {
  if (status / 100 == 2) return absl::OkStatus();
  Status error = AsProviderError({CodeOf(*this), absl::StrCat("HTTP status ", status)}, status);
  // A handler may copy the message into an error without the mark, so the body stays out of it.
  if (!body.empty()) {
    error.SetPayload(absl::StrCat(internal::kProviderPayload, "_body"),
                     absl::Cord(body.substr(0, kQuotedBodyBytesMax)));
  }
  return WithRetryAfter(std::move(error), retry_after);
}

StatusOr<FetchResponse> Fetch(FetchRequest request) {
  System* const system = internal::SystemOfCaller();
  if (system == nullptr)
    return absl::FailedPreconditionError("outside a handler, pass the System to Fetch()");
  return Fetch(*system, std::move(request));
}

StatusOr<FetchResponse> Fetch(System& system, FetchRequest request) {
  absl::AsciiStrToUpper(&request.method);
  if (!IsToken(request.method) || request.timeout <= Duration::zero())
    return absl::InvalidArgumentError(
        "fetch: the method must be one word, and the timeout positive");
  const Time deadline =
      std::min(TimeAfter(system.clock().Now(), request.timeout), internal::DeadlineOfCaller());
  const StatusOr<fetch::Origin> origin = CompleteUrl(request);
  if (!origin.ok()) return origin.status();
  Span span(system, request.method, {.kind = SpanKind::kClient});
  span.Set({"server.address", origin->host});
  Status ready = CompleteHeaders(request);
  const internal::RuntimeWaits* const waits = internal::WaitsOfCaller();
  if (ready.ok() && waits != nullptr) ready = waits->await_saves();
  const bool has_key = !ValueIn(request.headers, "Idempotency-Key").empty();
  StatusOr<FetchResponse> response =
      ready.ok() ? Send(system, std::move(request), *origin, deadline) : ready;
  const Status& status = response.status();
  if (ready.ok()) internal::NoteEffectIfOk(absl::IsUnavailable(status) ? status : Status());
  if (ready.ok() && !absl::IsUnavailable(status)) internal::NoteOutsideRequest(has_key);
  span.SetStatus(status);
  if (!status.ok()) {
    const std::string text = absl::StrCat("fetch from ", origin->host, ": ", status.message());
    return AsProviderError(internal::Reworded(status, text), 0);
  }
  span.Set({"http.response.status_code", response->status});
  if (const std::string pause(response->Header("retry-after")); !pause.empty())
    response->retry_after = ParseRetryAfter(pause, system.clock().WallNow());
  return response;
}

std::function<Status(System&)> FetchWith(FetchOptions options) {
  return [options = std::move(options)](System& system) {
    return system.Service<fetch::TransferLoop>().Configure(options);
  };
}

}  // namespace quern
