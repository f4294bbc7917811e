// The control plane `local`, whose nats-server the node starts itself.

#include <signal.h>

#include <chrono>
#include <filesystem>
#include <fstream>
#include <string>
#include <thread>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "../../cluster/nats/collected_log.h"
#include "../../runtime/temp_folder.h"
#include "control_plane/control_plane_source.h"
#include "quern/cluster/local_nats_server.h"
#include "quern/cluster/nats_server.h"

namespace quern::internal {
namespace {

using namespace std::chrono_literals;

// Stops a process, and waits until the signal has taken effect (proc_pid_stat(5)).
bool Pause(int pid) {
  if (kill(pid, SIGSTOP) != 0) return false;
  for (const Time end = SystemClock().Now() + 60s; SystemClock().Now() < end;) {
    std::ifstream file("/proc/" + std::to_string(pid) + "/stat");
    std::string line;
    if (std::getline(file, line) && line.find(") T ") != std::string::npos) return true;
    std::this_thread::yield();
  }
  return false;
}

TEST(LocalControlPlaneTest, TheLogNamesStateThatAnotherControlPlaneHasLeft) {
  const auto warning = [](ControlPlaneUrl::Kind kind, const std::string& left) {
    const TempFolder folder;
    std::ofstream(folder.path() + left) << "state";
    ControlPlaneUrl url;
    url.kind = kind;
    cluster::CollectedLog log;
    WarnOfUnusedState(url, folder.path(), log);
    return log.Text();
  };
  using enum ControlPlaneUrl::Kind;

  EXPECT_THAT(warning(kLocal, "/state.db"), ::testing::HasSubstr("/state.db"));
  EXPECT_THAT(warning(kEmbedded, "/jetstream"), ::testing::HasSubstr("/jetstream"));
  EXPECT_EQ(warning(kLocal, "/jetstream") + warning(kEmbedded, "/state.db"), "");
}

TEST(LocalControlPlaneTest, AServerWhoseLogWasEmptiedIsShared) {
  const TempFolder folder;
  const std::string relative =
      "./" + std::filesystem::relative(cluster::NatsServer::Program().value()).string();
  const auto first = cluster::LocalNatsServer::Start(
      {.data_folder = folder.path(), .program = relative, .start_timeout = 60s});
  ASSERT_TRUE(first.ok()) << first.status();
  std::filesystem::resize_file(folder.path() + "/nats-server.log", 0);

  const auto second = cluster::LocalNatsServer::Start({.data_folder = folder.path()});

  ASSERT_TRUE(second.ok()) << second.status();
  EXPECT_EQ((*second)->pid(), (*first)->pid());
}

TEST(LocalControlPlaneTest, TheErrorForASilentServerDoesNotAdviseToStartOne) {
  const TempFolder folder;
  const auto server = cluster::LocalNatsServer::Start(
      {.data_folder = folder.path(), .start_timeout = 60s, .hang_timeout = 1h});
  ASSERT_TRUE(server.ok()) << server.status();
  const auto source = OpenLocal(folder.path(), {.option = "control_plane",
                                                .cluster = "shop",
                                                .datacenter = "",
                                                .node = "a",
                                                .data = "",
                                                .lease = 10s,
                                                .timeout = 10ms,
                                                .logger = &NullLogger()});
  ASSERT_TRUE(source.ok()) << source.status();
  const int pid = (*server)->pid();
  ASSERT_GT(pid, 0);

  EXPECT_TRUE(Pause(pid));
  const Status refused = (*source)->Connect().status();
  ASSERT_EQ(kill(pid, SIGCONT), 0);

  EXPECT_TRUE(absl::IsUnavailable(refused)) << refused;
  EXPECT_THAT(refused.ToString(), ::testing::Not(::testing::HasSubstr("start one")));
}

}  // namespace
}  // namespace quern::internal
