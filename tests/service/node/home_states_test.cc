// The state store that a ClusterNode makes in a datacenter.

#include <unistd.h>

#include <filesystem>
#include <string>
#include <thread>

#include <gtest/gtest.h>

#include "quern/cluster_node.h"
#include "quern/quern.h"
#include "quern/runtime/memory_state_store.h"
#include "quern/runtime/metrics.h"

namespace quern {
namespace {

using namespace std::chrono_literals;

struct SumApi : Protocol<int64_t(int64_t)> {
  static constexpr std::string_view kKind = "sum";
};
struct Sum : Grain<SumApi> {
  StatusOr<int64_t> On(const int64_t& n) { return sum.SaveThen(*sum += n); }
  State<int64_t> sum{this};
};

// The lease is so long that homes move only in order, and no copy begins by itself.
ClusterNodeOptions In(const std::string& datacenter, const GrainOptions& kind) {
  ClusterNodeOptions options;
  options.cluster = "shop";
  options.datacenter = datacenter;
  options.control_plane = options.global_control_plane = "embedded";
  options.kinds = {KindOf<Sum>(kind)};
  options.lease = 10min;
  options.mirror_every = 1h;
  options.log = LogLevel::kError;
  return options;
}

// Repeats the call while it is guaranteed not to have run.
StatusOr<int64_t> Add(ClusterNode& node, int64_t amount) {
  const Time deadline = SystemClock().Now() + 1min;
  StatusOr<int64_t> sum;
  do {
    sum = node.Grain<SumApi>("a").Ask(amount, 1min);
  } while (absl::IsUnavailable(sum.status()) && SystemClock().Now() < deadline);
  return sum;
}

TEST(HomeStatesTest, StateFollowsItsHomeWhenTheLastNodeOfADatacenterStops) {
  for (const HomeState choice : {HomeState::kGlobalStore, HomeState::kMirrored}) {
    const GrainOptions kind{.placement = {.home_state = choice}};
    const auto west = ClusterNode::Start(In("west", kind)).value();
    const auto east = ClusterNode::Start(In("east", kind)).value();
    ASSERT_EQ(Add(*west, 40).value(), 40);

    ASSERT_EQ(west->Stop(), absl::OkStatus());

    EXPECT_EQ(Add(*east, 2).value(), 42);
  }
}

TEST(HomeStatesTest, ANodeCopiesItsMirroredSavesWhenItStops) {
  const GrainOptions kind{
      .placement = {.strategy = PlacementStrategy::kLocal, .home_state = HomeState::kMirrored}};
  const auto staying = ClusterNode::Start(In("west", kind)).value();
  const auto leaving = ClusterNode::Start(In("west", kind)).value();
  ASSERT_EQ(Add(*leaving, 40).value(), 40);
  ASSERT_EQ(leaving->system().Metrics().Value("quern_mirror_pending"), 1);

  ASSERT_EQ(leaving->Stop(), absl::OkStatus());

  EXPECT_EQ(leaving->system().Metrics().Find("quern_mirror_pending")->value, 0);
}

// The keeper finds the save only by listing the store of the datacenter.
void ExpectACopyByTheKeeper(const std::string& plane) {
  ClusterNodeOptions options = In("west", {.placement = {.strategy = PlacementStrategy::kLocal,
                                                         .home_state = HomeState::kMirrored}});
  options.control_plane = options.global_control_plane = plane;
  const auto keeper = ClusterNode::Start(options).value();
  const auto host = ClusterNode::Start(options).value();
  ASSERT_EQ(Add(*host, 40).value(), 40);
  options.kinds.clear();

  ASSERT_EQ(ClusterNode::Start(options).value()->Stop(), absl::OkStatus());

  const Time deadline = SystemClock().Now() + 1min;
  while (keeper->system().Metrics().Value("quern_mirror_copies_total") == 0) {
    ASSERT_LT(SystemClock().Now(), deadline);
    std::this_thread::yield();
  }
  EXPECT_EQ(host->system().Metrics().Value("quern_mirror_pending"), 1);
}

TEST(HomeStatesTest, TheKeeperCopiesUncopiedSavesWhenAMemberIsGone) {
  ExpectACopyByTheKeeper("embedded");
}

TEST(HomeStatesTest, TheKeeperFindsUncopiedSavesInNats) {
  const std::string folder = ::testing::TempDir() + "home-nats-" + std::to_string(getpid());

  ExpectACopyByTheKeeper("local:" + folder);

  std::filesystem::remove_all(folder);
}

TEST(HomeStatesTest, AProgramsOwnStoreIsUsedAsItIs) {
  MemoryStateStore own;
  ClusterNodeOptions options = In("west", {.placement = {.home_state = HomeState::kMirrored}});
  options.system.state_store = &own;
  const auto node = ClusterNode::Start(options).value();

  ASSERT_EQ(Add(*node, 1).value(), 1);

  EXPECT_EQ(own.size(), 1);
  EXPECT_EQ(node->system().Metrics().Find("quern_mirror_pending"), nullptr);
}

TEST(HomeStatesTest, ADataFolderKeepsStateIfTheGlobalControlPlaneIsInMemory) {
  ClusterNodeOptions options = In("west", {});
  options.data = ::testing::TempDir() + "home-states-" + std::to_string(getpid());
  ASSERT_EQ(Add(*ClusterNode::Start(options).value(), 40).value(), 40);

  EXPECT_EQ(Add(*ClusterNode::Start(options).value(), 2).value(), 42);

  std::filesystem::remove_all(options.data);
}

}  // namespace
}  // namespace quern
