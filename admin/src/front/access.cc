#include "front/access.h"

#include <unistd.h>

#include <string>

#include <absl/strings/str_cat.h>

#include "base/text.h"
#include "quern/remoting/internal/address.h"

namespace quern::admin {
namespace {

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

}  // namespace

Access::Access(const Options& options)
    : tokens_({options.token_file},
              [file = options.token_file] {
                return remoting::BearerTokens::Load("admin.token_file", file);
              }),
      takes_tokens_(!options.token_file.empty()),
      takes_certificates_(!options.ca_file.empty()) {}

StatusOr<std::unique_ptr<Access>> Access::Load(const Options& options) {
  if (options.certificate_file.empty() != options.private_key_file.empty() ||
      (options.certificate_file.empty() && !options.ca_file.empty())) {
    const char* const missing =
        options.certificate_file.empty() ? "admin.certificate_file" : "admin.private_key_file";
    return absl::InvalidArgumentError(
        absl::StrCat(missing, " is missing: TLS needs a certificate and its key"));
  }
  std::unique_ptr<Access> access(new Access(options));
  if (Status read = access->tokens_.Refresh(); !read.ok()) return read;
  return access;
}

Status Access::Check(const HttpRequest& request) {
  using enum HttpClient::Listener;
  const HttpClient& client = request.client;
  if (client.listener == kLocalSocket) {
    if (client.user == geteuid() || client.user == 0) return absl::OkStatus();
    return absl::PermissionDeniedError("this node belongs to user " + std::to_string(geteuid()));
  }
  // An operator who empties or removes the file wants to revoke its tokens.
  const bool has_lost_tokens = !tokens_.Refresh().ok();
  // Browsers do not send a token by themselves, so its origin does not matter; behind a proxy it differs.
  if (!has_lost_tokens && !tokens_->empty() && tokens_->Allow(request.authorization))
    return absl::OkStatus();
  if (IsCrossOrigin(request))
    return absl::PermissionDeniedError("requests from pages of another origin are refused");
  if (client.has_certificate) return absl::OkStatus();
  if (has_lost_tokens)
    return absl::PermissionDeniedError(
        "the node cannot read a token from its token file, so it takes none");
  if (!tokens_->empty()) {
    return absl::UnauthenticatedError(
        request.authorization.empty()
            ? "this port needs a token: send the header Authorization: Bearer TOKEN"
            : "the token is wrong");
  }
  if (takes_certificates_)
    return absl::UnauthenticatedError("this port needs a client's certificate");
  if (client.listener == kNetwork) {
    return absl::PermissionDeniedError(
        "this port is open to the network, so it answers only health checks: start the node with "
        "QUERN_ADMIN_TOKEN_FILE or QUERN_ADMIN_CA_FILE");
  }
  if (client.listener == kSocketFile || NamesThisMachine(request.host)) return absl::OkStatus();
  return absl::PermissionDeniedError(
      "without a token, the header Host must name localhost or 127.0.0.1");
}

}  // namespace quern::admin
