#include "nats/login_watch.h"

#include <fcntl.h>
#include <linux/tcp.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <chrono>
#include <string>

#include "nats/open_descriptors.h"
#include "quern/runtime/internal/start_thread.h"

namespace quern::support {
namespace {

std::string PeerPortOf(int fd) {
  sockaddr_in6 peer{};  // sockaddr_in has its port at the same place
  socklen_t size = sizeof peer;
  if (::getpeername(fd, reinterpret_cast<sockaddr*>(&peer), &size) != 0) return {};
  return std::to_string(ntohs(peer.sin6_port));
}

// The library opens its sockets without FD_CLOEXEC. One that has logged in has received at least two
// segments: the greeting, and the answer to the login.
bool HasOnlyAGreeting(int fd, Duration age_min) {
  tcp_info info{};
  socklen_t size = sizeof info;
  return ::fcntl(fd, F_GETFD) == 0 && ::getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 &&
         info.tcpi_data_segs_in == 1 &&
         std::chrono::milliseconds(info.tcpi_last_data_recv) >= age_min;
}

}  // namespace

LoginWatch::LoginWatch(std::string_view address, Duration patience) {
  auto watch = [port = std::string(address.substr(address.rfind(':') + 1)), patience,
                ended = ended_.get_future()] {
    // The extra step lets a TlsWatch end a handshake first, which gives a better error.
    const Duration step = patience / 8;
    while (ended.wait_for(step) == std::future_status::timeout) {
      ForEachDescriptor([&](int fd) {
        if (HasOnlyAGreeting(fd, patience + step) && PeerPortOf(fd) == port)
          ::shutdown(fd, SHUT_RDWR);
      });
    }
  };
  quern::internal::StartThread("a login", thread_, std::move(watch)).IgnoreError();
}

LoginWatch::~LoginWatch() {
  ended_.set_value();
  if (thread_.joinable()) thread_.join();
}

}  // namespace quern::support
