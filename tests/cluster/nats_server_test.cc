#include "quern/cluster/nats_server.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <fstream>
#include <semaphore>
#include <stdexcept>

#include "free_port.h"
#include "nats_test_server.h"
#include "plane_calls.h"

namespace quern::cluster {
namespace {

using namespace std::chrono_literals;

// Sets an environment variable until it is destroyed.
class EnvironmentVariable {
 public:
  EnvironmentVariable(const char* name, const char* value) : name_(name) {
    if (const char* old = std::getenv(name)) old_ = old;
    setenv(name, value, 1);
  }
  ~EnvironmentVariable() { old_.empty() ? unsetenv(name_) : setenv(name_, old_.c_str(), 1); }

 private:
  const char* const name_;
  std::string old_;
};

TEST(NatsServerTest, AServerListensOnLoopbackOutsideTheEphemeralRange) {
  const TempFolder folder;
  auto server = NatsServer::Start({.data_folder = folder.path() + "/made/by/it"});
  ASSERT_TRUE(server.ok()) << server.status();
  const PortRange ephemeral = EphemeralRange();
  const int pid = (*server)->pid();
  EXPECT_TRUE((*server)->port() < ephemeral.first || (*server)->port() > ephemeral.last);
  EXPECT_TRUE((*server)->url().ends_with("@127.0.0.1:" + std::to_string((*server)->port())));
  ASSERT_TRUE(NatsControlPlane::Connect({.url = (*server)->url(), .cluster = "c"}).ok());

  (*server)->Stop();
  (*server)->Stop();

  EXPECT_EQ((*server)->pid(), 0);
  EXPECT_EQ(kill(pid, 0), -1);
}

TEST(NatsServerTest, TheErrorForAMissingProgramNamesTheFix) {
  const TempFolder folder;
  const auto named = NatsServer::Start({.data_folder = folder.path(), .program = "no-such-server"});
  const EnvironmentVariable variable("QUERN_NATS_SERVER", "/no/such/nats-server");
  const auto by_variable = NatsServer::Start({.data_folder = folder.path()});

  EXPECT_TRUE(absl::IsNotFound(named.status())) << named.status();
  EXPECT_EQ(named.status().message(),
            "no-such-server not found: apt-get install nats-server, or set QUERN_NATS_SERVER to "
            "its path");
  EXPECT_EQ(by_variable.status().message(),
            "/no/such/nats-server is not a program: set QUERN_NATS_SERVER to nats-server");
}

TEST(NatsServerTest, AWrongProgramIsReportedWithItsOutput) {
  const TempFolder folder;
  const std::string script = folder.path() + "/script";
  std::ofstream(script) << "#!/bin/sh\necho 'this is not it' >&2\nexit 3\n";
  chmod(script.c_str(), 0755);
  const std::string garbage = folder.path() + "/garbage";
  std::ofstream(garbage) << "\x01\x02";
  chmod(garbage.c_str(), 0755);

  const auto wrong = NatsServer::Start({.data_folder = folder.path(), .program = script});
  const auto no_program = NatsServer::Start({.data_folder = folder.path(), .program = garbage});

  EXPECT_EQ(wrong.status().message(),
            "nats-server ended (exit 3) before it was ready: this is not it");
  EXPECT_FALSE(no_program.ok());
}

TEST(NatsServerTest, AServerThatIsNeverReadyIsGivenUp) {
  const TempFolder folder;
  const std::string script = folder.path() + "/script";
  std::ofstream(script) << "#!/bin/sh\nexec cat /dev/zero >/dev/null\n";
  chmod(script.c_str(), 0755);

  const auto server =
      NatsServer::Start({.data_folder = folder.path(), .program = script, .start_timeout = 200ms});

  EXPECT_TRUE(absl::IsDeadlineExceeded(server.status())) << server.status();
}

TEST(NatsServerTest, TheErrorForATakenPortNamesTheFix) {
  const TempFolder folder;
  const int taken = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  socklen_t length = sizeof address;
  ASSERT_EQ(bind(taken, reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
  ASSERT_EQ(listen(taken, 1), 0);
  ASSERT_EQ(getsockname(taken, reinterpret_cast<sockaddr*>(&address), &length), 0);
  const uint16_t port = ntohs(address.sin_port);

  const auto server = NatsServer::Start({.data_folder = folder.path(), .port = port});
  close(taken);

  EXPECT_TRUE(absl::IsAlreadyExists(server.status())) << server.status();
  EXPECT_EQ(server.status().message(),
            "nats-server: port " + std::to_string(port) +
                " is taken: stop what listens there or choose another port");
}

TEST(NatsServerTest, TheErrorForAnUnusableDataFolderNamesTheFix) {
  const auto server = NatsServer::Start({.data_folder = "/proc/no/such/folder"});

  EXPECT_TRUE(absl::IsPermissionDenied(server.status())) << server.status();
  EXPECT_NE(std::string(server.status().message()).find("choose another folder"),
            std::string::npos);
}

TEST(NatsServerTest, AKilledServerRestartsWithItsData) {
  NatsTestServer server;
  const auto plane = server.Connect({.url = {}, .cluster = "c"});
  const CasResult created = Calls(*plane).Create("c.a", "kept");
  ASSERT_STREQ(Name(created.outcome), "applied");
  const int pid = server.server().pid();

  server.KillAndAwaitRestart();

  EXPECT_NE(server.server().pid(), pid);
  EXPECT_EQ(server.server().restarts(), 1);
  const auto again = server.Connect({.url = {}, .cluster = "c"});
  EXPECT_EQ(Calls(*again).Get("c.a")->value, "kept");
}

TEST(NatsServerTest, AForkedChildLeavesTheServerOfItsParentAlone) {
  NatsTestServer server;
  auto plane = server.Connect({.url = {}, .cluster = "c"});
  const TempFolder folder;
  auto another = NatsServer::Start({.data_folder = folder.path()});
  ASSERT_TRUE(another.ok()) << another.status();
  const int pid = (*another)->pid();

  const pid_t child = fork();
  if (child == 0) {
    alarm(20);  // ends a child that hangs
    plane.reset();
    another->reset();
    _exit(7);
  }
  int status = 0;
  ASSERT_EQ(waitpid(child, &status, 0), child);

  EXPECT_TRUE(WIFEXITED(status) && WEXITSTATUS(status) == 7) << status;
  EXPECT_EQ((*another)->pid(), pid);
  EXPECT_EQ(kill(pid, 0), 0);
  EXPECT_STREQ(Name(Calls(*plane).Create("c.a", "still there").outcome), "applied");
}

TEST(NatsServerTest, AServerIsRestartedAlthoughOnEventThrows) {
  const TempFolder folder;
  std::counting_semaphore<> restarted(0);
  const auto on_event = [&](const NatsServerEvent& event) {
    if (event.kind == NatsServerEvent::Kind::kRestarted) restarted.release();
    throw std::runtime_error("no pager");
  };
  const auto server = NatsServer::Start({.data_folder = folder.path(), .on_event = on_event});
  ASSERT_TRUE(server.ok()) << server.status();
  const pid_t pid = (*server)->pid();
  ASSERT_GT(pid, 0);

  kill(pid, SIGKILL);

  EXPECT_TRUE(restarted.try_acquire_for(60s));
}

TEST(NatsServerTest, AServerIsNotRestartedBeyondTheLimit) {
  const TempFolder folder;
  std::promise<std::string> gave_up;
  std::promise<void> restarted;
  const auto server = NatsServer::Start({.data_folder = folder.path(),
                                         .restarts_max = 1,
                                         .on_event = [&](const NatsServerEvent& event) {
                                           if (event.kind == NatsServerEvent::Kind::kRestarted)
                                             restarted.set_value();
                                           if (event.kind == NatsServerEvent::Kind::kGaveUp)
                                             gave_up.set_value(event.detail);
                                         }});
  ASSERT_TRUE(server.ok()) << server.status();

  kill((*server)->pid(), SIGKILL);
  ASSERT_EQ(restarted.get_future().wait_for(30s), std::future_status::ready);
  kill((*server)->pid(), SIGKILL);
  auto reason = gave_up.get_future();
  ASSERT_EQ(reason.wait_for(30s), std::future_status::ready);

  EXPECT_EQ(reason.get(), "nats-server died (signal 9) on port " +
                              std::to_string((*server)->port()) + " for good");
  EXPECT_EQ((*server)->pid(), 0);
}

TEST(NatsServerTest, OldRestartsDoNotCountTowardsTheLimit) {
  const TempFolder folder;
  std::counting_semaphore<> restarted(0);
  const auto server = NatsServer::Start({.data_folder = folder.path(),
                                         .restarts_max = 1,
                                         .on_event =
                                             [&](const NatsServerEvent& event) {
                                               if (event.kind != NatsServerEvent::Kind::kDied)
                                                 restarted.release();
                                             },
                                         .restarts_forgotten_after = Duration::zero()});
  ASSERT_TRUE(server.ok()) << server.status();

  for (int i = 0; i < 3; ++i) {
    kill((*server)->pid(), SIGKILL);
    restarted.acquire();
  }

  EXPECT_EQ((*server)->restarts(), 3);
  EXPECT_NE((*server)->pid(), 0);
}

}  // namespace
}  // namespace quern::cluster
