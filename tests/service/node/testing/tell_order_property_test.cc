// While senders, receivers and homes move at random, each receiver gets a subsequence of what its sender has
// told it. Without faults it gets all.

#include <algorithm>
#include <functional>
#include <map>
#include <random>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "quern/quern.h"
#include "quern/runtime/internal/cause.h"
#include "quern/testing/test_cluster.h"

namespace quern::testing::tell_order_property_test {

using namespace std::chrono_literals;

struct Next {};
struct End {};
struct LogApi : Protocol<void(int32_t), void(End)> {
  static constexpr std::string_view kKind = "log";
};
struct WriterApi : Protocol<void(Next), void(End)> {
  static constexpr std::string_view kKind = "writer";
};

struct World {
  std::map<std::string, std::vector<int32_t>> sent;
  std::map<std::string, std::vector<int32_t>> received;
  bool is_store_busy = false;
};

struct Log : Grain<LogApi> {
  explicit Log(World* its_world) : world(its_world) {}

  Status OnActivate() override {
    if (!world->is_store_busy) return absl::OkStatus();
    return quern::internal::WithCause(
        WithReason(absl::UnavailableError("busy store"), Reason::kStorageUnavailable),
        quern::internal::ErrorCause::kStoreBusy, "100");
  }
  void On(const int32_t& number) { world->received[id().key].push_back(number); }
  void On(const End&, Context& context) {
    context.Sleep(300ms).IgnoreError();
    DeactivateSoon();
  }

  World* const world;
};

struct Writer : Grain<WriterApi> {
  explicit Writer(World* its_world) : world(its_world) {}

  void On(const Next&, Context& context) {
    std::vector<int32_t>& sent = world->sent[id().key];
    sent.push_back(static_cast<int32_t>(sent.size()));
    context.Grain<LogApi>(id().key).Tell(sent.back());
  }
  void On(const End&) { DeactivateSoon(); }

  World* const world;
};

constexpr uint64_t kSeeds = 6;
constexpr int kSteps = 120;
constexpr int kPairs = 3;

// Nodes 0 and 1 host the writers, and the others the logs.
World Play(uint64_t seed, bool has_faults) {
  World world;
  const auto configure = [&world](int, ClusterNodeOptions& options) {
    const GrainOptions local{.placement = {.strategy = PlacementStrategy::kLocal}};
    options.kinds = {options.datacenter == "writers" ? KindOf<Writer>(local, &world)
                                                     : KindOf<Log>(local, &world)};
  };
  TestCluster cluster(
      {.seed = seed, .nodes = 2, .configure = configure, .datacenters = {"writers", "a", "b"}});
  std::mt19937_64 random(seed);
  const auto below = [&random](int limit) { return static_cast<int>(random() % limit); };
  std::vector<std::string> holders = {"a", "b"};
  for (int key = 0; key < kPairs; ++key)
    cluster.system(2).Grain<LogApi>(std::to_string(key)).Tell(End{});
  cluster.RunFor(3s);
  for (int step = 1; step <= kSteps; ++step) {
    const std::string key = std::to_string(below(kPairs));
    const int choice = below(20);
    if (choice < 12) cluster.system(below(2)).Grain<WriterApi>(key).Tell(Next{});
    if (choice % 5 == 0) cluster.system(below(2)).Grain<WriterApi>(key).Tell(End{});
    if (choice % 4 == 1) cluster.system(2 + below(4)).Grain<LogApi>(key).Tell(End{});
    if (choice >= 18) world.is_store_busy = !world.is_store_busy;
    if (step % 40 == 20) {
      cluster.UndrainDatacenter(holders[1]).IgnoreError();
      cluster.DrainDatacenter(holders[0], holders[1]).IgnoreError();
      std::swap(holders[0], holders[1]);
    }
    if (has_faults && step % 20 < 2) cluster.CutBetween(below(2) == 0 ? "writers" : "a", "b");
    if (has_faults && step % 20 == 12) cluster.Heal();
    cluster.RunFor(std::chrono::milliseconds(below(has_faults ? 1500 : 400)));
  }
  cluster.Heal();
  world.is_store_busy = false;
  cluster.RunFor(20s);
  return world;
}

TEST(TellOrderPropertyTest, WithoutFaultsAllTellsArriveInOrder) {
  for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
    const World world = Play(seed, /*has_faults=*/false);

    EXPECT_EQ(world.sent.size(), size_t{kPairs}) << "seed " << seed;
    EXPECT_EQ(world.received, world.sent) << "seed " << seed;
  }
}

TEST(TellOrderPropertyTest, InPartitionsNoTellFollowsALaterOne) {
  for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
    const World world = Play(seed, /*has_faults=*/true);

    EXPECT_FALSE(world.received.empty()) << "seed " << seed;
    for (const auto& [key, numbers] : world.received) {
      EXPECT_TRUE(std::ranges::adjacent_find(numbers, std::greater_equal<>()) == numbers.end())
          << "seed " << seed << ": " << ::testing::PrintToString(numbers);
    }
  }
}

}  // namespace quern::testing::tell_order_property_test
