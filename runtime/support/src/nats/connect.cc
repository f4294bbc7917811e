#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <cstdlib>
#include <optional>
#include <string_view>

#include "nats/login_watch.h"
#include "nats/open_descriptors.h"
#include "nats/tls_watch.h"
#include "quern/support/ip_address.h"
#include "quern/support/nats_connect.h"
#include "quern/support/url.h"

namespace quern::support {
namespace {

bool IsBoundTo(int fd, std::string_view ip, int port) {
  sockaddr_storage local{};
  socklen_t size = sizeof local;
  if (::getsockname(fd, reinterpret_cast<sockaddr*>(&local), &size) != 0) return false;
  const auto matches = [&](const void* address, in_port_t its_port) {
    char text[INET6_ADDRSTRLEN];
    return ntohs(its_port) == port &&
           ::inet_ntop(local.ss_family, address, text, sizeof text) != nullptr && ip == text;
  };
  if (local.ss_family == AF_INET) {
    const auto* const v4 = reinterpret_cast<const sockaddr_in*>(&local);
    return matches(&v4->sin_addr, v4->sin_port);
  }
  const auto* const v6 = reinterpret_cast<const sockaddr_in6*>(&local);
  return local.ss_family == AF_INET6 && matches(&v6->sin6_addr, v6->sin6_port);
}

// The library opens its socket without SOCK_CLOEXEC (nats.c 3.4.1, natsSock_ConnectTcp). A child that
// outlives this process would keep its subscriptions alive, and swallow their messages.
void CloseOnExec(natsConnection* connection) {
  char* ip = nullptr;
  int port = 0;
  if (natsConnection_GetLocalIPAndPort(connection, &ip, &port) != NATS_OK) return;
  // Connections to different peers may share a local port, so the first match may be another one.
  ForEachDescriptor([&](int fd) {
    if (IsBoundTo(fd, ip, port)) ::fcntl(fd, F_SETFD, FD_CLOEXEC);
  });
  std::free(ip);
}

// Returns true if the last call of libnats on this thread has failed to start a thread.
bool LacksThread() {
  const char* const words = nats_GetLastError(nullptr);
  return words != nullptr &&
         std::string_view(words).find("pthread_create") != std::string_view::npos;
}

// Returns true if the last call of libnats on this thread has failed after the server's greeting.
bool FailedInLogin() {
  std::string calls(4096, '\0');
  return nats_GetLastErrorStack(calls.data(), calls.size()) == NATS_OK &&
         calls.find("_sendConnect") != std::string::npos;
}

// Each try needs options of its own, because a change of used ones drops their authorities (nats.c
// 3.4.1, opts.c, _getSSLCtx). Without `tls_name`, it returns nothing if the server or an option demands TLS.
std::optional<NatsAttempt> TryOnce(const std::string& url, const std::string& tls_name,
                                   const Clock& clock, Duration login_timeout,
                                   const std::function<natsStatus(natsOptions*)>& configure) {
  natsOptions* raw = nullptr;
  natsStatus s = natsOptions_Create(&raw);
  const NatsPtr<natsOptions> options(raw);
  if (s == NATS_OK) s = natsOptions_SetURL(raw, url.c_str());
  // Without this, the library looks at the name in a certificate only if it was built to do so.
  if (s == NATS_OK && !tls_name.empty()) s = natsOptions_SetExpectedHostname(raw, tls_name.c_str());
  if (s == NATS_OK) s = natsOptions_SetAllowReconnect(raw, false);
  if (s == NATS_OK) s = configure(raw);
  natsConnection* connection = nullptr;
  TlsWatch tls_watch(clock, tls_name.empty() ? Duration::zero() : login_timeout, tls_name);
  const LoginWatch login_watch(url, login_timeout);
  if (s == NATS_OK) s = natsConnection_Connect(&connection, raw);
  NatsPtr<natsConnection> owned(connection);
  if (tls_name.empty() && tls_watch.has_seen_handshake()) return std::nullopt;
  if (s == NATS_OK) CloseOnExec(connection);
  // Newer libraries end a silent login themselves, before the LoginWatch (nats.c 3.10.1, _sendConnect).
  return NatsAttempt{
      .status = s == NATS_TIMEOUT && FailedInLogin() ? NATS_IO_ERROR : s,
      .connection = std::move(owned),
      .words = NatsWords(s),
      .alert = tls_watch.alert(),
      // The first options start the library's global threads. It keeps no text if that fails.
      .lacks_thread = s == NATS_SYS_ERROR && (raw == nullptr || LacksThread())};
}

}  // namespace

std::string NatsWords(natsStatus status) {
  // Quern uses no other feature that a server can turn off.
  if (status == NATS_NO_SERVER_SUPPORT) {
    return "the server accepts no headers: remove no_header_support from its configuration";
  }
  natsStatus last = NATS_OK;
  const char* const kept = nats_GetLastError(&last);
  const bool is_specific = status != NATS_ERR && status != NATS_SSL_ERROR &&
                           status != NATS_PROTOCOL_ERROR && status != NATS_IO_ERROR;
  if (is_specific || last != status || kept == nullptr) return natsStatus_GetText(status);
  // The text has the form "(conn.c:1937): words".
  const std::string words(kept);
  const size_t place = words.starts_with('(') ? words.find("): ") : std::string::npos;
  return place == std::string::npos ? words : words.substr(place + 3);
}

NatsAttempt ConnectToNats(const NatsUrl& url, const std::string& address, const Clock& clock,
                          Duration login_timeout,
                          const std::function<natsStatus(natsOptions*)>& configure) {
  // With a name, the library first reads all authorities of the system, which takes 80 ms. A local server rarely needs that.
  const bool may_be_plain =
      !url.url.starts_with("tls:") && IsLoopbackHost(Url::Split(address).host);
  const auto try_as = [&](const std::string& form) {
    const std::string target = form.substr(0, form.rfind(url.host_port)) + address;
    std::optional<NatsAttempt> attempt;
    if (may_be_plain) attempt = TryOnce(target, "", clock, login_timeout, configure);
    if (!attempt) attempt = TryOnce(target, url.tls_name, clock, login_timeout, configure);
    return std::move(attempt).value();
  };
  NatsAttempt attempt = try_as(url.url);
  if (attempt.status != NATS_CONNECTION_AUTH_FAILED || url.as_typed.empty()) return attempt;
  return try_as(url.as_typed);
}

}  // namespace quern::support
