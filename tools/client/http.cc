#include "tools/client/http.h"

#include <sys/socket.h>

#include <memory>
#include <utility>

#include <absl/strings/ascii.h>
#include <absl/time/time.h>

#include "quern/support/http_client.h"

namespace quern::tools {
namespace {

using support::HttpClient;
using support::HttpFailure;

Status Explained(const HttpFailure& failure, const Endpoint& endpoint, Duration timeout) {
  const std::string peer = endpoint.ToString();
  const std::string unreachable =
      "cannot reach " + peer + ": " + absl::AsciiStrToLower(failure.why);
  const std::string untrusted = "cannot trust the certificate of " + peer + ": " + failure.why;
  const std::string silent = peer + " has not answered within " +
                             absl::FormatDuration(absl::FromChrono(timeout)) +
                             ". The node may be paused, overloaded or out of file descriptors";
  const bool may_want_tls = !endpoint.tls && endpoint.socket_path.empty();
  const std::string hint = may_want_tls ? ". If the port has TLS, write https://" : "";
  switch (failure.kind) {
    using enum HttpFailure::Kind;
    case kLookup:
    case kConnect:
      return absl::UnavailableError(unreachable);
    case kForbidden:
      return absl::PermissionDeniedError(unreachable);
    case kHandshake:
      if (failure.timed_out) return absl::UnavailableError(silent);
      return absl::UnavailableError("cannot start TLS with " + peer + ": " + failure.why +
                                    ". If the port has no TLS, write http://");
    case kUntrusted:
      return absl::PermissionDeniedError(untrusted + ". --ca-file names its authority");
    case kMisnamed:
      return absl::PermissionDeniedError(untrusted + ". --server-name gives the name that it has");
    case kTlsEnded:
      return absl::PermissionDeniedError(peer + " has ended TLS: " + failure.why +
                                         ". Check --certificate-file");
    case kNotHttp:
      return absl::FailedPreconditionError(peer + " does not speak HTTP, so it is no admin port" +
                                           hint);
    case kTooLong:
      return absl::FailedPreconditionError("the answer of " + peer + " is longer than " +
                                           std::to_string(kAnswerBytesMax >> 20) + " MiB");
    case kNoAnswer:
      break;
  }
  return absl::DeadlineExceededError(
      failure.timed_out ? silent : peer + " has closed the connection without an answer" + hint);
}

StatusOr<ucred> PeerOf(HttpClient& client, const Endpoint& endpoint) {
  ucred peer = {};
  socklen_t size = sizeof(peer);
  if (getsockopt(client.descriptor(), SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0) return peer;
  return absl::UnavailableError("cannot tell which user listens on " + endpoint.ToString());
}

// Returns a connected client, all of whose steps end within `timeout`.
StatusOr<std::unique_ptr<HttpClient>> ConnectTo(const Endpoint& endpoint, Duration timeout) {
  HttpClient::Options options = {
      .socket_path = endpoint.socket_path,
      .host = endpoint.host,
      .port = endpoint.port,
      .headers = {{"Host", endpoint.Authority()}, {"Connection", "close"}},
      .body_bytes_max = kAnswerBytesMax,
      .tls = endpoint.tls,
      .ca_file = endpoint.ca_file,
      .certificate_file = endpoint.certificate_file,
      .private_key_file = endpoint.private_key_file,
      .server_name = endpoint.server_name};
  if (!endpoint.token.empty()) options.headers["Authorization"] = "Bearer " + endpoint.token;
  StatusOr<std::unique_ptr<HttpClient>> client = HttpClient::Make(std::move(options));
  if (!client.ok()) return client;
  const Time deadline = TimeAfter(SystemClock().Now(), timeout);
  (*client)->EndBy(deadline);
  if (const auto failure = (*client)->Connect(deadline)) {
    return Explained(*failure, endpoint, timeout);
  }
  if (!endpoint.owner) return client;
  const StatusOr<ucred> peer = PeerOf(**client, endpoint);
  if (!peer.ok()) return peer.status();
  if (peer->uid == *endpoint.owner) return client;
  return absl::PermissionDeniedError(endpoint.ToString() + " belongs to user " +
                                     std::to_string(peer->uid) + ", not to user " +
                                     std::to_string(*endpoint.owner));
}

}  // namespace

StatusOr<HttpResponse> Fetch(const Endpoint& endpoint, const HttpRequest& request) {
  const auto client = ConnectTo(endpoint, request.timeout);
  if (!client.ok()) return client.status();
  support::HttpAnswer answer =
      (*client)->Send(endpoint.prefix + request.path, request.json, kNever);
  if (answer.failure) return Explained(*answer.failure, endpoint, request.timeout);
  return HttpResponse{answer.status, std::move(answer.body)};
}

StatusOr<pid_t> ListenerOf(const Endpoint& endpoint) {
  const auto client = ConnectTo(endpoint, kAnswerGrace);
  if (!client.ok()) return client.status();
  const StatusOr<ucred> peer = PeerOf(**client, endpoint);
  if (!peer.ok()) return peer.status();
  return peer->pid;
}

}  // namespace quern::tools
