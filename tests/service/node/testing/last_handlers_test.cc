// The drain of a datacenter finishes the calls of the handlers that run when it begins.

#include <chrono>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/quern.h"
#include "quern/runtime/fiber_group.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/test_cluster.h"

namespace quern::last_handlers {

using namespace std::chrono_literals;
using testing::IsOk, testing::TestCluster;
using ::testing::SizeIs;

// Passes through the grains with these keys. Each key begins with its home.
struct Visit {
  std::vector<std::string> rest;
  bool asks = false;
};
struct StopApi : Protocol<void(Visit)> {
  static constexpr std::string_view kKind = "stop";
};

struct World {
  Duration activation{};
  std::vector<std::string> reached;
};

struct Stop : Grain<StopApi> {
  explicit Stop(World* its) : world(its) {}

  Status OnActivate() override {
    return key().contains("first") ? Status() : SleepFor(world->activation);
  }
  Status On(Visit visit, Context& context) {
    if (visit.rest.empty()) {
      world->reached.emplace_back(key());
      return {};
    }
    if (Status slept = SleepFor(300ms); !slept.ok()) return slept;
    const Ref<StopApi> next = context.Grain<StopApi>(visit.rest.front());
    visit.rest.erase(visit.rest.begin());
    if (visit.asks) return next.Ask(visit);
    next.Tell(visit);
    return {};
  }

  World* world;
};

// The parameter is the time of an activation, in milliseconds.
class LastHandlersTest : public ::testing::TestWithParam<int> {
 protected:
  static constexpr int kCalls = 4;

  // Drains "eu" while one handler per call runs there, and returns the time that this takes.
  Duration DrainDuring(const std::vector<std::string>& homes, bool asks) {
    const auto configure = [](int /*node*/, ClusterNodeOptions& options) {
      options.home = [](const GrainId& id) { return id.kind == "stop" ? id.key.substr(0, 2) : ""; };
    };
    TestCluster cluster(
        {.nodes = 2,
         .kinds = {KindOf<Stop>({.placement = {.scope = GrainScope::kGlobal}}, &world_)},
         .configure = configure,
         .datacenters = {"eu", "us"}});
    for (int call = 0; call < kCalls; ++call) {
      const std::string first = "eu-first-" + std::to_string(call);
      EXPECT_THAT(cluster.system(0).Grain<StopApi>(first).Ask(Visit{}), IsOk());
    }
    world_.reached.clear();
    for (int call = 0; call < kCalls; ++call) {
      Visit visit{.rest = {}, .asks = asks};
      for (const std::string& home : homes) visit.rest.push_back(home + "-" + std::to_string(call));
      cluster.system(0).Grain<StopApi>("eu-first-" + std::to_string(call)).Tell(visit);
    }
    cluster.RunFor(10ms);

    const Time began = cluster.system(0).clock().Now();
    EXPECT_THAT(cluster.DrainDatacenter("eu"), IsOk());
    const Duration took = cluster.system(0).clock().Now() - began;
    cluster.RunFor(20s);
    return took;
  }

  World world_{.activation = std::chrono::milliseconds(GetParam()), .reached = {}};
};
INSTANTIATE_TEST_SUITE_P(Activations, LastHandlersTest, ::testing::Values(0, 200, 500, 1000));

TEST_P(LastHandlersTest, TellsReachGrainsOfTheSameHome) {
  DrainDuring({"eu"}, /*asks=*/false);

  EXPECT_THAT(world_.reached, SizeIs(kCalls));
}

TEST_P(LastHandlersTest, TellsReachGrainsOfAnotherDatacenter) {
  DrainDuring({"us"}, /*asks=*/false);

  EXPECT_THAT(world_.reached, SizeIs(kCalls));
}

TEST_P(LastHandlersTest, AsksReturnThroughAnotherDatacenter) {
  EXPECT_LT(DrainDuring({"us", "eu"}, /*asks=*/true), 5s);

  EXPECT_THAT(world_.reached, SizeIs(kCalls));
}

}  // namespace quern::last_handlers
