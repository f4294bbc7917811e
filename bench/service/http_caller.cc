#include "http_caller.h"

#include <netinet/in.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <string_view>

#include "must.h"

namespace quern::bench {

HttpCaller::HttpCaller(const std::string& address)
    : socket_(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
  sockaddr_in peer{};
  peer.sin_family = AF_INET;
  peer.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  peer.sin_port = htons(static_cast<uint16_t>(std::stoi(address.substr(address.rfind(':') + 1))));
  const timeval timeout{.tv_sec = 90, .tv_usec = 0};
  if (setsockopt(socket_.get(), SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout) != 0 ||
      connect(socket_.get(), reinterpret_cast<const sockaddr*>(&peer), sizeof peer) != 0) {
    Must(absl::ErrnoToStatus(errno, "cannot reach " + address));
  }
}

std::string HttpCaller::Post(const std::string& path, const std::string& json,
                             const std::string& idempotency_key) {
  constexpr std::string_view kHeadEnd = "\r\n\r\n";
  constexpr std::string_view kLength = "\r\nContent-Length:";
  const std::string request =
      absl::StrCat("POST ", path, " HTTP/1.1\r\nHost: localhost",
                   idempotency_key.empty() ? "" : "\r\nIdempotency-Key: ", idempotency_key,
                   "\r\nContent-Length: ", json.size(), "\r\n\r\n", json);
  if (send(socket_.get(), request.data(), request.size(), MSG_NOSIGNAL) != std::ssize(request))
    FailRun("cannot send " + path);

  std::string received;
  while (received.find(kHeadEnd) == std::string::npos) ReceiveMore(received);
  const size_t body = received.find(kHeadEnd) + kHeadEnd.size();
  const size_t length = received.find(kLength);
  if (!received.starts_with("HTTP/1.1 200") || length > body) FailRun(path + ": " + received);
  const size_t end = body + std::strtoul(&received[length + kLength.size()], nullptr, 10);
  while (received.size() < end) ReceiveMore(received);
  return received.substr(body);
}

void HttpCaller::ReceiveMore(std::string& received) const {
  std::array<char, 4096> buffer;
  const ssize_t count = recv(socket_.get(), buffer.data(), buffer.size(), 0);
  if (count < 0 && errno == EINTR) return;
  if (count <= 0) FailRun("the HTTP port has closed the connection, or does not answer");
  received.append(buffer.data(), static_cast<size_t>(count));
}

}  // namespace quern::bench
