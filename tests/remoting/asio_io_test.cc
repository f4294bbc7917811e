#include "quern/remoting/asio_io.h"

#include <time.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <future>
#include <iterator>
#include <memory>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/support/scoped_executor.h"

namespace quern::remoting {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::Gt;
using ::testing::Le;
using namespace std::chrono_literals;

TEST(AsioIoTest, RunsClosuresInTheOrderOfPosting) {
  auto io = *AsioIo::Start({.name = "test"});
  std::vector<int> order;

  for (int i = 0; i < 1000; ++i) io->Post([&order, i] { order.push_back(i); });
  io->Run([] {});

  ASSERT_EQ(order.size(), 1000u);
  EXPECT_TRUE(std::is_sorted(order.begin(), order.end()));
}

TEST(AsioIoTest, TimersRunInOrderOfTheirDueTime) {
  auto io = *AsioIo::Start({.name = "test"});
  std::promise<void> end;
  std::vector<int> order;

  io->PostAfter(30ms, [&] { order.push_back(3); });
  io->PostAfter(10ms, [&] { order.push_back(1); });
  io->Post([&] { io->PostAfter(20ms, [&] { order.push_back(2); }); });
  io->PostAfter(40ms, [&] { end.set_value(); });
  end.get_future().wait();

  EXPECT_THAT(order, ElementsAre(1, 2, 3));
}

// Returns the whole seconds until the next expiry of each timer of this process that counts while
// the machine is suspended, as the kernel shows them. See proc(5).
std::vector<int64_t> SecondsOfBootTimers() {
  std::vector<int64_t> seconds;
  for (const auto& file : std::filesystem::directory_iterator("/proc/self/fdinfo")) {
    std::ifstream info(file.path());
    const std::string text(std::istreambuf_iterator<char>(info), {});
    const size_t value = text.find("it_value: (");
    if (text.find("clockid: " + std::to_string(CLOCK_BOOTTIME)) == std::string::npos) continue;
    if (value != std::string::npos) seconds.push_back(std::stoll(text.substr(value + 11)));
  }
  return seconds;
}

TEST(AsioIoTest, TimersIncludeTheTimeSpentSuspended) {
  auto io = *AsioIo::Start({.name = "io"});

  io->PostAfter(1h, [] {});
  io->Run([] {});  // by then it is set

  EXPECT_THAT(SecondsOfBootTimers(), ElementsAre(AllOf(Gt(3590), Le(3600))));
}

TEST(AsioIoTest, ACancelledTimerDoesNotRun) {
  auto io = *AsioIo::Start({.name = "test"});
  std::promise<void> end;
  bool ran = false;

  const Executor::TimerId id = io->PostAfter(10ms, [&] { ran = true; });
  EXPECT_TRUE(io->Cancel(id));
  EXPECT_FALSE(io->Cancel(id));
  EXPECT_FALSE(io->Cancel(12345));
  io->PostAfter(20ms, [&] { end.set_value(); });
  end.get_future().wait();

  EXPECT_FALSE(ran);
}

TEST(AsioIoTest, ClosuresAreDestroyedWithoutRunningAfterStop) {
  auto io = *AsioIo::Start({.name = "test"});
  auto watched = std::make_shared<int>();
  bool ran = false;

  io->PostAfter(1h, [watched, &ran] { ran = true; });
  io->Stop();
  io->Post([watched, &ran] { ran = true; });
  io->PostAfter(0s, [watched, &ran] { ran = true; });

  EXPECT_FALSE(io->Run([] {}));
  EXPECT_EQ(watched.use_count(), 1);
  EXPECT_FALSE(ran);
}

// Uses the executor when it is destroyed.
struct Farewell {
  ~Farewell() {
    io.Post([] {});
    io.Cancel(io.PostAfter(1h, [] {}));
    said = true;
  }
  AsioIo& io;
  bool& said;
};

TEST(AsioIoTest, AClosureDestroyedAfterStopMayPost) {
  auto io = *AsioIo::Start({.name = "test"});
  io->Stop();
  bool said = false;

  io->Post([farewell = std::shared_ptr<Farewell>(new Farewell{*io, said})] {});

  EXPECT_TRUE(said);
}

TEST(AsioIoTest, ACallerIsSerializedOnItsThreadAndAfterStop) {
  auto io = *AsioIo::Start({.name = "test"});
  const support::ScopedExecutor scoped(*io);

  EXPECT_FALSE(io->IsCallerSerialized());
  EXPECT_FALSE(scoped.IsCallerSerialized());
  io->Run([&] { EXPECT_TRUE(scoped.IsCallerSerialized()); });
  io->Stop();
  EXPECT_TRUE(io->IsCallerSerialized());
}

}  // namespace
}  // namespace quern::remoting
