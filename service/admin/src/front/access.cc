#include "front/access.h"

#include <unistd.h>

#include <string>

#include "quern/remoting/internal/peer_users.h"
#include "server/http_rules.h"

namespace quern::admin {

Access::Access(const Options& options)
    : tokens_({options.token_file},
              [file = options.token_file] {
                return remoting::BearerTokens::Load("admin.token_file", file);
              }),
      takes_tokens_(!options.token_file.empty()),
      takes_certificates_(!options.ca_file.empty()) {}

StatusOr<std::unique_ptr<Access>> Access::Load(const Options& options) {
  if (Status complete = http::CheckTlsFiles("admin", ListenOptionsOf(options)); !complete.ok())
    return complete;
  std::unique_ptr<Access> access(new Access(options));
  if (Status read = access->tokens_.Refresh(); !read.ok()) return read;
  return access;
}

Status Access::Check(const http::HttpRequest& request) {
  using enum http::HttpClient::Listener;
  const http::HttpClient& client = request.client;
  if (client.listener == kLocalSocket) {
    if (remoting::IsOwnUserOrRoot(client.user)) return absl::OkStatus();
    return absl::PermissionDeniedError("this node belongs to user " + std::to_string(geteuid()));
  }
  // This precedes the status 401, which would make a client send its token.
  if (takes_tokens_ && !client.is_confidential) {
    return absl::PermissionDeniedError(
        "a token would cross the network in clear text, so only health checks are answered: " +
        http::AdviceOnClearText("admin"));
  }
  // An operator who empties or removes the file wants to revoke its tokens.
  const bool has_lost_tokens = !tokens_.Refresh().ok();
  // Browsers do not send a token by themselves, so its origin does not matter; behind a proxy it differs.
  if (!has_lost_tokens && !tokens_->empty() && tokens_->Allow(request.authorization))
    return absl::OkStatus();
  if (http::IsCrossOrigin(request))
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
  if (client.listener == kLoopback && !remoting::IsOwnUserOrRoot(client.user)) {
    return absl::PermissionDeniedError("this node belongs to user " + std::to_string(geteuid()) +
                                       ": for other users, start it with QUERN_ADMIN_TOKEN_FILE");
  }
  if (client.listener == kSocketFile || http::NamesThisMachine(request.host))
    return absl::OkStatus();
  return absl::PermissionDeniedError(
      "without a token, the header Host must name localhost or 127.0.0.1");
}

}  // namespace quern::admin
