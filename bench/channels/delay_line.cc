#include "delay_line.h"

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <deque>
#include <vector>

#include "quern/runtime/check.h"

namespace quern::bench {
namespace {

using namespace std::chrono_literals;

sockaddr_in Loopback(int port) {
  return {AF_INET, htons(static_cast<uint16_t>(port)), {htonl(INADDR_LOOPBACK)}, {}};
}

int BindFreePort(int* port) {
  const int fd = ::socket(AF_INET, SOCK_STREAM, 0);
  sockaddr_in address = Loopback(0);
  socklen_t size = sizeof(address);
  QUERN_CHECK(::bind(fd, reinterpret_cast<sockaddr*>(&address), size) == 0);
  QUERN_CHECK(::getsockname(fd, reinterpret_cast<sockaddr*>(&address), &size) == 0);
  *port = ntohs(address.sin_port);
  return fd;
}

// Appends both sockets of a new connection.
void Accept(int listener, int back_port, std::vector<pollfd>& sockets) {
  const sockaddr_in back = Loopback(back_port);
  const std::array<int, 2> ends = {::accept(listener, nullptr, nullptr),
                                   ::socket(AF_INET, SOCK_STREAM, 0)};
  if (::connect(ends[1], reinterpret_cast<const sockaddr*>(&back), sizeof(back)) != 0) {
    ::shutdown(ends[0], SHUT_RDWR);
  }
  for (const int fd : ends) {
    const int on = 1;
    ::setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    sockets.push_back({fd, POLLIN, 0});
  }
}

}  // namespace

DelayLine::DelayLine(Duration delay) : delay_(delay) {
  listener_ = BindFreePort(&front_port_);
  QUERN_CHECK(::listen(listener_, 16) == 0);
  ::close(BindFreePort(&back_port_));
  thread_ = std::thread([this] { Run(); });
}

DelayLine::~DelayLine() {
  stopped_ = true;
  thread_.join();
}

// The sockets 2n and 2n + 1 belong together. They stay open until the process of the trial ends.
void DelayLine::Run() {
  struct Held {
    Time due;
    int to;
    std::string bytes;  // none: the end of the stream
  };
  ::prctl(PR_SET_TIMERSLACK, 1);
  std::vector<pollfd> sockets = {{listener_, POLLIN, 0}, {-1, 0, 0}};
  std::deque<Held> line;
  std::vector<char> buffer(256 << 10);
  while (!stopped_) {
    const Duration wait = line.empty() ? 10ms : line.front().due - SystemClock().Now();
    const timespec timeout{0, std::max(wait, 0ns).count()};
    ::ppoll(sockets.data(), sockets.size(), &timeout, nullptr);
    const Time now = SystemClock().Now();
    for (size_t i = 2; i < sockets.size(); ++i) {
      if (sockets[i].revents == 0) continue;
      const ssize_t count =
          std::max<ssize_t>(::read(sockets[i].fd, buffer.data(), buffer.size()), 0);
      line.push_back(
          {TimeAfter(now, delay_), sockets[i ^ 1].fd, std::string(buffer.data(), count)});
      if (count == 0) sockets[i].fd = -1;
    }
    if (sockets[0].revents != 0) Accept(listener_, back_port_, sockets);
    for (; !line.empty() && line.front().due <= now; line.pop_front()) {
      const Held& held = line.front();
      if (held.bytes.empty()) ::shutdown(held.to, SHUT_WR);
      ::send(held.to, held.bytes.data(), held.bytes.size(), MSG_NOSIGNAL);
    }
  }
}

}  // namespace quern::bench
