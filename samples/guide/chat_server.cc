// The chat server of docs/guide/sockets.md. It prints its port, and runs until SIGTERM.

#include <arpa/inet.h>
#include <poll.h>
#include <quern/quern.h>
#include <quern/runtime/future.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <chrono>
#include <cstdio>
#include <iostream>
#include <map>
#include <memory>
#include <thread>
#include <utility>

// begin: chat-room
struct Received {
  std::string bytes;
};
struct Write {
  std::string line;
};
struct GuestApi : quern::Protocol<void(Received), void(Write)> {};

struct Enter {
  quern::Ref<GuestApi> guest;
};
struct RoomApi : quern::Protocol<void(Enter), void(Write)> {};

class Room : public quern::Actor<RoomApi> {
 public:
  quern::Status On(const Enter& m, quern::Context& context) {
    guests_[m.guest.id()] = m.guest;
    On(Write{m.guest.path() + " has come\n"});
    return context.Watch(*this, m.guest);
  }
  void On(const Write& m) {
    for (const auto& [id, guest] : guests_) guest.Tell(m);
  }
  void On(const quern::Terminated& m) {
    guests_.erase(m.id);
    On(Write{m.path + " has gone\n"});
  }

 private:
  std::map<uint64_t, quern::Ref<GuestApi>> guests_;
};
// end: chat-room

// begin: chat-guest
struct Socket {
  explicit Socket(int descriptor) : fd(descriptor) {}
  Socket(const Socket&) = delete;
  Socket& operator=(const Socket&) = delete;
  ~Socket() { close(fd); }

  const int fd;
  std::atomic<bool> busy = false;  // its actor handles what was read last
};

class Guest : public quern::Actor<GuestApi> {
 public:
  Guest(std::shared_ptr<Socket> socket, quern::Ref<RoomApi> room)
      : socket_(std::move(socket)), room_(std::move(room)) {}

  quern::Status OnStart() { return room_.Ask(Enter{Self()}); }
  void OnStop() { shutdown(socket_->fd, SHUT_RDWR); }  // the thread then sees the end

  quern::Status On(const Received& m) {
    input_ += m.bytes;
    for (size_t end = input_.find('\n'); end != std::string::npos; end = input_.find('\n')) {
      const Write line{Self().path() + ": " + input_.substr(0, end + 1)};
      input_.erase(0, end + 1);
      if (quern::Status said = room_.Ask(line); !said.ok()) return said;
    }
    return input_.size() <= 4096 ? quern::Status() : absl::InvalidArgumentError("line too long");
  }

  void On(const Write& m, quern::Context& context) {
    const auto sent = send(socket_->fd, m.line.data(), m.line.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
    if (sent != std::ssize(m.line)) context.Stop();  // the client is gone, or does not read
  }

 private:
  const std::shared_ptr<Socket> socket_;
  const quern::Ref<RoomApi> room_;
  std::string input_;
};
// end: chat-guest

// begin: chat-door
class Door {
 public:
  Door(quern::System& system, int listener) : system_(system), listener_(listener) {}

  void Serve(const std::stop_token& stop) {
    while (!stop.stop_requested()) {
      std::vector<pollfd> sockets{{bell_->fd, POLLIN, 0}};
      const bool pauses = std::exchange(accept_failed_, false);
      if (!pauses && std::ssize(open_) < guests_max_) sockets.push_back({listener_, POLLIN, 0});
      for (const auto& [fd, connection] : open_) {
        if (!connection.socket->busy) sockets.push_back({fd, POLLIN, 0});
      }
      poll(sockets.data(), sockets.size(), /*timeout=*/100);
      eventfd_t rings = 0;
      eventfd_read(bell_->fd, &rings);
      for (const pollfd& one : sockets) {
        if (one.revents == 0 || one.fd == bell_->fd) continue;
        one.fd == listener_ ? Accept() : Read(one.fd);
      }
    }
    for (const auto& [fd, connection] : open_) connection.guest.Ask(Write{"bye\n"}).IgnoreError();
  }

 private:
  struct Connection {
    std::shared_ptr<Socket> socket;
    quern::Ref<GuestApi> guest;
  };

  void Accept() {
    const int fd = accept4(listener_, nullptr, nullptr, SOCK_CLOEXEC);
    accept_failed_ = fd < 0;
    if (accept_failed_) return std::perror("accept");
    const auto socket = std::make_shared<Socket>(fd);
    const auto guest = system_.Spawn<Guest>({.supervisor = quern::Directive::kStop},
                                            "guest-" + std::to_string(++count_), socket, room_);
    if (guest.ok()) open_[fd] = {socket, *guest};
  }

  void Read(int fd) {
    std::array<char, 4096> bytes{};
    const auto size = recv(fd, bytes.data(), bytes.size(), MSG_DONTWAIT);
    const Connection connection = open_.at(fd);
    if (size <= 0) {
      connection.guest.Stop();
      open_.erase(fd);
      return;
    }
    connection.socket->busy = true;
    const auto done = [connection, bell = bell_](const quern::Status& handled) {
      if (!handled.ok()) connection.guest.Stop();
      connection.socket->busy = false;
      eventfd_write(bell->fd, 1);  // ends the poll()
    };
    const Received received{{bytes.begin(), bytes.begin() + size}};
    quern::AskThen(connection.guest, received, std::chrono::minutes(1), done);
  }

  quern::System& system_;
  const int listener_;
  const quern::Ref<RoomApi> room_ = system_.Spawn<Room>("room").value();
  const std::shared_ptr<Socket> bell_ =
      std::make_shared<Socket>(eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC));
  const int64_t guests_max_ = sysconf(_SC_OPEN_MAX) * 3 / 4;
  std::map<int, Connection> open_;
  bool accept_failed_ = false;
  int count_ = 0;
};
// end: chat-door

// begin: chat-main
// Listens on a free port of this machine, and returns it; 0 on an error.
int Listen(int fd) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  auto* const raw = reinterpret_cast<sockaddr*>(&address);
  socklen_t size = sizeof address;
  const bool ok = bind(fd, raw, size) == 0 && listen(fd, 128) == 0;
  return ok && getsockname(fd, raw, &size) == 0 ? ntohs(address.sin_port) : 0;
}

int main() {
  const Socket listener(socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0));
  const int port = Listen(listener.fd);
  if (port == 0) return 1;

  quern::System system("chat");
  Door door(system, listener.fd);
  std::jthread thread([&](const std::stop_token& stop) { door.Serve(stop); });
  const auto close_door = [&] {
    thread.request_stop();
    thread.join();
    return quern::Status();
  };
  if (!system.shutdown().On(quern::ShutdownPhase::kBeforeStop, "door", close_door).ok()) return 1;

  quern::System::CatchSignals();
  std::cout << port << std::endl;
  return system.RunUntilSignal().ok() ? 0 : 1;
}
// end: chat-main
