#include "slow_connections.h"

#include <poll.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "loopback.h"

namespace quern::bench {
namespace {

constexpr char kHandshakeRecord = 22;
constexpr char kMajorVersion = 3;

bool ClosedByPeer(int socket) {
  pollfd entry{.fd = socket, .events = POLLRDHUP, .revents = 0};
  return MustCall("poll", ::poll(&entry, 1, 0)) > 0;
}

}  // namespace

SlowConnections::SlowConnections(int port, size_t count) : port_(port), sockets_(count) {
  for (int& socket : sockets_) socket = Open();
}

SlowConnections::~SlowConnections() {
  for (const int socket : sockets_) ::close(socket);
}

int64_t SlowConnections::SendNextBytes(std::chrono::microseconds interval) {
  int64_t reopened = 0;
  const int timer = MustCall("timerfd_create", ::timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC));
  const timespec period{.tv_sec = 0, .tv_nsec = std::chrono::nanoseconds(interval).count()};
  const itimerspec ticks{.it_interval = period, .it_value = period};
  MustCall("timerfd_settime", ::timerfd_settime(timer, 0, &ticks, nullptr));
  uint64_t due = 0;  // the timer counts missed ticks, so the rate holds
  for (int& socket : sockets_) {
    if (due == 0) MustCall("read", ::read(timer, &due, sizeof due));
    --due;
    if (!ClosedByPeer(socket) && ::send(socket, &kMajorVersion, 1, MSG_NOSIGNAL) == 1) continue;
    ::close(socket);
    socket = Open();
    ++reopened;
  }
  ::close(timer);
  return reopened;
}

int SlowConnections::Open() const {
  const int socket = ConnectToLoopback(port_);
  const linger reset{.l_onoff = 1, .l_linger = 0};  // leaves no port in TIME_WAIT for the next run
  MustCall("SO_LINGER", ::setsockopt(socket, SOL_SOCKET, SO_LINGER, &reset, sizeof reset));
  ::send(socket, &kHandshakeRecord, 1, MSG_NOSIGNAL);  // the node may have closed it already
  return socket;
}

}  // namespace quern::bench
