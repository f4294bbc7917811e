#include "process/process_identity.h"

#include <array>
#include <fstream>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include <arpa/inet.h>
#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <sched.h>
#include <signal.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "../runtime/french_numbers.h"
#include "process/same_machine.h"

namespace quern::cluster {
namespace {

Member MemberOf(const ProcessIdentity& process) {
  Member member;
  member.pid = process.pid;
  member.pid_start_time = process.start_time;
  member.boot_id = process.boot_id;
  return member;
}

char StateOf(uint64_t pid) {
  std::ifstream file("/proc/" + std::to_string(pid) + "/stat");
  std::string line;
  if (!std::getline(file, line)) return '?';
  return line.at(line.rfind(')') + 2);
}

// A child process that reports its start time, then waits to be killed.
class Child {
 public:
  // `live` gets the write end of the pipe and does not return.
  explicit Child(void (*live)(int)) {
    std::array<int, 2> pipe_ends{};
    EXPECT_EQ(pipe(pipe_ends.data()), 0);
    pid_ = fork();
    if (pid_ == 0) live(pipe_ends[1]);
    close(pipe_ends[1]);
    uint64_t start_time = 0;
    EXPECT_EQ(read(pipe_ends[0], &start_time, sizeof(start_time)),
              static_cast<ssize_t>(sizeof(start_time)));
    close(pipe_ends[0]);
    identity_ = OwnProcessIdentity();
    identity_.pid = static_cast<uint64_t>(pid_);
    identity_.start_time = start_time;
  }
  ~Child() {
    Kill();
    Reap();
  }

  void Kill() {
    if (pid_ == 0) return;
    kill(pid_, SIGKILL);
    siginfo_t info;
    waitid(P_PID, static_cast<id_t>(pid_), &info, WEXITED | WNOWAIT);
  }
  void Reap() {
    if (pid_ == 0) return;
    waitpid(pid_, nullptr, 0);
    pid_ = 0;
  }

  const ProcessIdentity& identity() const { return identity_; }

