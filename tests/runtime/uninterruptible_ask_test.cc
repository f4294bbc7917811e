// A handler can release resources with an uninterruptible ask, even while its actor stops or after
// its deadline. An ask from a function that it offloads belongs to the handler.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "posix_semaphore.h"
#include "quern/quern.h"
#include "quern/testing/fake_clock.h"

namespace quern {
namespace {

using testing::FakeClock;
using ::testing::HasSubstr;
using namespace std::chrono_literals;

struct Take {};
struct Release {};
struct Holders {};
struct LockApi : Protocol<void(Take), void(Release), int(Holders)> {};
struct Lock : Actor<LockApi> {
  void On(const Take&) { ++holders_; }
  void On(const Release&) { --holders_; }
  int On(const Holders&) { return holders_; }
  int holders_ = 0;
};

struct Work {
  AskOptions release = {};
  bool later = false;  // by AskAsync()
};
struct AskBack {};
struct Slow {};
struct WorkApi : Protocol<void(Work), int(AskBack), void(Slow)> {};
struct Worker : Actor<WorkApi> {
  Worker(Ref<LockApi> lock, Status* released) : lock_(std::move(lock)), released_(released) {}

  Status On(const Work& m, Context& context) {
    if (Status taken = lock_.Ask(Take{}); !taken.ok()) return taken;
    const Status slept = context.Sleep(1h);
    *released_ =
        m.later ? lock_.AskAsync(Release{}, m.release).Await() : lock_.Ask(Release{}, m.release);
    return slept;
  }
  StatusOr<int> On(const AskBack&) {
    return Offload([self = Self()] { return self.Ask(AskBack{}); });
  }
  void On(const Slow&) {}
  Ref<LockApi> lock_;
  Status* released_;
};

class UninterruptibleAskTest : public ::testing::TestWithParam<bool> {
 protected:
  void StopInMidWork(Work work) {
    work.later = GetParam();
    worker_.Tell(work);
    system_.WaitUntilQuiet();
    ASSERT_EQ(lock_.Ask(Holders{}).value(), 1);
    EXPECT_TRUE(worker_.StopAndWait(1h).ok());
  }

