// Faults that a supervised nats-server has to survive: a second server on its folder, the death of
// its supervisor, a hang, a pause, a full disk.

#include <poll.h>
#include <semaphore.h>
#include <signal.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <unistd.h>

#include <cstdio>
#include <cstring>
#include <fstream>
#include <future>

#include "full_disk.h"
#include "nats_test_server.h"
#include "plane_calls.h"
#include "server_holder.h"

namespace quern::cluster {
namespace {

using namespace std::chrono_literals;
using Kind = NatsServerEvent::Kind;

std::string WriteProgram(const TempFolder& folder, const std::string& text) {
  std::string path = folder.path() + "/program";
  std::ofstream(path) << "#!/bin/sh\ncd " << folder.path() << "\n" << text;
  chmod(path.c_str(), 0755);
  return path;
}

// Collects the events of a server, so that a test can wait for one.
class Events {
 public:
  std::function<void(const NatsServerEvent&)> callback() {
    return [this](const NatsServerEvent& event) {
      std::lock_guard lock(mutex_);
      events_.push_back(event);
      changed_.notify_all();
    };
  }
  // Waits for an event of this kind and returns its detail, or "" after a minute.
  std::string Await(Kind kind) {
    std::unique_lock lock(mutex_);
    std::string detail;
    changed_.wait_for(lock, 60s, [&] {
      for (const NatsServerEvent& event : events_) {
        if (event.kind == kind) detail = event.detail;
      }
      return !detail.empty();
    });
    return detail;
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::vector<NatsServerEvent> events_;
};

// A Logger that stores its lines.
class Lines : public Logger {
 public:
  bool IsOn(LogLevel) const override { return true; }
  void Log(LogLevel, std::string_view message, std::initializer_list<LogField>) override {
    std::lock_guard lock(mutex_);
    text_ += std::string(message) + "\n";
  }
  bool Contain(const std::string& words) {
    std::lock_guard lock(mutex_);
    return text_.find(words) != std::string::npos;
  }

