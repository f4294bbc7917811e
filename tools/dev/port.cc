#include "tools/dev/port.h"

#include <netinet/in.h>
#include <sys/socket.h>

#include <cerrno>
#include <cstdlib>

namespace quern::tools::dev {
namespace {

constexpr std::string_view kVersion = "HTTP/1.1 ";

sockaddr_in Loopback(uint16_t port) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  address.sin_port = htons(port);
  return address;
}

support::Fd NewSocket() {
  return support::Fd(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
}

}  // namespace

StatusOr<Port> Port::Reserve() {
  support::Fd holder = NewSocket();
  sockaddr_in address = Loopback(0);
  socklen_t bytes = sizeof address;
  const int on = 1;
  if (!holder.valid() || ::bind(holder.get(), reinterpret_cast<sockaddr*>(&address), bytes) != 0 ||
      ::setsockopt(holder.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) != 0 ||
      ::getsockname(holder.get(), reinterpret_cast<sockaddr*>(&address), &bytes) != 0) {
    return absl::ErrnoToStatus(errno, "cannot reserve a port on 127.0.0.1");
  }
  return Port(std::move(holder), ntohs(address.sin_port));
}

std::optional<int> Port::PollGet(std::string_view path) {
  if (!probe_.valid() || path != path_) {
    path_ = path;
    probe_ = NewSocket();
    asked_ = false;
    const sockaddr_in address = Loopback(number_);
    // If this fails, so does the send below.
    (void)::connect(probe_.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address);
  }
  if (!asked_) {
    const std::string request =
        "GET " + path_ + " HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n";
    asked_ = ::send(probe_.get(), request.data(), request.size(), MSG_NOSIGNAL) > 0;
    if (asked_ || errno == EAGAIN) return std::nullopt;
    probe_ = support::Fd();
    return 0;
  }
  char answer[1024] = {};
  if (::recv(probe_.get(), answer, sizeof answer - 1, 0) < 0 && errno == EAGAIN)
    return std::nullopt;
  probe_ = support::Fd();
  return std::string_view(answer).starts_with(kVersion) ? std::atoi(answer + kVersion.size()) : 0;
}

}  // namespace quern::tools::dev
