// The NATS provider needs threads, and a process that was not forked after its first use.

#include <sys/wait.h>
#include <unistd.h>

#include <string>

#include <gtest/gtest.h>

#include "../../runtime/thread_limit.h"
#include "../nats_test_server.h"
#include "quern/cluster/nats_control_plane.h"

namespace quern::cluster {
namespace {

Status Connect(const std::string& url) {
  return NatsControlPlane::Connect({.url = url, .cluster = "c"}).status();
}

TEST(NatsProcessTest, AChildThatIsForkedAfterTheFirstConnectionIsRefused) {
  const TempFolder folder;
  const auto server = NatsServer::Start({.data_folder = folder.path()}).value();
  ASSERT_EQ(Connect(server->url()), absl::OkStatus());

  const pid_t child = ForkForThreads();
  if (child == 0) _exit(Connect(server->url()).ToString().find("was forked") == std::string::npos);

  int result = 0;
  ASSERT_EQ(waitpid(child, &result, 0), child);
  EXPECT_EQ(result, 0);
}

void ConnectUnderThreadLimits() {
  const TempFolder folder;
  const auto server = NatsServer::Start({.data_folder = folder.path()}).value();
  ExpectThreadLimitIsNamed([&] { return Connect(server->url()); });
}

// It runs in a new process, in which no other test has used NATS.
TEST(NatsProcessTest, ALimitOnThreadsIsNamed) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  EXPECT_EXIT((ConnectUnderThreadLimits(), _exit(HasFailure())), ::testing::ExitedWithCode(0), "");
}

}  // namespace
}  // namespace quern::cluster