 private:
  std::mutex mutex_;
  std::string text_;
};

TEST(NatsServerTest, ASecondServerOnTheSameFolderIsRefused) {
  const TempFolder folder;
  const std::string link = folder.path() + "/link";
  ASSERT_EQ(symlink(".", link.c_str()), 0);
  auto first = NatsServer::Start({.data_folder = folder.path()});
  ASSERT_TRUE(first.ok()) << first.status();

  const auto second = NatsServer::Start({.data_folder = link});
  (*first)->Stop();
  const auto after_the_first = NatsServer::Start({.data_folder = link});

  EXPECT_TRUE(absl::IsAlreadyExists(second.status())) << second.status();
  EXPECT_EQ(second.status().message(),
            "nats-server: " + link + " is already in use by a nats-server of process " +
                std::to_string(getpid()) + ": stop that process or choose another folder");
  EXPECT_TRUE(after_the_first.ok()) << after_the_first.status();
}

TEST(NatsServerTest, AKilledParentLeavesNoChild) {
  const TempFolder folder;
  const ServerHolder holder(folder.path());
  ASSERT_EQ(kill(holder.server(), 0), 0);

  kill(holder.pid(), SIGKILL);

  EXPECT_TRUE(AwaitEnd(holder.server()));
}

TEST(NatsServerTest, TheFolderOfAKilledProcessIsFreeAtOnce) {
  const TempFolder folder;
  const ServerHolder holder(folder.path());
  const auto refused = NatsServer::Start({.data_folder = folder.path()});

  kill(holder.pid(), SIGKILL);
  const auto next = NatsServer::Start({.data_folder = folder.path()});

  EXPECT_TRUE(absl::IsAlreadyExists(refused.status())) << refused.status();
  EXPECT_NE(refused.status().message().find("process " + std::to_string(holder.pid())),
            std::string::npos)
      << refused.status();
  EXPECT_TRUE(next.ok()) << next.status();
}

TEST(NatsServerTest, AServerThatOutlivesItsSupervisorKeepsTheFolder) {
  const TempFolder folder;
  const TempFolder programs;
  const auto real = NatsServer::Program();
  ASSERT_TRUE(real.ok()) << real.status();
  // The shell is killed with its parent, but the server that it has started is not.
  const std::string program =
      WriteProgram(programs, *real + " \"$@\" &\necho $! >pid.new\nmv pid.new pid\nwait\n");
  int orphan = 0;
  {
    const ServerHolder holder(folder.path(), "QUERN_NATS_SERVER=" + program);
    std::ifstream(programs.path() + "/pid") >> orphan;
  }
  ASSERT_GT(orphan, 0);

  const auto refused = NatsServer::Start({.data_folder = folder.path()});
  kill(orphan, SIGKILL);
  const auto next = NatsServer::Start({.data_folder = folder.path()});

  EXPECT_TRUE(absl::IsAlreadyExists(refused.status())) << refused.status();
  EXPECT_TRUE(next.ok()) << next.status();
}

TEST(NatsServerTest, AProcessWithoutStandardStreamsCanRunAServer) {
  const TempFolder folder;
  const ServerHolder holder(folder.path(), "exec 0<&- 2>&-;");

  EXPECT_EQ(kill(holder.server(), 0), 0);
}

TEST(NatsServerTest, AHungServerRestartsWithItsData) {
  const TempFolder folder;
  Events events;
  const auto server = NatsServer::Start(
      {.data_folder = folder.path(), .on_event = events.callback(), .hang_timeout = 1s});
  ASSERT_TRUE(server.ok()) << server.status();
  const auto plane = NatsControlPlane::Connect({.url = (*server)->url(), .cluster = "c"});
  ASSERT_TRUE(plane.ok()) << plane.status();
  ASSERT_STREQ(Name(Calls(**plane).Create("c.a", "kept").outcome), "applied");

  kill((*server)->pid(), SIGSTOP);

  EXPECT_EQ(events.Await(Kind::kDied),
            "nats-server died (signal 9 after it had stopped answering), starting it again");
  ASSERT_NE(events.Await(Kind::kRestarted), "");
  EXPECT_EQ((*server)->restarts(), 1);
  const auto again = NatsControlPlane::Connect({.url = (*server)->url(), .cluster = "c"});
  EXPECT_EQ(Calls(**again).Get("c.a")->value, "kept");
}

TEST(NatsServerTest, APausedMachineIsNotTakenForAHang) {
  const TempFolder folder;
  const ServerHolder holder(folder.path() + " 1000");

  kill(holder.pid(), SIGSTOP);
  kill(holder.server(), SIGSTOP);
  EXPECT_FALSE(AwaitEnd(holder.server(), 1500ms));
  kill(holder.pid(), SIGCONT);
  kill(holder.server(), SIGCONT);

  EXPECT_FALSE(AwaitEnd(holder.server(), 1500ms));
}

TEST(NatsServerTest, TheErrorForAFullDiskNamesTheFix) {
  const SmallDisk disk;
  if (!disk.mounted()) GTEST_SKIP() << "needs the right to mount a small file system";
  disk.Fill();

  const auto full = NatsServer::Start({.data_folder = disk.data_folder()});
  disk.Free();
  const auto freed = NatsServer::Start({.data_folder = disk.data_folder()});

  EXPECT_TRUE(absl::IsResourceExhausted(full.status())) << full.status();
  EXPECT_EQ(full.status().message(), "nats-server: no space for its data in " + disk.data_folder() +
                                         ": free some or choose another folder");
  EXPECT_TRUE(freed.ok()) << freed.status();
}

TEST(NatsServerTest, ADiskThatWasFullDoesNotStopWritesForGood) {
  const SmallDisk disk;
  if (!disk.mounted()) GTEST_SKIP() << "needs the right to mount a small file system";
  Events events;
  const auto server = NatsServer::Start(
      {.data_folder = disk.data_folder(), .on_event = events.callback(), .hang_timeout = 1s});
  ASSERT_TRUE(server.ok()) << server.status();
  const auto plane = NatsControlPlane::Connect({.url = (*server)->url(), .cluster = "c"});
  ASSERT_TRUE(plane.ok()) << plane.status();
  Calls calls(**plane, 500ms);
  ASSERT_STREQ(Name(calls.Create("c.before", "kept").outcome), "applied");
  const bool restarts = NeedsRestartAfterAFullDisk((*server)->port());

  disk.Fill();
  int written = 0;
  while (calls.Create("c." + std::to_string(written), std::string(4000, 'x')).outcome ==
         CasOutcome::kApplied) {
    ++written;
  }
  disk.Free();

  if (restarts) {
    ASSERT_NE(events.Await(Kind::kRestarted), "");
  }
  const auto again = NatsControlPlane::Connect({.url = (*server)->url(), .cluster = "c"});
  ASSERT_TRUE(again.ok()) << again.status();
  EXPECT_EQ(Calls(**again).Get("c.before")->value, "kept");
  EXPECT_STREQ(Name(Calls(**again).Create("c.after", "new").outcome), "applied");
}

TEST(NatsServerTest, WritesSucceedAfterARestartOnAHalfFullDisk) {
  const SmallDisk disk;
  if (!disk.mounted()) GTEST_SKIP() << "needs the right to mount a small file system";
  auto server = NatsServer::Start({.data_folder = disk.data_folder()});
  ASSERT_TRUE(server.ok()) << server.status();
  auto plane = NatsControlPlane::Connect({.url = (*server)->url(), .cluster = "c"});
  ASSERT_TRUE(plane.ok()) << plane.status();
  for (int i = 0; i < 35; ++i) {
    const std::string key = "c." + std::to_string(i);
    ASSERT_STREQ(Name(Calls(**plane).Create(key, std::string(100'000, 'x')).outcome), "applied");
  }

  (*server)->Stop();
  server = NatsServer::Start({.data_folder = disk.data_folder()});
  ASSERT_TRUE(server.ok()) << server.status();
  plane = NatsControlPlane::Connect({.url = (*server)->url(), .cluster = "c"});

  const CasResult written = Calls(**plane).Create("c.after", "new");
  EXPECT_STREQ(Name(written.outcome), "applied") << written.detail;
}

// Returns the content of a server's configuration file.
std::string Configuration(int pid) {
  std::ifstream arguments("/proc/" + std::to_string(pid) + "/cmdline");
  std::string argument;
  while (std::getline(arguments, argument, '\0') && argument != "-c") {
  }
  std::getline(arguments, argument, '\0');  // "/proc/self/fd/7"
  std::ifstream file("/proc/" + std::to_string(pid) + argument.substr(std::strlen("/proc/self")));
  return {std::istreambuf_iterator<char>(file), {}};
}

TEST(NatsServerTest, WritesAreSyncedBeforeTheyAreAcknowledgedIfTheServerCan) {
  const TempFolder folder;
  const TempFolder other;
  Lines lines;
  const auto safe = NatsServer::Start({.data_folder = folder.path(), .logger = &lines});
  const auto fast = NatsServer::Start({.data_folder = other.path(), .sync_always = false});
  ASSERT_TRUE(safe.ok()) << safe.status();
  ASSERT_TRUE(fast.ok()) << fast.status();

  const bool syncs =
      Configuration((*safe)->pid()).find("sync_interval: always") != std::string::npos;

  EXPECT_NE(syncs, lines.Contain("this nats-server has no sync_interval"));
  EXPECT_EQ(Configuration((*fast)->pid()).find("sync_interval"), std::string::npos);
}

sem_t interrupted;

TEST(NatsServerTest, SignalsDuringAStopDoNotKillTheServer) {
  const TempFolder folder;
  // On SIGTERM, the program waits until the test lets it end.
  const std::string program =
      WriteProgram(folder,
                   "trap 'read -r line <end; echo \"$line\" >last; exit' TERM\n"
                   "echo 'Server is ready'\n"
                   "while :; do read -r line <never; done\n");
  const std::string end = folder.path() + "/end";
  ASSERT_EQ(mkfifo(end.c_str(), 0600), 0);
  ASSERT_EQ(mkfifo((folder.path() + "/never").c_str(), 0600), 0);
  const auto server = NatsServer::Start({.data_folder = folder.path(), .program = program});
  ASSERT_TRUE(server.ok()) << server.status();

  // A profiler sends signals like this. Only the supervisor's thread takes them.
  sem_init(&interrupted, 0, 0);
  signal(SIGALRM, [](int) { sem_post(&interrupted); });
  sigset_t alarms;
  sigemptyset(&alarms);
  sigaddset(&alarms, SIGALRM);
  pthread_sigmask(SIG_BLOCK, &alarms, nullptr);
  auto stopped = std::async(std::launch::async, [&] { (*server)->Stop(); });
  const itimerval often{{0, 5000}, {0, 5000}};
  setitimer(ITIMER_REAL, &often, nullptr);
  for (int i = 0; i < 50; ++i) sem_wait(&interrupted);
  std::fstream(end, std::ios::in | std::ios::out) << "in peace" << std::endl;
  stopped.get();
  const itimerval never{};
  setitimer(ITIMER_REAL, &never, nullptr);

  std::string last;
  std::ifstream written(folder.path() + "/last");
  std::getline(written, last);
  EXPECT_EQ(last, "in peace");
}

}  // namespace
}  // namespace quern::cluster
