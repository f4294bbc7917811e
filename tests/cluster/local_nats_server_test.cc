#include "quern/cluster/local_nats_server.h"

#include <sched.h>
#include <signal.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <chrono>
#include <filesystem>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "../runtime/french_numbers.h"
#include "../runtime/without_system_call.h"
#include "full_disk.h"
#include "nats/collected_log.h"
#include "nats_test_server.h"
#include "plane_calls.h"
#include "server_holder.h"

namespace quern::cluster {
namespace {

std::unique_ptr<LocalNatsServer> Start(const std::string& folder,
                                       Duration hang_timeout = std::chrono::seconds(10)) {
  auto server = LocalNatsServer::Start({.data_folder = folder, .hang_timeout = hang_timeout});
  EXPECT_TRUE(server.ok()) << server.status();
  return server.ok() ? *std::move(server) : nullptr;
}

std::unique_ptr<LocalNatsServer> Start(const TempFolder& folder) {
  return Start(folder.path() + "/data");
}

TEST(LocalNatsServerTest, CallersShareOneServerAndTheLastOneStopsIt) {
  const TempFolder folder;
  auto other = std::async(std::launch::async, [&] { return Start(folder); });
  auto first = Start(folder);
  auto second = other.get();
  ASSERT_TRUE(first && second);
  const int pid = first->pid();
  EXPECT_EQ(second->pid(), pid);
  EXPECT_EQ(second->url(), first->url());
  const auto plane = NatsControlPlane::Connect({.url = first->url(), .cluster = "c"});
  ASSERT_TRUE(plane.ok()) << plane.status();
  ASSERT_STREQ(Name(Calls(**plane).Create("c.key", "kept").outcome), "applied");

  first->Stop();
  EXPECT_EQ(kill(pid, 0), 0);
  second->Stop();
  EXPECT_EQ(kill(pid, 0), -1);

  first = Start(folder);
  const auto again = NatsControlPlane::Connect({.url = first->url(), .cluster = "c"});
  ASSERT_TRUE(again.ok()) << again.status();
  EXPECT_EQ(Calls(**again).Get("c.key")->value, "kept");
}

TEST(LocalNatsServerTest, ACallerInAnotherNetworkNamespaceIsRefused) {
  const TempFolder folder;
  const auto server = Start(folder);
  ASSERT_TRUE(server);

  const std::optional<Status> other =
      std::async(std::launch::async, [&]() -> std::optional<Status> {
        if (unshare(CLONE_NEWNET) != 0) return std::nullopt;  // concerns only this thread
        return LocalNatsServer::Start({.data_folder = folder.path() + "/data"}).status();
      }).get();

  if (!other.has_value()) GTEST_SKIP() << "this needs the right to create network namespaces";
  EXPECT_NE(other->message().find("in another network namespace"), std::string::npos) << *other;
}

TEST(LocalNatsServerTest, CallersShareAServerUnderALocaleThatGroupsDigits) {
  const TempFolder folder;
  const FrenchNumbers locale;

  const auto first = Start(folder);
  const auto second = Start(folder);

  ASSERT_TRUE(first && second);
  EXPECT_EQ(second->url(), first->url());
  const auto plane = NatsControlPlane::Connect({.url = second->url(), .cluster = "c"});
  EXPECT_TRUE(plane.ok()) << plane.status();
}

TEST(LocalNatsServerTest, TheServerOutlivesTheProcessThatStartedIt) {
  const TempFolder folder;
  auto starter = std::make_unique<ServerHolder>(folder.path() + "/data local");
  const int pid = starter->server();

  starter.reset();  // killed
  const auto server = Start(folder);

  ASSERT_TRUE(server);
  EXPECT_EQ(server->pid(), pid);
  EXPECT_TRUE(NatsControlPlane::Connect({.url = server->url(), .cluster = "c"}).ok());
  server->Stop();
  EXPECT_TRUE(AwaitEnd(pid));
}

TEST(LocalNatsServerTest, AKilledServerRestartsWithItsPortAndData) {
  const TempFolder folder;
  const auto server = Start(folder);
  const auto other = Start(folder);
  ASSERT_TRUE(server && other);
  const std::string url = server->url();
  const int pid = server->pid();
  ASSERT_STREQ(Name(Calls(**NatsControlPlane::Connect({.url = url, .cluster = "c"}))
                        .Create("c.key", "kept")
                        .outcome),
               "applied");

  kill(pid, SIGKILL);
  ASSERT_TRUE(AwaitEnd(pid));

  const auto plane = NatsControlPlane::Connect({.url = url, .cluster = "c"});
  ASSERT_TRUE(plane.ok()) << plane.status();
  EXPECT_EQ(Calls(**plane).Get("c.key")->value, "kept");
  EXPECT_EQ(server->url(), url);
}

TEST(LocalNatsServerTest, AKilledServerRestartsWithoutPidfd) {
  const TempFolder folder;
  const ServerHolder starter(folder.path() + "/data local");  // the server is not a child of this
  const auto server = WithoutSystemCall(SYS_pidfd_open, [&] { return Start(folder); });
  ASSERT_TRUE(server);
  kill(starter.pid(), SIGSTOP);  // it neither restarts nor reaps the server

  kill(starter.server(), SIGKILL);
  ASSERT_TRUE(AwaitEnd(starter.server()));

  EXPECT_TRUE(NatsControlPlane::Connect({.url = server->url(), .cluster = "c"}).ok());
  kill(starter.pid(), SIGKILL);
  ASSERT_TRUE(AwaitEnd(starter.pid()));
}

TEST(LocalNatsServerTest, ASupervisedServerRestartsWithoutPidfd) {
  const TempFolder folder;
  const auto server = WithoutSystemCall(
      SYS_pidfd_open, [&] { return NatsServer::Start({.data_folder = folder.path()}); });
  ASSERT_TRUE(server.ok()) << server.status();
  const int pid = (*server)->pid();

  kill(pid, SIGKILL);
  ASSERT_TRUE(AwaitEnd(pid));

  EXPECT_TRUE(NatsControlPlane::Connect({.url = (*server)->url(), .cluster = "c"}).ok());
}

TEST(LocalNatsServerTest, AHungServerRestartsWithItsData) {
  const TempFolder folder;
  const auto server = Start(folder.path(), std::chrono::seconds(1));
  const auto other = Start(folder.path(), std::chrono::seconds(1));
  ASSERT_TRUE(server && other);
  const int pid = server->pid();
  const auto plane = NatsControlPlane::Connect({.url = server->url(), .cluster = "c"});
  ASSERT_TRUE(plane.ok()) << plane.status();
  ASSERT_STREQ(Name(Calls(**plane).Create("c.key", "kept").outcome), "applied");

  kill(pid, SIGSTOP);

  ASSERT_TRUE(AwaitEnd(pid));
  const auto again = NatsControlPlane::Connect({.url = other->url(), .cluster = "c"});
  ASSERT_TRUE(again.ok()) << again.status();
  EXPECT_EQ(Calls(**again).Get("c.key")->value, "kept");
}

TEST(LocalNatsServerTest, WritesSucceedAgainAfterAFullDisk) {
  const SmallDisk disk;
  if (!disk.mounted()) GTEST_SKIP() << "needs the right to mount a small file system";
  const auto server = Start(disk.data_folder(), std::chrono::seconds(1));
  ASSERT_TRUE(server);
  const int pid = server->pid();
  auto plane = NatsControlPlane::Connect({.url = server->url(), .cluster = "c"});
  ASSERT_TRUE(plane.ok()) << plane.status();
  Calls calls(**plane, std::chrono::milliseconds(500));
  ASSERT_STREQ(Name(calls.Create("c.before", "kept").outcome), "applied");
  const bool restarts = NeedsRestartAfterAFullDisk(server->port());

  disk.Fill();
  int written = 0;
  while (calls.Create("c." + std::to_string(written), std::string(4000, 'x')).outcome ==
         CasOutcome::kApplied) {
    ++written;
  }
  disk.Free();

  if (restarts) {
    ASSERT_TRUE(AwaitEnd(pid));
  }
  plane = NatsControlPlane::Connect({.url = server->url(), .cluster = "c"});
  ASSERT_TRUE(plane.ok()) << plane.status();
  EXPECT_EQ(Calls(**plane).Get("c.before")->value, "kept");
  EXPECT_STREQ(Name(Calls(**plane).Create("c.after", "new").outcome), "applied");
}

TEST(LocalNatsServerTest, ADeletedFolderIsReported) {
  const TempFolder folder;
  CollectedLog log;
  const auto server = LocalNatsServer::Start({.data_folder = folder.path(), .logger = &log});
  ASSERT_TRUE(server.ok()) << server.status();

  std::filesystem::remove(folder.path() + "/nats-server.users");

  EXPECT_TRUE(log.Await("folder of the local nats-server was deleted")) << log.Text();
}

TEST(LocalNatsServerTest, ATimeoutMayBeForEver) {
  const TempFolder folder;
  const auto server = LocalNatsServer::Start({.data_folder = folder.path(),
                                              .start_timeout = Duration::max(),
                                              .hang_timeout = Duration::max()});
  ASSERT_TRUE(server.ok()) << server.status();
  const int pid = (*server)->pid();

  (*server)->Stop();

  EXPECT_EQ(kill(pid, 0), -1);
}

TEST(LocalNatsServerTest, AFolderOfASupervisedServerIsRefused) {
  const TempFolder folder;
  const auto supervised = NatsServer::Start({.data_folder = folder.path()});
  ASSERT_TRUE(supervised.ok()) << supervised.status();

  const Status refused = LocalNatsServer::Start({.data_folder = folder.path()}).status();

  EXPECT_TRUE(absl::IsAlreadyExists(refused)) << refused;
}

}  // namespace
}  // namespace quern::cluster
