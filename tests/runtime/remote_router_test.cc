// Routers over actors of another node, and over routees that they have not spawned.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "linked_systems.h"
#include "messaging/route_load.h"
#include "posix_semaphore.h"
#include "quern/quern.h"
#include "quern/runtime/router.h"
#include "quern/testing/fake_clock.h"
#include "routing/routee_watch.h"

namespace remote_router_test {

using namespace std::chrono_literals;
using quern::Routing;
using quern::TellResult;
using quern::testing::LinkedSystem;

struct Who {
  int key = 0;
};
struct Note {};
struct Notes {};
struct TimeOut {};
struct ClerkApi : quern::Protocol<std::string(Who), void(Note), int(Notes), void(TimeOut)> {
  static constexpr std::string_view kKind = "clerk";
};
struct Clerk : quern::Actor<ClerkApi> {
  std::string On(const Who&) const { return Self().path().substr(1); }
  void On(const Note&) { ++notes_; }
  int On(const Notes&) const { return notes_; }
  quern::Status On(const TimeOut&) { return absl::DeadlineExceededError("no answer"); }
  int notes_ = 0;
};

class RemoteRouterTest : public ::testing::Test {
 protected:
  RemoteRouterTest() {
    here_.LinkTo(there_);
    there_.LinkTo(here_);
  }

  quern::Ref<ClerkApi> Local(const std::string& name) {
    return here_.system.Spawn<Clerk>(name).value();
  }
  quern::Ref<ClerkApi> Remote(const std::string& name) {
    EXPECT_TRUE(there_.system.Spawn<Clerk>(name).ok());
    return here_.system.Find<ClerkApi>("//there/" + name).value();
  }
  quern::RouterRef<ClerkApi> Over(Routing strategy,
                                  const std::vector<quern::Ref<ClerkApi>>& routees) {
    quern::RouterOptions options{.strategy = strategy};
    options.key = quern::RouteBy<ClerkApi>([](const Who& m) { return std::to_string(m.key); });
    return here_.system.RouteOver("router" + std::to_string(++routers_), options, routees).value();
  }
  // Returns the names of the routees that answer, with "-" for an error.
  static std::string Ask(const quern::Ref<ClerkApi>& router, int times) {
    std::string names;
    for (int i = 0; i < times; ++i) names += router.Ask(Who{i}).value_or("-");
    return names;
  }
  void Settle() {
    there_.system.WaitUntilQuiet();
    here_.system.WaitUntilQuiet();
  }

  quern::testing::FakeClock clock_;
  LinkedSystem here_{"here", &clock_};
  LinkedSystem there_{"there", &clock_};
  int routers_ = 0;
};

TEST_F(RemoteRouterTest, ARemoteRouteeThatHasStoppedIsLeftOut) {
  const std::vector routees = {Remote("a"), Remote("b")};
  const auto fan_out = Over(Routing::kFanOut, routees);
  std::vector<quern::RouterRef<ClerkApi>> routers;
  for (Routing strategy :
       {Routing::kRoundRobin, Routing::kRandom, Routing::kConsistentHash, Routing::kLeastMailbox}) {
    routers.push_back(Over(strategy, routees));
  }

  routees[1].Stop();
  Settle();

  for (const auto& router : routers) {
    EXPECT_THAT(router.Routees(), ::testing::ElementsAre(routees[0]));
    EXPECT_EQ(Ask(router, 10), "aaaaaaaaaa");
  }
  EXPECT_EQ(fan_out.Tell(Note{}), TellResult::kAccepted);
  EXPECT_EQ(there_.system.dead_letters(), 0u);
}

TEST_F(RemoteRouterTest, TheRouteeOfALostNodeIsLeftOutUntilItIsFoundAgain) {
  const auto router = Over(Routing::kRoundRobin, {Remote("a"), Local("b"), Local("c")});

  here_.LoseOther();
  here_.set_finds(false);
  EXPECT_EQ(Ask(router, 6), "bcbcbc");
  here_.set_finds(true);
  EXPECT_EQ(router.Routees().size(), 2u);
  clock_.AdvanceBy(quern::internal::RouteeWatch::kLookUpEvery);

  EXPECT_EQ(Ask(router, 3), "abc");
  EXPECT_EQ(here_.watches(), 1u);
}

TEST_F(RemoteRouterTest, IfAllNodesAreLostAllRouteesAreTried) {
  const auto router = Over(Routing::kRandom, {Remote("a")});

  here_.LoseOther();
  here_.set_finds(false);

  EXPECT_EQ(Ask(router, 2), "aa");
}

TEST_F(RemoteRouterTest, AStoppedRouterRefusesMessagesAndEndsItsWatches) {
  const auto local = Local("a");
  const auto router = Over(Routing::kFanOut, {local, Remote("b")});

  ASSERT_TRUE(router.StopAndWait(1min).ok());

  EXPECT_EQ(router.Tell(Note{}), TellResult::kStopped);
  EXPECT_EQ(router.Broadcast(Note{}), 0u);
  EXPECT_EQ(router.Ask(Who{}).status(), absl::UnavailableError("/router1 has stopped"));
  EXPECT_EQ(here_.system.dead_letters(quern::DeadLetterReason::kStopped), 1u);
  EXPECT_EQ(local.Ask(Notes{}).value(), 0);
  Settle();
  EXPECT_EQ(here_.watches(), 0u);
}

TEST_F(RemoteRouterTest, AStoppedRouterIsLeftOutAsARoutee) {
  const auto inner = Over(Routing::kRoundRobin, {Local("a")});
  const auto outer = Over(Routing::kRoundRobin, {inner, Local("b")});

  inner.Stop();
  Settle();

  EXPECT_EQ(Ask(outer, 3), "bbb");
}

TEST_F(RemoteRouterTest, LeastMailboxAvoidsARemoteRouteeAfterATimeout) {
  const auto router = Over(Routing::kLeastMailbox, {Remote("a"), Remote("b")});

  ASSERT_FALSE(router.Ask(TimeOut{}).ok());

  EXPECT_EQ(Ask(router, 5), "bbbbb");
  clock_.AdvanceBy(quern::internal::RouteLoad::kBusyAfterTimeout);
  EXPECT_EQ(Ask(router, 2), "ab");
}

struct Sleep {};
// The end of this message holds its worker, which happens after the answer.
struct Linger {
  std::shared_ptr<void> until_released;
};
struct SleeperApi : quern::Protocol<void(Sleep), void(Linger), void(Note), int(Notes)> {};
struct Sleeper : quern::Actor<SleeperApi> {
  quern::Status On(const Sleep&, quern::Context& context) { return context.Sleep(1h); }
  void On(const Linger&) {}
  void On(const Note&) { ++notes_; }
  int On(const Notes&) const { return notes_; }
  int notes_ = 0;
};

TEST_F(RemoteRouterTest, LeastMailboxDoesNotCountAnAskThatIsAnswered) {
  const quern::RouterOptions options{.strategy = Routing::kLeastMailbox, .size = 2};
  const auto pool = here_.system.SpawnRouter<Sleeper>("pool", options).value();
  quern::PosixSemaphore released{0};
  pool.Tell(Sleep{});
  Settle();

  ASSERT_TRUE(pool.Ask(Linger{{nullptr, [&](void*) { released.acquire(); }}}).ok());
  pool.Tell(Note{});
  released.release();
  Settle();

  EXPECT_EQ(pool.Routees().at(1).Ask(Notes{}).value(), 1);
}

}  // namespace remote_router_test
