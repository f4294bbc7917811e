// A link on loopback that delays what clients send to a server, and counts those trips. Thread-safe.

#ifndef QUERN_TESTS_HISTORY_SLOW_LINK_H_
#define QUERN_TESTS_HISTORY_SLOW_LINK_H_

#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <cstdint>
#include <thread>
#include <vector>

#include "quern/runtime/check.h"

namespace quern::history_test {

class SlowLink {
 public:
  explicit SlowLink(uint16_t server_port) {
    sockaddr_in address = AddressOf(0);
    socklen_t size = sizeof address;
    QUERN_CHECK(bind(listener_, reinterpret_cast<sockaddr*>(&address), size) == 0);
    QUERN_CHECK(listen(listener_, 16) == 0);
    getsockname(listener_, reinterpret_cast<sockaddr*>(&address), &size);
    port_ = ntohs(address.sin_port);
    acceptor_ = std::thread([this, server_port] { Accept(AddressOf(server_port)); });
  }
  ~SlowLink() {
    shutdown(listener_, SHUT_RDWR);
    acceptor_.join();
    close(listener_);
  }

  uint16_t port() const { return port_; }
  // Returns the trips since the last call. All that is sent during one delay is one trip.
  int TakeTrips() { return trips_.exchange(0); }

 private:
  static constexpr int kDelayMs = 20;

  static sockaddr_in AddressOf(uint16_t port) {
    return {AF_INET, htons(port), {htonl(INADDR_LOOPBACK)}, {}};
  }

  void Accept(const sockaddr_in& target) {
    std::vector<int> sockets;
    std::vector<std::jthread> pumps;
    for (int client = 0; (client = accept4(listener_, nullptr, nullptr, SOCK_CLOEXEC)) >= 0;) {
      const int server = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
      QUERN_CHECK(connect(server, reinterpret_cast<const sockaddr*>(&target), sizeof target) == 0);
      sockets.insert(sockets.end(), {client, server});
      pumps.emplace_back([=, this] { Pump(client, server, /*delays=*/true); });
      pumps.emplace_back([=, this] { Pump(server, client, /*delays=*/false); });
    }
    for (const int open : sockets) shutdown(open, SHUT_RDWR);
    pumps.clear();
    for (const int open : sockets) close(open);
  }

  void Pump(int from, int to, bool delays) {
    std::vector<char> bytes(1 << 20);
    while (recv(from, bytes.data(), 1, MSG_PEEK) > 0) {
      if (delays) {
        ++trips_;
        poll(nullptr, 0, kDelayMs);
      }
      const ssize_t count = recv(from, bytes.data(), bytes.size(), 0);
      if (count <= 0 || send(to, bytes.data(), static_cast<size_t>(count), MSG_NOSIGNAL) != count)
        break;
    }
    shutdown(to, SHUT_RDWR);
  }

  const int listener_ = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  uint16_t port_ = 0;
  std::atomic<int> trips_ = 0;
  std::thread acceptor_;
};

}  // namespace quern::history_test

#endif  // QUERN_TESTS_HISTORY_SLOW_LINK_H_
