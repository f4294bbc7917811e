#include <sys/resource.h>
#include <sys/socket.h>

#include <optional>
#include <vector>

#include <gtest/gtest.h>

#include "asio/io_limits.h"
#include "remoting/io/socket_rig.h"

namespace quern::remoting {
namespace {

// Lowers the number of descriptors that this process may have, for as long as it exists.
class DescriptorLimit {
 public:
  explicit DescriptorLimit(rlim_t count) {
    ::getrlimit(RLIMIT_NOFILE, &before_);
    const rlimit lower{.rlim_cur = count, .rlim_max = before_.rlim_max};
    EXPECT_EQ(::setrlimit(RLIMIT_NOFILE, &lower), 0);
  }
  ~DescriptorLimit() { ::setrlimit(RLIMIT_NOFILE, &before_); }

 private:
  rlimit before_{};
};

TEST(AcceptorTest, StrangersLeaveDescriptorsForHonestConnections) {
  SocketRig rig({}, Tls::kOn);
  const DescriptorLimit limit(400);
  std::vector<Fd> strangers;

  // With both ends in this process, these would need 500 descriptors.
  for (int i = 0; i < 250; ++i) ::send(strangers.emplace_back(rig.Dial()).get(), "\x16", 1, 0);
  rig.Connect();

  EXPECT_EQ(rig.refusals, std::vector(250 + 1 - 400 / 4, CloseReason::kLimit));
}

// The check of dynamic types in sanitized builds needs descriptors itself.
#ifndef QUERN_SANITIZED
TEST(AcceptorTest, AcceptingResumesWhenDescriptorsAreFreeAgain) {
  SocketRig rig({});
  RigEnd& server = rig.Expect().server;
  Fd peer(-1);
  std::optional<DescriptorLimit> limit;
  rig.Run([&] {
    peer = rig.Dial();
    limit.emplace(0);
  });
  for (int turn = 0; turn < 3; ++turn) rig.Run([&] { EXPECT_EQ(server.stream, nullptr); });

  limit.reset();

  rig.Await([&] { return server.stream != nullptr; });
}
#endif

TEST(AcceptorTest, AFloodOfConnectionsLetsClosuresTakeTurns) {
  SocketRig rig({});
  int accepted = 0;
  int before_closure = 0;
  rig.Expect([&](Stream&) {
    if (++accepted == 1) rig.io().Post([&] { before_closure = accepted; });
  });
  std::vector<Fd> peers;

  rig.Run([&] {
    for (int i = 0; i < 100; ++i) peers.push_back(rig.Dial());
  });
  rig.Await([&] { return accepted == 100; });

  EXPECT_EQ(before_closure, limits::kTurnAccepts);
}

}  // namespace

}  // namespace quern::remoting
