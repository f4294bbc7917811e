#include "server_probe.h"

#include <netdb.h>
#include <sys/socket.h>

#include <cerrno>
#include <cstring>

namespace quern::cluster {
namespace {

// NATS's client protocol consists of text lines that end in \r\n. The server sends the first one.
constexpr std::string_view kLineEnd = "\r\n";
constexpr size_t kProbeLineBytesMax = 1 << 16;
constexpr std::string_view kQuestion = "PUB $JS.API.INFO _INBOX.quern.supervisor 0\r\n\r\n";

std::string GreetingWith(const std::string& token) {
  return R"(CONNECT {"verbose":false,"pedantic":false,"name":"quern supervisor","auth_token":")" +
         token + "\"}\r\nSUB _INBOX.quern.supervisor 1\r\n";
}

}  // namespace

// A clustered server says that it is ready before it has bound the port for routes.
bool SaysReady(std::string_view log, ServerRole role) {
  return log.find(role == ServerRole::kClustered ? "Listening for route connections"
                                                 : "Server is ready") != log.npos;
}

// From 2.14 on, a server refuses all writes after one has failed. One whose disk is full may also
// disable JetStream, which its greeting does not show.
bool SaysWriteFailed(std::string_view log, ServerRole role) {
  return log.find("ritical write error") != log.npos ||
         (role == ServerRole::kClustered && log.find("will be DISABLED") != log.npos);
}

// Like Go's net.Listen, it prefers the first IPv4 address of a name.
ServerProbe::ServerProbe(const std::string& host, uint16_t port, ServerRole role,
                         Duration hang_timeout, const std::string& token)
    : role_(role), hang_timeout_(hang_timeout), greeting_(GreetingWith(token)) {
  for (const int family : {AF_INET, AF_INET6}) {
    addrinfo hints{};
    hints.ai_family = family;
    hints.ai_socktype = SOCK_STREAM;
    addrinfo* found = nullptr;
    if (getaddrinfo(host.c_str(), std::to_string(port).c_str(), &hints, &found) != 0) continue;
    address_bytes_ = found->ai_addrlen;
    std::memcpy(&address_, found->ai_addr, address_bytes_);
    freeaddrinfo(found);
    return;
  }
}

void ServerProbe::Ask() {
  if (!enabled() || address_bytes_ == 0) return;
  ++unanswered_;
  if (connection_.get() < 0) return Connect();
  if (greeted_) Send(kQuestion);
}

void ServerProbe::Read() {
  char buffer[4096];
  while (connection_.get() >= 0) {
    const ssize_t count = recv(connection_.get(), buffer, sizeof buffer, 0);
    if (count < 0 && errno == EINTR) continue;
    if (count < 0 && errno == EAGAIN) return;
    if (count <= 0) return Disconnect();
    received_.append(buffer, static_cast<size_t>(count));
    for (size_t end = 0; (end = received_.find(kLineEnd)) != std::string::npos;) {
      const std::string line = received_.substr(0, end);
      received_.erase(0, end + kLineEnd.size());
      Take(line);
    }
    if (received_.size() > kProbeLineBytesMax) Disconnect();
  }
}

void ServerProbe::Connect() {
  connection_ =
      support::Fd(socket(address_.ss_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  const int connected =
      connect(connection_.get(), reinterpret_cast<const sockaddr*>(&address_), address_bytes_);
  if (connected != 0 && errno != EINPROGRESS) Disconnect();
}

void ServerProbe::Disconnect() {
  connection_ = support::Fd();
  received_.clear();
  greeted_ = false;
  in_reply_ = false;
}

void ServerProbe::Send(std::string_view text) {
  // So few bytes fit into the socket's buffer, unless the server has not read for a very long time.
  const ssize_t sent = send(connection_.get(), text.data(), text.size(), MSG_NOSIGNAL);
  if (sent != static_cast<ssize_t>(text.size())) Disconnect();
}

void ServerProbe::Take(std::string_view line) {
  if (in_reply_) {
    in_reply_ = false;
    // A server that has disabled JetStream, as some do when the disk is full, answers with an
    // error. That does not count as an answer.
    if (line.find("\"error\":") == std::string_view::npos) unanswered_ = 0;
  } else if (line.starts_with("INFO ") && role_ == ServerRole::kClustered) {
    unanswered_ = 0;
    Disconnect();
  } else if (line.starts_with("INFO ") && !greeted_) {
    greeted_ = true;
    Send(greeting_);
    if (connection_.get() >= 0) Send(kQuestion);
  } else if (line.starts_with("MSG ")) {
    in_reply_ = true;
  } else if (line == "PING") {
    Send("PONG\r\n");
  }
}

}  // namespace quern::cluster
