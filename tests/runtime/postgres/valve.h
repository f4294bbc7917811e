// A TCP proxy on loopback that can stop reading what the server sends, as a paused client does. Thread-safe.

#ifndef QUERN_TESTS_POSTGRES_VALVE_H_
#define QUERN_TESTS_POSTGRES_VALVE_H_

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <cstdint>
#include <mutex>
#include <thread>
#include <vector>

#include "quern/runtime/check.h"

namespace quern::postgres {

class Valve {
 public:
  explicit Valve(uint16_t server_port) {
    sockaddr_in own = Loopback(0);
    socklen_t size = sizeof own;
    auto* const address = reinterpret_cast<sockaddr*>(&own);
    QUERN_CHECK(bind(listener_, address, size) == 0 && listen(listener_, 16) == 0 &&
                getsockname(listener_, address, &size) == 0);
    port_ = ntohs(own.sin_port);
    acceptor_ = std::thread([this, server_port] { Accept(Loopback(server_port)); });
  }
  ~Valve() {
    shutdown(listener_, SHUT_RDWR);
    acceptor_.join();
    Cut();
    Release();
    for (std::thread& pump : pumps_) pump.join();
    for (const int socket : sockets_) close(socket);
    close(listener_);
  }

  void Hold() { holds_ = true; }
  void Release() {
    holds_ = false;
    holds_.notify_all();
  }
  // Ends all connections.
  void Cut() {
    const std::lock_guard lock(mutex_);
    for (const int socket : sockets_) shutdown(socket, SHUT_RDWR);
  }

  uint16_t port() const { return port_; }
  int arrivals() const { return arrivals_; }

 private:
  static sockaddr_in Loopback(uint16_t port) {
    return {AF_INET, htons(port), {htonl(INADDR_LOOPBACK)}, {}};
  }

  void Accept(const sockaddr_in& to) {
    for (int client = 0; (client = accept4(listener_, nullptr, nullptr, SOCK_CLOEXEC)) >= 0;) {
      ++arrivals_;
      const int server = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
      (void)connect(server, reinterpret_cast<const sockaddr*>(&to), sizeof to);
      const std::lock_guard lock(mutex_);
      sockets_.insert(sockets_.end(), {client, server});
      pumps_.emplace_back(&Valve::Pump, this, client, server, false);
      pumps_.emplace_back(&Valve::Pump, this, server, client, true);
    }
  }

  void Pump(int from, int to, bool may_hold) {
    char bytes[1 << 16];
    for (ssize_t count = 0; (count = read(from, bytes, sizeof bytes)) > 0;) {
      if (may_hold) holds_.wait(true);
      send(to, bytes, static_cast<size_t>(count), MSG_NOSIGNAL);
    }
    shutdown(to, SHUT_RDWR);
  }

  const int listener_ = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  uint16_t port_ = 0;
  std::atomic<bool> holds_ = false;
  std::atomic<int> arrivals_ = 0;
  std::mutex mutex_;
  std::vector<int> sockets_;
  std::vector<std::thread> pumps_;
  std::thread acceptor_;
};

}  // namespace quern::postgres

#endif  // QUERN_TESTS_POSTGRES_VALVE_H_
