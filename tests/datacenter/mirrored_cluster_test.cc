// Mirrored grains on whole nodes, in virtual time. No copy begins by itself.

#include <gtest/gtest.h>

#include "quern/quern.h"
#include "quern/testing/test_cluster.h"

namespace quern::datacenter {
namespace {

using namespace std::chrono_literals;

struct SumApi : Protocol<int64_t(int64_t)> {
  static constexpr std::string_view kKind = "sum";
};
struct Sum : Grain<SumApi> {
  StatusOr<int64_t> On(const int64_t& n) { return sum.SaveThen(*sum += n); }
  State<int64_t> sum{this};
};

class MirroredClusterTest : public ::testing::Test {
 protected:
  MirroredClusterTest() {
    EXPECT_EQ(Add("eu", 40).value(), 40);
    host_ = cluster_.NodeOf({"sum", "a"}).value();
  }

  StatusOr<int64_t> Add(std::string_view from, int64_t amount) {
    return cluster_.system(cluster_.NodesIn(from).back()).Grain<SumApi>("a").Ask(amount, 5s);
  }

  int64_t SumInTheSuccessor() {
    EXPECT_TRUE(cluster_.RunUntil([&] { return cluster_.FindHome("eu")->holder == "us"; }, 1min));
    cluster_.RunFor(5s);
    return Add("us", 0).value();
  }

  testing::TestCluster cluster_{
      {.kinds = {KindOf<Sum>({.placement = {.home_state = HomeState::kMirrored}})},
       .configure =
           [](int, ClusterNodeOptions& node) {
             node.lease = 4s;
             node.mirror_every = 1h;
             node.log = LogLevel::kOff;
           },
       .datacenters = {"eu", "us"}}};
  int host_ = 0;
};

TEST_F(MirroredClusterTest, AFailoverLosesASaveThatWasNotCopied) {
  cluster_.CrashDatacenter("eu");

  EXPECT_EQ(SumInTheSuccessor(), 0);
}

TEST_F(MirroredClusterTest, TheSaveOfACrashedNodeIsCopiedAfterItsEviction) {
  cluster_.Crash(host_);
  cluster_.RunFor(20s);

  cluster_.CrashDatacenter("eu");

  EXPECT_EQ(SumInTheSuccessor(), 40);
}

TEST_F(MirroredClusterTest, ADrainTakesAlongTheSaveOfANodeThatHasJustCrashed) {
  cluster_.Crash(host_);

  ASSERT_EQ(cluster_.DrainDatacenter("eu"), absl::OkStatus());

  EXPECT_EQ(SumInTheSuccessor(), 40);
}

}  // namespace
}  // namespace quern::datacenter
