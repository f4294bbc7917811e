#include "port/key_scope.h"

#include <algorithm>

#include <absl/strings/str_cat.h>

#include "quern/runtime/grain_id.h"
#include "text/text.h"

namespace quern::http {
namespace {

// The beginnings of the names of headers that say nothing about who calls.
constexpr std::string_view kImpersonalHeaders[] = {
    "accept",          "cache-control", "connection",  "content-",   "expect",
    "idempotency-key", "pragma",        "prefer",      "priority",   "quern-timeout",
    "referer",         "sec-",          "traceparent", "tracestate", "transfer-encoding",
    "user-agent"};

// Admits the usual random ids: a Nano ID has 21 characters, 128 bits in base64 have 22, and a UUID has 36.
constexpr size_t kStrangersKeyBytesMin = 20;

Status NeedsName(const std::string& why) {
  return absl::InvalidArgumentError(
      "the request has an Idempotency-Key, but its caller has no name, and " + why +
      ": let http.authenticate return the name of the caller, or send no key");
}

}  // namespace

StatusOr<std::string> KeyOfUnnamedCaller(std::string_view key, const HttpRequest& request,
                                         Admittance admittance) {
  const bool has_passed_hook = admittance.has_passed_hook;
  const HttpClient& client = request.client;
  if (client.has_certificate && client.subject.empty() && request.authorization.empty())
    return NeedsName("its certificate has no subject");
  // The hook may have read any header. One that changes between two attempts must not make a retry a new call.
  for (const auto& header : request.headers) {
    const auto begins = [&](std::string_view name) { return header.first.starts_with(name); };
    if (!has_passed_hook || std::ranges::any_of(kImpersonalHeaders, begins)) continue;
    return NeedsName("the header " + CleanText(header.first, 60) + " may identify it");
  }
  const bool has_credentials = !request.authorization.empty() || !client.subject.empty();
  if (!has_credentials && admittance.admits_strangers && key.size() < kStrangersKeyBytesMin) {
    return absl::InvalidArgumentError(absl::StrCat(
        "the request has no credentials, so another caller with the same Idempotency-Key would get "
        "its reply: send a random key of at least ",
        kStrangersKeyBytesMin, " characters, such as a UUID"));
  }
  const std::string query = has_passed_hook ? request.query : "";
  if (!has_credentials && query.empty()) return std::string(key);
  const GrainId credentials(request.authorization, absl::StrCat(client.subject, "\n", query));
  return absl::StrCat(std::string(key), "@",
                      absl::Hex(StableHash(credentials, 0), absl::kZeroPad16),
                      absl::Hex(StableHash(credentials, 1), absl::kZeroPad16));
}

}  // namespace quern::http