  FakeClock clock_;
  Status released_ = absl::UnknownError("not asked");
  System system_{SystemOptions{.name = "test", .workers = 1, .clock = &clock_}};
  Ref<LockApi> lock_ = system_.Spawn<Lock>("lock").value();
  Ref<WorkApi> worker_ = system_.Spawn<Worker>("worker", lock_, &released_).value();
};

INSTANTIATE_TEST_SUITE_P(Asks, UninterruptibleAskTest, ::testing::Bool(),
                         [](const auto& way) { return way.param ? "AskAsync" : "Ask"; });

TEST_P(UninterruptibleAskTest, AnUninterruptibleAskIsSentWhileItsActorStops) {
  StopInMidWork({.release = {.uninterruptible = true}});

  EXPECT_TRUE(released_.ok()) << released_;
  EXPECT_EQ(lock_.Ask(Holders{}).value(), 0);
}

TEST_P(UninterruptibleAskTest, AnOrdinaryAskIsNotSentAndItsErrorNamesTheOption) {
  StopInMidWork({});

  EXPECT_TRUE(absl::IsCancelled(released_));
  EXPECT_THAT(std::string(released_.message()), HasSubstr("it was not sent"));
  EXPECT_THAT(std::string(released_.message()), HasSubstr("AskOptions::uninterruptible"));
  EXPECT_EQ(lock_.Ask(Holders{}).value(), 1);
}

TEST_P(UninterruptibleAskTest, AnUninterruptibleAskIsSentAfterTheDeadlineOfTheHandler) {
  std::thread asker(
      [&] { worker_.Ask(Work{{.uninterruptible = true}, GetParam()}, 10s).IgnoreError(); });
  while (lock_.Ask(Holders{}).value() == 0) std::this_thread::yield();
  system_.WaitUntilQuiet();
  clock_.AdvanceBy(1h);
  asker.join();
  system_.WaitUntilQuiet();

  EXPECT_TRUE(released_.ok()) << released_;
  EXPECT_EQ(lock_.Ask(Holders{}).value(), 0);
}

TEST_P(UninterruptibleAskTest, AnUninterruptibleAskEndsAtItsOwnTimeout) {
  struct Deaf : Actor<LockApi> {
    explicit Deaf(PosixSemaphore* asked) : asked_(asked) {}
    void On(const Take&) {}
    Status On(const Release&, Context& context) {
      asked_->release();
      return context.Sleep(1h);
    }
    int On(const Holders&) { return 0; }
    PosixSemaphore* asked_;
  };
  PosixSemaphore asked{0};
  const Ref<LockApi> deaf = system_.Spawn<Deaf>("deaf", &asked).value();
  const Ref<WorkApi> worker = system_.Spawn<Worker>("other", deaf, &released_).value();
  worker.Tell(Work{{.timeout = 1s, .uninterruptible = true}, GetParam()});
  system_.WaitUntilQuiet();
  worker.Stop();
  asked.acquire();
  system_.WaitUntilQuiet();
  EXPECT_TRUE(system_.Find<WorkApi>("other").ok()) << "the stop waits for it";

  clock_.AdvanceBy(1s);
  system_.WaitUntilQuiet();

  EXPECT_TRUE(absl::IsDeadlineExceeded(released_)) << released_;
  EXPECT_FALSE(system_.Find<WorkApi>("other").ok());
}

class OffloadedAskTest : public ::testing::Test {
 protected:
  FakeClock clock_;
  Status released_;
  System system_{SystemOptions{.name = "test", .workers = 1, .clock = &clock_}};
  Ref<WorkApi> worker_ = system_.Spawn<Worker>("worker", Ref<LockApi>(), &released_).value();
};

TEST_F(OffloadedAskTest, AnAskToTheWaitingActorIsACycle) {
  const Status status = worker_.Ask(AskBack{}).status();

  EXPECT_EQ(ReasonOf(status), Reason::kAskCycle) << status;
  EXPECT_THAT(std::string(status.message()), HasSubstr("/worker asks /worker"));
}

// Asks itself from an offloaded function, and awaits the replies later.
struct LateAsker : Actor<WorkApi> {
  explicit LateAsker(int asks) : asks_(asks) {}
  void On(const Work&) {}
  StatusOr<int> On(const AskBack&) {
    return Offload([this, self = Self()]() -> StatusOr<int> {
      std::vector<Pending<int>> asked;
      for (int i = 0; i < asks_; ++i) asked.push_back(self.AskAsync(AskBack{}, 1h));
      return AwaitAll(asked).back();
    });
  }
  void On(const Slow&) {}
  const int asks_;
};

TEST_F(OffloadedAskTest, AwaitingAnAskToTheWaitingActorIsACycle) {
  for (const int asks : {1, 3}) {
    const Status status = system_.SpawnUnnamed<LateAsker>(asks)->Ask(AskBack{}).status();

    EXPECT_EQ(ReasonOf(status), Reason::kAskCycle) << status;
  }
}

// Asks another actor from an offloaded function.
struct Relay : Actor<WorkApi> {
  explicit Relay(Ref<WorkApi> to) : to_(std::move(to)) {}
  void On(const Work&) {}
  int On(const AskBack&) { return 0; }
  Status On(const Slow&) {
    return Offload([this] { return to_.Ask(Work{}, 1h); });
  }
  Ref<WorkApi> to_;
};

TEST_F(OffloadedAskTest, TheAskEndsAtTheDeadlineOfTheHandler) {
  const Ref<LockApi> lock = system_.Spawn<Lock>("lock").value();
  const Ref<WorkApi> sleeper = system_.Spawn<Worker>("sleeper", lock, &released_).value();
  const Ref<WorkApi> relay = system_.Spawn<Relay>("relay", sleeper).value();
  Status status;
  std::thread asker([&] { status = relay.Ask(Slow{}, 10s); });
  while (lock.Ask(Holders{}).value() == 0) std::this_thread::yield();
  system_.WaitUntilQuiet();
  clock_.AdvanceBy(10s);
  asker.join();

  std::atomic<bool> free{false};
  std::thread next([&] { free = relay.Ask(AskBack{}, Duration::max()).ok(); });
  Duration longer{};
  for (; !free; longer += 1ms) clock_.AdvanceBy(1ms);
  next.join();

  EXPECT_TRUE(absl::IsDeadlineExceeded(status)) << status;
  EXPECT_LT(longer, 30min) << "the handler waited for the whole hour";
}

}  // namespace
}  // namespace quern
