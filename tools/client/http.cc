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
    case kBadFile:
      return absl::InvalidArgumentError(failure.why);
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

// Returns the listener of a Unix socket, or nothing while its queue of connections is full.
std::optional<ucred> PeerOf(int socket) {
  ucred peer = {};
  socklen_t size = sizeof(peer);
  const bool is_known = getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 &&
                        peer.uid != static_cast<uid_t>(-1);
  return is_known ? std::optional(peer) : std::nullopt;
}

// Sends `request` to a listener of the right user. With `listener`, it only connects and sets that.
StatusOr<HttpResponse> Exchange(const Endpoint& endpoint, const HttpRequest& request,
                                std::optional<pid_t>* listener) {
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
  Status trusted;
  options.trusts_listener = [&](int socket) {
    if (!endpoint.owner && listener == nullptr) return true;
    const std::optional<ucred> peer = PeerOf(socket);
    if (!peer) {
      trusted = absl::UnavailableError("cannot tell which user listens on " + endpoint.ToString());
    } else if (endpoint.owner && peer->uid != *endpoint.owner) {
      trusted = absl::PermissionDeniedError(endpoint.ToString() + " belongs to user " +
                                            std::to_string(peer->uid) + ", not to user " +
                                            std::to_string(*endpoint.owner));
    } else if (listener != nullptr) {
      *listener = peer->pid;
    }
    return trusted.ok() && listener == nullptr;
  };
  const StatusOr<std::unique_ptr<HttpClient>> client = HttpClient::Make(std::move(options));
  if (!client.ok()) return client.status();
  support::HttpAnswer answer = (*client)->Send(endpoint.prefix + request.path, request.json,
                                               TimeAfter(SystemClock().Now(), request.timeout));
  if (!trusted.ok()) return trusted;
  if (answer.failure) return Explained(*answer.failure, endpoint, request.timeout);
  return HttpResponse{answer.status, std::move(answer.body)};
}

}  // namespace

StatusOr<HttpResponse> Fetch(const Endpoint& endpoint, const HttpRequest& request) {
  return Exchange(endpoint, request, nullptr);
}

StatusOr<pid_t> ListenerOf(const Endpoint& endpoint) {
  std::optional<pid_t> listener;
  const Status failure = Exchange(endpoint, {.path = "/"}, &listener).status();
  if (!listener) return failure;
  return *listener;
}

}  // namespace quern::tools
