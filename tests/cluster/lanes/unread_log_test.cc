// The standard error of two nodes is a blocking pipe that is not read.

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <string>

#include "lanes_test_kit.h"
#include "quern/runtime/internal/log_health.h"

namespace quern::cluster::lanes_test {

using UnreadLogTest = LanesTest;

TEST_F(UnreadLogTest, ANodeServesWhileItsLogIsNotRead) {
  StartPair([](System& system) { HostHere<1>(system, /*worker=*/false); });
  const auto logger = StderrLogger("node-1", LogLevel::kInfo, LogFormat::kText, SystemClock());
  std::array<int, 2> ends{};
  ASSERT_EQ(pipe2(ends.data(), O_CLOEXEC), 0);
  const int capacity = fcntl(ends[1], F_GETPIPE_SZ);
  const int former = dup(STDERR_FILENO);
  dup2(ends[1], STDERR_FILENO);

  absl::Notification logged;
  peer(1).node->executor().Post([&] {  // this thread renews the lease
    for (int i = 0; i < capacity / 20; ++i) logger->Log(LogLevel::kInfo, std::string(40, 'x'), {});
    logged.Notify();
  });

  EXPECT_TRUE(Happens(logged));
  EXPECT_THAT(peer(0).Add("a", 1), IsOkAndHolds(1));
  EXPECT_THAT(quern::internal::CheckStderrLog(), IsOk());
  for (const int end : ends) close(end);
  logged.WaitForNotification();
  dup2(former, STDERR_FILENO);
  close(former);
}

}  // namespace quern::cluster::lanes_test
