#include "server/http_rules.h"

#include <algorithm>
#include <utility>

#include <absl/strings/ascii.h>

#include "quern/remoting/internal/address.h"
#include "text/text.h"

namespace quern::http {

// A page from elsewhere can make its own name resolve to 127.0.0.1 (DNS rebinding), and its requests then
// have that name. Browsers never look up "localhost" and the names below it (RFC 6761, 6.3).
bool NamesThisMachine(const std::string& host) {
  const std::string name = Normalized(host);
  const bool has_port = !name.ends_with(']') && name.find(':') != std::string::npos;
  const StatusOr<remoting::Address> address =
      remoting::Address::Parse(has_port ? name : name + ":80");
  return name.empty() ||
         (address.ok() && (address->IsLoopback() || address->host.ends_with(".localhost")));
}

// Browsers name the page that makes a request, at least if it is of another origin and could read the answer
// or change something (https://fetch.spec.whatwg.org/#origin-header).
bool IsCrossOrigin(const HttpRequest& request) {
  const std::string origin = Normalized(request.origin);
  const std::string host = Normalized(request.host);
  return !origin.empty() && origin != "http://" + host && origin != "https://" + host;
}

unsigned HttpStatusOf(absl::StatusCode code) {
  using enum absl::StatusCode;
  constexpr std::pair<absl::StatusCode, unsigned> kStatuses[] = {
      {kInvalidArgument, 400},  {kOutOfRange, 400},         {kUnauthenticated, 401},
      {kPermissionDenied, 403}, {kNotFound, 404},           {kAlreadyExists, 409},
      {kAborted, 409},          {kFailedPrecondition, 409}, {kResourceExhausted, 429},
      {kUnimplemented, 501},    {kUnavailable, 503},        {kDeadlineExceeded, 504}};
  const auto* const found =
      std::ranges::find(kStatuses, code, [](const auto& row) { return row.first; });
  return found == std::end(kStatuses) ? 500 : found->second;
}

std::string AdviceOnClearText(const std::string& prefix) {
  const std::string variable = "QUERN_" + absl::AsciiStrToUpper(prefix);
  return "set " + variable + "_CERTIFICATE_FILE and " + variable +
         "_PRIVATE_KEY_FILE and use https://, or name the proxy that ends TLS in " + variable +
         "_PROXIES";
}

Status CheckTlsFiles(const std::string& prefix, const ListenOptions& options) {
  if (options.certificate_file.empty() == options.private_key_file.empty() &&
      (!options.certificate_file.empty() || options.ca_file.empty())) {
    return absl::OkStatus();
  }
  const char* const missing =
      options.certificate_file.empty() ? ".certificate_file" : ".private_key_file";
  return absl::InvalidArgumentError(prefix + missing +
                                    " is missing: TLS needs a certificate and its key");
}

}  // namespace quern::http