 private:
  pid_t pid_ = 0;
  ProcessIdentity identity_;
};

void TellStartTime(int pipe_end) {
  const uint64_t start_time = OwnProcessIdentity().start_time;
  if (write(pipe_end, &start_time, sizeof(start_time)) != sizeof(start_time)) _exit(1);
}

[[noreturn]] void PauseForEver() {
  while (true) pause();
}

[[noreturn]] void LiveInMain(int pipe_end) {
  TellStartTime(pipe_end);
  PauseForEver();
}

[[noreturn]] void LiveInASecondThread(int pipe_end) {
  const std::thread second([] { PauseForEver(); });
  TellStartTime(pipe_end);
  syscall(SYS_exit, 0);  // this thread alone; pthread_exit() would unwind into the test's frames
  PauseForEver();
}

// Continues in a time namespace that was booted earlier. Reports 0 if the kernel refuses that.
[[noreturn]] void LiveInAnotherTime(int pipe_end) {
  const bool made = unshare(CLONE_NEWUSER | CLONE_NEWTIME) == 0 &&
                    (std::ofstream("/proc/self/timens_offsets") << "boottime 100 0" << std::flush);
  if (made && setns(open("/proc/self/ns/time_for_children", O_RDONLY), CLONE_NEWTIME) == 0) {
    LiveInMain(pipe_end);
  }
  const uint64_t none = 0;
  _exit(write(pipe_end, &none, sizeof(none)) == sizeof(none) ? 0 : 1);
}

// Returns a member whose process does not exist here, as is true for any member on a clone.
Member AbsentMemberAt(const std::string& address) {
  Member member = MemberOf(Child(&LiveInMain).identity());
  member.host_name = OwnProcessIdentity().host_name;
  member.address = address;
  return member;
}

// Returns an IPv4 address of this machine other than loopback, or an empty string.
std::string HostOfAnInterface() {
  std::string host;
  ifaddrs* list = nullptr;
  if (getifaddrs(&list) != 0) return host;
  for (const ifaddrs* entry = list; entry != nullptr; entry = entry->ifa_next) {
    if (entry->ifa_addr == nullptr || entry->ifa_addr->sa_family != AF_INET) continue;
    if ((entry->ifa_flags & IFF_LOOPBACK) != 0) continue;
    std::array<char, INET_ADDRSTRLEN> text{};
    host = inet_ntop(AF_INET, &reinterpret_cast<const sockaddr_in*>(entry->ifa_addr)->sin_addr,
                     text.data(), text.size());
  }
  freeifaddrs(list);
  return host;
}

TEST(SameMachineTest, AMemberOnACloneOfThisMachineHasNotExited) {
  const ProcessIdentity own = OwnProcessIdentity();
  for (const char* address :
       {"203.0.113.2:7000", "203.0.113.1:7001", "[2001:db8::2]:7000", "b.example:7000", ""}) {
    EXPECT_FALSE(HasExitedOnThisMachine(AbsentMemberAt(address), own, "203.0.113.1:7000"))
        << address;
  }

  Member renamed = AbsentMemberAt("127.0.0.1:7000");
  renamed.host_name += "-clone";
  EXPECT_FALSE(HasExitedOnThisMachine(renamed, own, "127.0.0.1:7000"));
}

TEST(SameMachineTest, AKilledMemberWhoseAddressLeadsHereHasExited) {
  std::vector<std::string> addresses = {"127.0.0.2:7000", "[::1]:7000", "unix:/run/a.sock",
                                        "a.example:7000"};
  if (const std::string host = HostOfAnInterface(); !host.empty())
    addresses.push_back(host + ":7000");

  for (const std::string& address : addresses) {
    EXPECT_TRUE(
        HasExitedOnThisMachine(AbsentMemberAt(address), OwnProcessIdentity(), "a.example:7000"))
        << address;
  }
}

TEST(ProcessIdentityTest, AProcessInAnotherTimeNamespaceIsGoneOnlyOnceItIsKilled) {
  Child child(&LiveInAnotherTime);
  const Member member = MemberOf(child.identity());
  if (member.pid_start_time == 0) GTEST_SKIP() << "no right to create a time namespace";

  EXPECT_FALSE(ProcessIsGone(member, OwnProcessIdentity()));

  child.Kill();
  EXPECT_TRUE(ProcessIsGone(member, OwnProcessIdentity()));
}

TEST(ProcessIdentityTest, TheGlobalLocaleDoesNotChangeTheStartTime) {
  const uint64_t start_time = OwnProcessIdentity().start_time;
  const FrenchNumbers locale;

  EXPECT_EQ(OwnProcessIdentity().start_time, start_time);
}

TEST(ProcessIdentityTest, ANodeOfTheSameProcessIsGoneOnceItIsDestroyed) {
  const ProcessIdentity own = OwnProcessIdentity();
  EXPECT_GT(own.start_time, 0u);
  EXPECT_FALSE(own.boot_id.empty());
  EXPECT_FALSE(own.network_id.empty());
  Member member = MemberOf(own);
  member.process_id[0] = 7;

  std::optional<LivingNode> node(member.process_id);
  const LivingNode other(remoting::ProcessId{8});
  EXPECT_FALSE(ProcessIsGone(member, own));
  node.reset();
  EXPECT_TRUE(ProcessIsGone(member, own));
}

TEST(ProcessIdentityTest, AKilledProcessIsGoneBeforeAndAfterItIsReaped) {
  Child child(&LiveInMain);
  const Member member = MemberOf(child.identity());
  EXPECT_FALSE(ProcessIsGone(member, OwnProcessIdentity()));

  child.Kill();
  EXPECT_TRUE(ProcessIsGone(member, OwnProcessIdentity()));

  child.Reap();
  EXPECT_TRUE(ProcessIsGone(member, OwnProcessIdentity()));
}

TEST(ProcessIdentityTest, AProcessThatLivesOnWithoutItsMainThreadIsNotGone) {
  Child child(&LiveInASecondThread);
  const Member member = MemberOf(child.identity());
  while (StateOf(member.pid) != 'Z') std::this_thread::yield();

  EXPECT_FALSE(ProcessIsGone(member, OwnProcessIdentity()));

  child.Kill();
  EXPECT_TRUE(ProcessIsGone(member, OwnProcessIdentity()));
}

TEST(ProcessIdentityTest, AnotherProcessWithTheSamePidIsNotTheMember) {
  const ProcessIdentity own = OwnProcessIdentity();
  Member older = MemberOf(own);
  older.pid_start_time -= 1;
  EXPECT_TRUE(ProcessIsGone(older, own));
}

TEST(ProcessIdentityTest, AMemberThatCannotBeCheckedIsNotReportedAsGone) {
  const ProcessIdentity own = OwnProcessIdentity();
  Member elsewhere = MemberOf(own);
  elsewhere.pid_start_time -= 1;
  elsewhere.boot_id = "another boot";
  EXPECT_FALSE(ProcessIsGone(elsewhere, own));

  Member beyond = MemberOf(own);
  beyond.pid = uint64_t{3} << 30;
  EXPECT_FALSE(ProcessIsGone(beyond, own));

  Member silent = MemberOf(own);
  silent.pid_start_time = 0;
  EXPECT_FALSE(ProcessIsGone(silent, own));
}

// Pids of this process and of its members would lead to other processes there.
TEST(ProcessIdentityTest, AProcessThatSeesTheProcOfAnotherNamespaceHasNoStartTime) {
  constexpr int kNoRight = 77;
  const auto run = [] {
    if (unshare(CLONE_NEWPID) != 0) _exit(kNoRight);
    const pid_t init = fork();  // process 1 of the new namespace
    if (init == 0) _exit(OwnProcessIdentity().start_time == 0 ? 0 : 1);
    int status = 0;
    waitpid(init, &status, 0);
    _exit(WIFEXITED(status) ? WEXITSTATUS(status) : 2);
  };

  const pid_t child = fork();
  if (child == 0) run();
  int status = 0;
  ASSERT_EQ(waitpid(child, &status, 0), child);

  EXPECT_TRUE(WIFEXITED(status));
  EXPECT_THAT(WEXITSTATUS(status), ::testing::AnyOf(0, kNoRight));
}

}  // namespace
}  // namespace quern::cluster
