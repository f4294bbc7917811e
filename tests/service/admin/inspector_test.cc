#include <algorithm>
#include <atomic>
#include <chrono>
#include <string>
#include <thread>
#include <vector>

#include <absl/synchronization/notification.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "local/timeline.h"
#include "quern/quern.h"
#include "quern/runtime/inspection.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/lifecycle_events.h"
#include "quern/testing/fake_clock.h"

namespace quern {
namespace {

using namespace std::chrono_literals;
using ::testing::Contains;
using ::testing::HasSubstr;

constexpr Duration kPatience = 30s;

struct Nap {
  Duration length;
};
struct Toil {
  Duration length;  // by which it moves the clock
};
struct Hold {
  absl::Notification* held;
  absl::Notification* released;
};
struct Relay {};
using TesterApi = Protocol<bool(Nap), int(Toil), void(Hold)>;

struct Tester : Actor<TesterApi> {
  explicit Tester(testing::FakeClock* clock = nullptr) : clock_(clock) {}

  bool On(const Nap& m, Context& context) { return context.Sleep(m.length).ok(); }
  int On(const Toil& m) {
    if (m.length > 0s) clock_->AdvanceBy(m.length);
    return 0;
  }
  void On(const Hold& m) {
    m.held->Notify();
    m.released->WaitForNotification();
  }

 private:
  testing::FakeClock* const clock_;
};

struct Asker : Actor<Protocol<bool(Relay)>> {
  explicit Asker(Ref<TesterApi> tester) : tester_(std::move(tester)) {}
  StatusOr<bool> On(const Relay& /*m*/) { return tester_.Ask(Nap{1min}, 1h); }

 private:
  const Ref<TesterApi> tester_;
};

class InspectorTest : public ::testing::Test {
 protected:
  testing::FakeClock clock_;
  System system{
      SystemOptions{.workers = 1, .clock = &clock_, .logger = &NullLogger(), .watchdog_after = 0s}};
  const Ref<TesterApi> tester_ = system.Spawn<Tester>("tester", &clock_).value();
  Inspector& inspector_ = system.Service<Inspector>();
};

TEST_F(InspectorTest, AHandlerWhoseStackWasReadContinuesToWait) {
  system.Spawn<Asker>("asker", tester_).value().Tell(Relay{});
  system.WaitUntilQuiet();

  for (int round = 0; round < 3; ++round) {
    const std::vector<HandlerStack> stacks = inspector_.Stacks("/tester", 10, kPatience);
    ASSERT_EQ(stacks.size(), 1U);
    EXPECT_THAT(stacks[0].frames, Contains(HasSubstr("Context::Sleep")));
  }
  EXPECT_EQ(inspector_.Stacks("", 1, kPatience).size(), 1U);
  const std::vector<WaitingHandler> waits = inspector_.Waits(kPatience);
  clock_.AdvanceBy(1min);
  system.WaitUntilQuiet();

  ASSERT_EQ(waits.size(), 2U);
  EXPECT_EQ(waits[0].waits_for + waits[1].waits_for, "/tester");
  EXPECT_THAT(inspector_.Waits(kPatience), ::testing::IsEmpty());
  EXPECT_EQ(system.dead_letters() + system.late_replies(), 0U);
}

// Waits end by timers, replies and the stop while visitors are on their way to them.
TEST(InspectorRaceTest, StacksAreReadWhileWaitsEnd) {
  System system(SystemOptions{.workers = 2, .logger = &NullLogger()});
  std::vector<Ref<TesterApi>> testers;
  for (int i = 0; i < 8; ++i) testers.push_back(system.Spawn<Tester>(std::to_string(i)).value());
  std::atomic<bool> done = false;
  std::thread reader([&] {
    while (!done) system.Service<Inspector>().Stacks("", 2, kPatience);
  });

  for (int round = 0; round < 100; ++round) {
    for (const auto& tester : testers) tester.Tell(Nap{100us});
    for (const auto& tester : testers)
      EXPECT_EQ(tester.Ask(Nap{1us}, kPatience).value_or(false), true);
  }
  for (const auto& tester : testers) tester.Tell(Nap{1h});
  system.Stop();
  done = true;
  reader.join();

  EXPECT_THAT(system.Service<Inspector>().Waits(kPatience), ::testing::IsEmpty());
}

TEST_F(InspectorTest, HotSpotsCountRareSlowTurnsAmongManyFastOnes) {
  struct Slow : Tester {
    using Tester::Tester;
  };
  const auto slow = system.Spawn<Slow>("slow", &clock_).value();
  EXPECT_THAT(inspector_.HotSpots(1ms), ::testing::IsEmpty());
  system.WaitUntilQuiet();

  for (int i = 0; i < 20'000; ++i) {
    ASSERT_TRUE(tester_.Ask(Toil{0s}, 1h).ok());
    ASSERT_TRUE(i % 4'000 != 0 || slow.Ask(Toil{100ms}, 1h).ok());
  }
  system.WaitUntilQuiet();
  clock_.AdvanceBy(500ms);
  std::vector<HotSpot> spots = inspector_.HotSpots(1ms);

  std::ranges::sort(spots, {}, &HotSpot::target);
  ASSERT_EQ(spots.size(), 2U);
  EXPECT_NEAR(spots[0].cpu, 0.5, 0.01);
  EXPECT_EQ(spots[0].messages_per_second, 5);
  EXPECT_NEAR(spots[1].messages_per_second, 20'000, 5'000);
}

TEST_F(InspectorTest, ASystemIsDeadAfterItsWorkersWereHeldForAMinute) {
  absl::Notification held;
  absl::Notification released;
  tester_.Tell(Hold{&held, &released});
  held.WaitForNotification();

  EXPECT_TRUE(CheckLiveness(system).ok());
  clock_.AdvanceBy(kDeadAfter - 1s);
  EXPECT_TRUE(CheckLiveness(system).ok());
  EXPECT_EQ(inspector_.HeldWorkers().size(), 1U);
  clock_.AdvanceBy(1s);
  EXPECT_TRUE(absl::IsUnavailable(CheckLiveness(system)));

  released.Notify();
  system.WaitUntilQuiet();
  EXPECT_TRUE(CheckLiveness(system).ok());
}

TEST_F(InspectorTest, TheTimelineShowsAnErrorWithoutItsCauses) {
  admin::Timeline timeline(system, {});

  system.events().Publish(ActorFailed{"/a", "A", quern::internal::StopError("it stops"), {}});

  const std::vector<admin::Timeline::Event> events = timeline.Events();
  ASSERT_EQ(events.size(), 1u);
  EXPECT_EQ(events[0].text, "UNAVAILABLE: it stops");
}

}  // namespace
}  // namespace quern
