#include "quern/support/subprocess.h"

#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <poll.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <thread>

namespace quern::support::subprocess_test {
namespace {

using enum Subprocess::Capture;
using enum Subprocess::Group;
using ::testing::ElementsAre;

constexpr std::chrono::seconds kTimeout(30);

std::vector<std::string> Shell(const std::string& script) { return {"/bin/sh", "-c", script}; }

std::vector<std::string> OutputOf(Subprocess::Options options) {
  if (options.capture == kNone) options.capture = kPipe;
  const auto child = Subprocess::Start(options);
  if (child == nullptr || !child->AwaitEnd(kTimeout)) return {"it has not run to its end"};
  return child->ReadLines();
}

std::unique_ptr<Subprocess> StartIdle(Subprocess::Group group) {
  return Subprocess::Start({.command = {"/bin/sleep", "100"}, .group = group});
}

TEST(SubprocessTest, ReportsTheEndBeforeAndAfterReaping) {
  const auto child = Subprocess::Start({.command = Shell("exit 3")});

  ASSERT_TRUE(child->AwaitEnd(kTimeout));

  EXPECT_EQ(child->Ending().value().ToString(), "exit 3");
  EXPECT_EQ(child->Reap().ToString(), "exit 3");
  EXPECT_EQ(child->Reap().ToString(), "exit 3");
}

TEST(SubprocessTest, TheErrorOfExecArrivesWhicheverDescriptorsTheChildGets) {
  const Fd null(::open("/dev/null", O_WRONLY | O_CLOEXEC));
  Subprocess::Options options{.command = {"/no/such/program"}};
  for (int fd = 0; fd < 64; ++fd) options.descriptors.push_back({null.get(), fd});

  const auto child = Subprocess::Start(options);
  const int error = errno;

  EXPECT_EQ(child, nullptr);
  EXPECT_EQ(error, ENOENT);
}

TEST(SubprocessTest, SplitsBothStreamsIntoBoundedLines) {
  EXPECT_THAT(OutputOf({.command = Shell(R"(cat; printf 'a\r\n'; echo 123456 >&2; printf end)"),
                        .line_bytes_max = 4}),
              ElementsAre("a", "1234", "56", "end"));
}

TEST(SubprocessTest, GivesATerminalAndAnEnvironment) {
  EXPECT_THAT(OutputOf({.command = {"sh", "-c", "test -t 1 && echo $A$HOME"},
                        .search_path = true,
                        .environment = std::vector<std::string>{"A=b"},
                        .capture = kTerminal}),
              ElementsAre("b"));
}

TEST(SubprocessTest, PassesOnlyTheGivenDescriptorsEvenIfTheySwapNumbers) {
  const Fd a(::open("/dev/zero", O_RDONLY | O_CLOEXEC));
  const Fd b(::open("/dev/null", O_RDONLY | O_CLOEXEC));
  const Fd kept(::open("/", O_RDONLY | O_CLOEXEC));
  const Fd other(::open("/dev", O_RDONLY));
  std::string script = "readlink";
  for (const Fd* fd : {&a, &b, &kept, &other})
    script += " /proc/self/fd/" + std::to_string(fd->get());

  EXPECT_THAT(
      OutputOf({.command = Shell(script),
                .descriptors = {{a.get(), b.get()}, {b.get(), a.get()}, {kept.get(), kept.get()}}}),
      ElementsAre("/dev/null", "/dev/zero", "/"));
}

TEST(SubprocessTest, OfTheIgnoredSignalsOnlyTheHangupStaysIgnored) {
  const auto on_hangup = ::signal(SIGHUP, SIG_IGN);
  const auto on_pipe = ::signal(SIGPIPE, SIG_IGN);

  const auto child = Subprocess::Start({.command = Shell("kill -HUP $$; kill -PIPE $$")});

  ::signal(SIGHUP, on_hangup);
  EXPECT_EQ(::signal(SIGPIPE, on_pipe), SIG_IGN);
  EXPECT_EQ(child->Reap().number, SIGPIPE);
}

TEST(SubprocessTest, EntersItsGroupAndEndsWithTheObject) {
  auto child = StartIdle(kOwn);
  const pid_t pid = child->pid();
  EXPECT_EQ(::getpgid(pid), pid);
  EXPECT_EQ(::getpgid(StartIdle(kOfParent)->pid()), ::getpgrp());

  child.reset();

  EXPECT_EQ(::getpgid(pid), -1);
}

TEST(SubprocessTest, OnlyADetachedChildOutlivesTheThreadThatStartedIt) {
  std::unique_ptr<Subprocess> tied;
  WatchedProcess detached;

  std::thread([&] {
    detached = WatchedProcess(StartIdle(kDetached)->pid());
    tied = StartIdle(kOwn);
  }).join();

  EXPECT_EQ(tied->Reap().ToString(), "signal 9");
  EXPECT_EQ(::getsid(detached.pid()), detached.pid());
  detached.Terminate(kTimeout);
  EXPECT_EQ(detached.Ending().value().ToString(), "signal 15");
  ::waitpid(detached.pid(), nullptr, 0);
}

TEST(SubprocessTest, TerminateKillsAChildThatIgnoresTheRequest) {
  const auto child =
      Subprocess::Start({.command = Shell("trap '' TERM; echo; exec sleep 100"), .capture = kPipe});
  pollfd output{child->output_fd(), POLLIN, 0};
  ASSERT_EQ(::poll(&output, 1, 30'000), 1);

  child->Terminate(std::chrono::seconds(0));

  EXPECT_EQ(child->Reap().ToString(), "signal 9");
}

}  // namespace
}  // namespace quern::support::subprocess_test
