#include <netinet/tcp.h>
#include <sys/socket.h>

#include <optional>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "asio/io_limits.h"
#include "remoting/io/socket_rig.h"

namespace quern::remoting {
namespace {

bool IsSet(int fd, int level, int name) {
  int value = 0;
  socklen_t bytes = sizeof value;
  EXPECT_EQ(::getsockopt(fd, level, name, &value, &bytes), 0);
  return value != 0;
}

// Returns what the kernel says about each listening socket.
std::string ListenersWith(const SocketOptions& options) {
  const SocketRig rig({.sockets = options});
  std::string text;
  for (const int fd : SocketsAt(rig.address())) {
    if (IsSet(fd, SOL_SOCKET, SO_ACCEPTCONN)) text += "listens";
    if (IsSet(fd, IPPROTO_TCP, TCP_FASTOPEN)) text += " fast";
    if (IsSet(fd, IPPROTO_TCP, TCP_DEFER_ACCEPT)) text += " deferred";
    if (IsSet(fd, SOL_SOCKET, SO_REUSEPORT)) text += " shared";
    text += ';';
  }
  return text;
}

TEST(SocketOptionsTest, EachOptionIsReadBackFromTheListeners) {
  EXPECT_EQ(ListenersWith({}), "listens;");
  EXPECT_EQ(ListenersWith({.fast_open = true}), "listens fast;");
  EXPECT_EQ(ListenersWith({.defer_accept = true}), "listens deferred;");
  EXPECT_EQ(ListenersWith({.fast_open = true, .acceptors = 2}),
            "listens fast shared;listens fast shared;");
}

TEST(SocketOptionsTest, NoDelayIsReadBackFromBothEnds) {
  for (const bool no_delay : {true, false}) {
    SocketRig rig({.sockets = {.no_delay = no_delay}});

    SocketRig::Ends& ends = rig.Connect();

    for (const RigEnd* end : {&ends.client, &ends.server}) {
      std::vector<int> sockets = SocketsAt(end->stream->local_address());
      std::erase_if(sockets, [](int fd) { return IsSet(fd, SOL_SOCKET, SO_ACCEPTCONN); });
      EXPECT_EQ(IsSet(sockets.at(0), IPPROTO_TCP, TCP_NODELAY), no_delay);
    }
  }
}

constexpr SocketOptions kAll = {.fast_open = true, .defer_accept = true, .acceptors = 4};

TEST(SocketOptionsTest, AllAcceptorsServeConnections) {
  SocketRig rig({.sockets = kAll});

  for (int i = 0; i < 40; ++i) {
    RigEnd& server = rig.Connect([](Stream& stream) { stream.Write("x"); }).server;
    rig.Await([&] { return server.got == "x"; });
  }
}

TEST(SocketOptionsTest, AClosedPortStillRefuses) {
  SocketRig rig({.sockets = kAll});
  std::optional<SocketRig> gone(AsioIo::Options{.sockets = kAll});
  gone->Connect([](Stream& stream) { stream.Write("x"); });
  const std::string address = gone->address();
  gone.reset();
  std::optional<Status> result;

  rig.Run([&] {
    rig.transport().Connect(address, std::chrono::hours(1), nullptr,
                            [&](const auto& stream) { result = stream.status(); });
  });
  rig.Await([&] { return result.has_value(); });

  EXPECT_TRUE(absl::IsUnavailable(*result)) << *result;
}

TEST(SocketOptionsTest, ASecondNodeCannotJoinASharedPort) {
  const SocketRig first({.sockets = kAll});
  SocketRig second({.sockets = kAll});
  Status status;

  second.Run([&] { status = second.transport().Listen(first.address(), nullptr).status(); });

  EXPECT_TRUE(absl::IsUnavailable(status)) << status;
}

TEST(SocketOptionsTest, AUnixSocketIgnoresThem) {
  const TempFolder folder;
  SocketRig rig({.sockets = kAll});
  Status status;

  rig.Run([&] { status = rig.transport().Listen("unix:" + folder.path() + "/a", {}).status(); });

  EXPECT_TRUE(status.ok()) << status;
}

TEST(SocketOptionsTest, CountsOutOfRangeAreRefused) {
  EXPECT_EQ(AsioIo::Start({.io_threads = 0}).status().ToString(),
            "INVALID_ARGUMENT: io_threads is 0; set it to a number from 1 to 64");
  EXPECT_EQ(AsioIo::Start({.sockets = {.acceptors = -1}}).status().ToString(),
            "INVALID_ARGUMENT: sockets.acceptors is -1; set it to a number from 1 to 64");
  EXPECT_FALSE(AsioIo::Start({.io_threads = limits::kIoThreadsMax + 1}).ok());
  EXPECT_FALSE(AsioIo::Start({.sockets = {.acceptors = limits::kAcceptorsMax + 1}}).ok());
}

}  // namespace

}  // namespace quern::remoting
