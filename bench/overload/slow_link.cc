#include "slow_link.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <vector>

#include "quern/runtime/check.h"

namespace quern::bench {
namespace {

// A thread that wakes late may catch up on so much, so that a busy machine does not lower the rate.
constexpr std::chrono::milliseconds kCatchUp(30);

sockaddr_in Loopback(uint16_t port) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  return address;
}

int NewSocket() { return socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0); }

}  // namespace

SlowLink::SlowLink(uint16_t server_port) : listener_(NewSocket()) {
  sockaddr_in address = Loopback(0);
  auto* const name = reinterpret_cast<sockaddr*>(&address);
  socklen_t size = sizeof address;
  QUERN_CHECK(bind(listener_, name, size) == 0 && listen(listener_, SOMAXCONN) == 0 &&
              getsockname(listener_, name, &size) == 0);
  port_ = ntohs(address.sin_port);
  acceptor_ = std::thread([this, server_port] { Accept(server_port); });
}

SlowLink::~SlowLink() {
  shutdown(listener_, SHUT_RDWR);
  acceptor_.join();
  close(listener_);
}

void SlowLink::Accept(uint16_t server_port) {
  const sockaddr_in address = Loopback(server_port);
  std::vector<int> sockets;
  std::vector<std::thread> copiers;
  for (int client = 0; (client = accept4(listener_, nullptr, nullptr, SOCK_CLOEXEC)) >= 0;) {
    const int server = NewSocket();
    QUERN_CHECK(connect(server, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0);
    sockets.insert(sockets.end(), {client, server});
    copiers.emplace_back([=, this] { Copy(client, server, /*is_limited=*/true); });
    copiers.emplace_back([=, this] { Copy(server, client, /*is_limited=*/false); });
  }
  for (const int one : sockets) shutdown(one, SHUT_RDWR);
  for (std::thread& copier : copiers) copier.join();
  for (const int one : sockets) close(one);
}

void SlowLink::Copy(int from, int to, bool is_limited) {
  const int on = 1;
  setsockopt(to, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  std::array<char, 4096> buffer{};
  for (ssize_t bytes = 0; (bytes = recv(from, buffer.data(), buffer.size(), 0)) > 0;) {
    if (is_limited) AwaitTurn(bytes);
    if (send(to, buffer.data(), static_cast<size_t>(bytes), MSG_NOSIGNAL) != bytes) break;
  }
  shutdown(to, SHUT_RDWR);
}

void SlowLink::AwaitTurn(int64_t bytes) {
  const int64_t rate = bytes_per_second_;
  if (rate == 0) return;
  std::unique_lock lock(mutex_);
  free_at_ = std::max(free_at_, std::chrono::steady_clock::now() - kCatchUp) +
             std::chrono::nanoseconds(std::chrono::seconds(bytes)) / rate;
  const auto passed_at = free_at_;
  lock.unlock();
  std::this_thread::sleep_until(passed_at);
}

}  // namespace quern::bench
