// The listener of an HTTP port: its limit on connections, and its answers before the port is open.

#include <sys/socket.h>
#include <sys/time.h>

#include <chrono>
#include <string>
#include <string_view>
#include <vector>

#include <absl/synchronization/notification.h>
#include <gtest/gtest.h>

#include "quern/admin/http_port.h"
#include "quern/http.h"
#include "quern/remoting/internal/socket.h"
#include "quern/runtime/system.h"
#include "server/http_server.h"

namespace quern::http {
namespace {

using remoting::Fd;

// Returns a blocking socket, whose reads fail after a minute.
Fd ConnectTo(const std::string& text) {
  const auto address = remoting::ToSocketAddress(remoting::Address::Parse(text).value()).value();
  Fd fd(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  const timeval patience{.tv_sec = 60, .tv_usec = 0};
  EXPECT_EQ(::setsockopt(fd.get(), SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience), 0);
  EXPECT_EQ(::connect(fd.get(), address.get(), address.bytes), 0);
  return fd;
}

bool IsClosedByTheServer(const Fd& fd) {
  char byte = 0;
  return ::recv(fd.get(), &byte, 1, 0) == 0;
}

// Sends a request, and returns the beginning of the response.
std::string StatusOfARequest(const Fd& fd) {
  constexpr std::string_view kRequest = "GET / HTTP/1.1\r\nHost: localhost\r\n\r\n";
  ::send(fd.get(), kRequest.data(), kRequest.size(), MSG_NOSIGNAL);
  std::string status(12, ' ');
  const ssize_t bytes = ::recv(fd.get(), status.data(), status.size(), MSG_WAITALL);
  return bytes > 0 ? status : "closed";
}

// Lets a thread take that many turns. It accepts at most one connection in each.
void RunTurns(HttpLoop& loop, int turns) {
  for (int i = 0; i < turns; ++i) {
    absl::Notification done;
    loop.Post([&] { loop.After(Duration(), [&] { done.Notify(); }); });
    done.WaitForNotification();
  }
}

TEST(HttpListenerTest, TheConnectionsOfALaggingThreadDoNotDisplaceNewerOnes) {
  constexpr size_t kClients = 21;
  constexpr size_t kConnectionsMax = 4;
  absl::Notification lag_ends;
  HttpServer server({.name = "the port",
                     .prefix = "test",
                     .connections_max = kConnectionsMax,
                     .idle_timeout = std::chrono::hours(1),
                     .threads = 2},
                    NullLogger(), [](HttpRequest&&, const Respond& respond) { respond({}); });
  const std::string address = server.Listen({.listen = "127.0.0.1:0"}).value();
  server.loop(1).Post([&] { lag_ends.WaitForNotification(); });
  std::vector<Fd> clients(kClients);
  for (Fd& client : clients) client = ConnectTo(address);

  ASSERT_TRUE(server.Start().ok());
  RunTurns(server.loop(0), 200);
  lag_ends.Notify();
  RunTurns(server.loop(1), 1);
  RunTurns(server.loop(0), 1);

  ASSERT_EQ(StatusOfARequest(clients.back()), "HTTP/1.1 200");
  for (size_t i = 0; i < kClients - 1; ++i) {
    if (i < kClients - kConnectionsMax) {
      EXPECT_TRUE(IsClosedByTheServer(clients[i])) << i;
    } else {
      EXPECT_EQ(StatusOfARequest(clients[i]), "HTTP/1.1 200") << i;
    }
  }
}

TEST(HttpListenerTest, AClosedPortGives503UntilItIsOpened) {
  System system({.name = "test"});
  const auto port =
      HttpPort::StartClosed(system, {.listen = "127.0.0.1:0", .expose = {ExposeFile("/", "page")}});
  ASSERT_TRUE(port.ok()) << port.status();

  const std::string before = StatusOfARequest(ConnectTo((*port)->address()));
  (*port)->Open();

  EXPECT_EQ(before, "HTTP/1.1 503");
  EXPECT_EQ(StatusOfARequest(ConnectTo((*port)->address())), "HTTP/1.1 200");
}

}  // namespace
}  // namespace quern::http
