#include "tools/dev/port.h"

#include <netinet/in.h>
#include <poll.h>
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

// A named port may have connections of the last run in TIME_WAIT, so it needs SO_REUSEADDR at once.
StatusOr<Port> Port::Reserve(uint16_t number) {
  support::Fd holder = NewSocket();
  sockaddr_in address = Loopback(number);
  socklen_t bytes = sizeof address;
  const auto allow_reuse = [&] {
    const int on = 1;
    return ::setsockopt(holder.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0;
  };
  if (!holder.valid() || (number != 0 && !allow_reuse()) ||
      ::bind(holder.get(), reinterpret_cast<sockaddr*>(&address), bytes) != 0 || !allow_reuse() ||
      ::getsockname(holder.get(), reinterpret_cast<sockaddr*>(&address), &bytes) != 0) {
    const int error = errno;
    const std::string which = number == 0 ? "a port" : "the port " + std::to_string(number);
    return absl::ErrnoToStatus(error, "cannot reserve " + which + " on 127.0.0.1");
  }
  return Port(std::move(holder), ntohs(address.sin_port));
}

// Loopback accepts or refuses a connection at once. Only a listener with a full queue lets it wait.
bool Port::IsOpen() const {
  constexpr int kPatienceMs = 100;
  const support::Fd probe = NewSocket();
  const sockaddr_in address = Loopback(number_);
  if (::connect(probe.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0 &&
      errno != EINPROGRESS) {
    return false;
  }
  pollfd event{probe.get(), POLLOUT, 0};
  ::poll(&event, 1, kPatienceMs);
  return (event.revents & POLLERR) == 0;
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
