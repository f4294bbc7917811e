// Tells that never cease are handled once and in order, or refused, while Quern stops or moves their receivers.

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/quern.h"
#include "quern/runtime/fiber_group.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/test_cluster.h"

namespace quern::endless_tells {

using namespace std::chrono_literals;
using testing::IsOk, testing::TestCluster;

struct Token {
  std::string sender;
  int64_t number = 0;  // rises with each message of this sender to this receiver
  bool goes_on = false;
};
struct LinkApi : Protocol<void(Token)> {
  static constexpr std::string_view kKind = "link";
};

struct World {
  std::vector<std::string> ring;  // each key begins with its home
  Duration pause{};
  bool runs = true;
  std::map<std::string, int64_t> sent;
  std::map<std::string, int64_t> handled;
  std::vector<std::string> gaps;
};

// Passes each token to the next grain of the ring, and reports that to a grain in each datacenter.
struct Link : Grain<LinkApi> {
  explicit Link(World* its) : world(its) {}

  void On(const Token& token, Context& context) {
    const std::string route = token.sender + " to " + key();
    if (const int64_t before = std::exchange(world->handled[route], token.number);
        token.number != before + 1)
      world->gaps.push_back(route + ": " + std::to_string(token.number));
    if (!token.goes_on || !world->runs) return;
    SleepFor(world->pause).IgnoreError();
    const auto at = std::ranges::find(world->ring, key());
    Send(context, at + 1 == world->ring.end() ? world->ring.front() : *(at + 1), true);
    for (const std::string home : {"eu", "us"}) Send(context, home + "-log-of-" + key(), false);
  }
  void Send(Context& context, const std::string& to, bool goes_on) const {
    const Token token{key(), ++world->sent[key() + " to " + to], goes_on};
    EXPECT_EQ(context.Grain<LinkApi>(to).Tell(token), TellResult::kAccepted);
  }

  World* world;
};

// The parameters are the seed, the milliseconds of a handler, and the homes of the ring.
class EndlessChainTest
    : public ::testing::TestWithParam<std::tuple<uint64_t, int, std::vector<std::string>>> {};
INSTANTIATE_TEST_SUITE_P(
    All, EndlessChainTest,
    ::testing::Combine(::testing::Values(1, 10, 12), ::testing::Values(1, 150),
                       ::testing::Values(std::vector<std::string>{"eu"},
                                         std::vector<std::string>{"eu", "eu", "us"},
                                         std::vector<std::string>{"eu", "as"})));

TEST_P(EndlessChainTest, TheDrainOfADatacenterLosesNoTellAndKeepsTheOrder) {
  const auto& [seed, milliseconds, homes] = GetParam();
  World world;
  world.pause = std::chrono::milliseconds(milliseconds);
  for (size_t i = 0; i < 6; ++i) world.ring.push_back(homes[i % homes.size()] + std::to_string(i));
  const auto configure = [](int /*node*/, ClusterNodeOptions& options) {
    options.home = [](const GrainId& id) { return id.kind == "link" ? id.key.substr(0, 2) : ""; };
  };
  TestCluster cluster(
      {.seed = seed,
       .nodes = 2,
       .kinds = {KindOf<Link>({.placement = {.scope = GrainScope::kGlobal}}, &world)},
       .configure = configure,
       .datacenters = {"eu", "us", "as"}});
  ASSERT_THAT(cluster.DrainDatacenter("as", "eu"), IsOk());  // so "eu" holds two homes
  for (const size_t i : {0, 2, 3}) {
    const Token first{"test", ++world.sent["test to " + world.ring[i]], true};
    cluster.system(0).Grain<LinkApi>(world.ring[i]).Tell(first);
  }
  cluster.RunFor(3s);

  EXPECT_THAT(cluster.DrainDatacenter("eu", "us"), IsOk());
  cluster.RunFor(3s);
  world.runs = false;
  cluster.RunFor(10s);

  EXPECT_THAT(world.gaps, ::testing::IsEmpty());
  EXPECT_EQ(world.handled, world.sent);
}

struct Count {};
struct CounterApi : Protocol<void(Count)> {
  static constexpr std::string_view kKind = "counter";
};
struct Counter : Actor<CounterApi> {
  explicit Counter(int* its) : handled(its) {}
  void On(const Count&) const { ++*handled; }
  int* handled;
};

// Tells the counter once per millisecond, until that is refused.
struct Pump : Actor<CounterApi> {
  Pump(Ref<CounterApi> to, int* its) : counter(std::move(to)), accepted(its) {}
  void On(const Count&) const {
    for (; *accepted < 60'000 && counter.Tell(Count{}) == TellResult::kAccepted; ++*accepted)
      SleepFor(1ms).IgnoreError();
  }
  Ref<CounterApi> counter;
  int* accepted;
};

// The parameter is the node of the sender: one of the same datacenter, and one of another.
class EndlessTellsTest : public ::testing::TestWithParam<int> {};
INSTANTIATE_TEST_SUITE_P(Senders, EndlessTellsTest, ::testing::Values(1, 2));

TEST_P(EndlessTellsTest, ANodeThatStopsHandlesEachTellThatItsActorHasAccepted) {
  int accepted = 0;
  int handled = 0;
  TestCluster cluster({.nodes = 2, .datacenters = {"eu", "us"}});
  ASSERT_THAT(cluster.system(0).Spawn<Counter>("counter", &handled), IsOk());
  System& sender = cluster.system(GetParam());
  const auto counter = sender.Find<CounterApi>("//eu/node-0/counter");
  ASSERT_THAT(counter, IsOk());
  sender.Spawn<Pump>("pump", *counter, &accepted)->Tell(Count{});
  cluster.RunFor(1s);

  EXPECT_THAT(cluster.Stop(0), IsOk());
  cluster.RunFor(5s);

  EXPECT_GT(accepted, 900);
  EXPECT_EQ(handled, accepted);
}

}  // namespace quern::endless_tells
