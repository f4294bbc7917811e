// The methods of a TestCluster with datacenters. tests/datacenter/simulation uses them on the protocol.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "quern/quern.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/test_cluster.h"

namespace quern::testing {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;

struct TallyApi : Protocol<int64_t(int64_t)> {
  static constexpr std::string_view kKind = "tally";
};

struct Tally : Grain<TallyApi> {
  StatusOr<int64_t> On(const int64_t& amount) {
    if (amount == 0) return *total;
    return total.SaveThen(*total += amount);
  }

  State<int64_t> total{this};
};

class TestDatacentersTest : public ::testing::Test {
 protected:
  StatusOr<int64_t> Add(std::string_view from, int64_t amount = 1) {
    return cluster_.system(cluster_.NodesIn(from).back()).Grain<TallyApi>("x").Ask(amount, 2s);
  }

  // Returns the time that an ask takes, in whole tens of milliseconds.
  int64_t MillisecondsOfAdd(std::string_view from, int64_t amount) {
    const Time began = cluster_.clock().Now();
    EXPECT_TRUE(Add(from, amount).ok());
    return (cluster_.clock().Now() - began) / 10ms * 10;
  }

  bool MovesTo(std::string_view home, std::string_view holder) {
    return cluster_.RunUntil([&] { return cluster_.FindHome(home).value().holder == holder; }, 20s);
  }

  TestCluster cluster_{{.nodes = 2,
                        .kinds = {KindOf<Tally>()},
                        .configure =
                            [](int, ClusterNodeOptions& node) {
                              node.lease = 4s;
                              node.region = "near-" + node.datacenter;
                              node.log = LogLevel::kOff;
                            },
                        .datacenters = {"eu", "us"}}};
};

TEST_F(TestDatacentersTest, EachNodeKnowsAllDatacentersAndHomesAtTheStart) {
  using datacenter::DatacenterInfo;
  using ::testing::Field;

  EXPECT_THAT(cluster_.NodesIn("us"), ElementsAre(2, 3));
  EXPECT_EQ(cluster_.DatacenterOf(1), "eu");
  for (int node = 0; node < cluster_.size(); ++node) {
    EXPECT_THAT(cluster_.Datacenters(node), ElementsAre(Field(&DatacenterInfo::region, "near-eu"),
                                                        Field(&DatacenterInfo::region, "near-us")));
    EXPECT_EQ(cluster_.Homes(node).size(), 2u);
  }
}

TEST_F(TestDatacentersTest, CallsAndSavesTakeTheirRoundTrips) {
  ASSERT_THAT(Add("eu"), IsOkAndHolds(1));
  ASSERT_THAT(Add("us"), IsOkAndHolds(2));
  const uint64_t writes = cluster_.GlobalWrites("test.state.");

  EXPECT_EQ(MillisecondsOfAdd("eu", 0), 0);
  EXPECT_EQ(MillisecondsOfAdd("us", 0), 80);
  EXPECT_EQ(MillisecondsOfAdd("us", 1), 120);
  cluster_.SetRoundTrip("eu", "us", 200ms);
  EXPECT_EQ(MillisecondsOfAdd("us", 0), 200);
  EXPECT_EQ(cluster_.GlobalWrites("test.state."), writes + 1);
}

TEST_F(TestDatacentersTest, ACutAlsoHoldsForANodeThatIsAddedLater) {
  ASSERT_THAT(Add("eu"), IsOkAndHolds(1));
  cluster_.CutBetween("eu", "us");
  cluster_.Add("us");
  ASSERT_TRUE(cluster_.Settle().ok());

  EXPECT_FALSE(Add("us", 0).ok());
  cluster_.Heal();
  cluster_.RunFor(10s);
  EXPECT_THAT(Add("us", 0), IsOkAndHolds(1));
}

TEST_F(TestDatacentersTest, ACutInOneDirectionLetsTellsPassInTheOther) {
  ASSERT_THAT(Add("eu"), IsOkAndHolds(1));
  ASSERT_THAT(Add("us"), IsOkAndHolds(2));

  cluster_.CutOneWay("eu", "us");

  EXPECT_FALSE(Add("us").ok());
  EXPECT_THAT(Add("eu", 0), IsOkAndHolds(3));
}

TEST_F(TestDatacentersTest, AnIsolatedDatacenterLosesItsHomeUntilItIsHealed) {
  ASSERT_THAT(Add("eu"), IsOkAndHolds(1));

  cluster_.IsolateDatacenter("eu");

  ASSERT_TRUE(MovesTo("eu", "us"));
  EXPECT_TRUE(cluster_.Settle().ok());
  EXPECT_THAT(Add("us"), IsOkAndHolds(2));
  cluster_.Heal();
  ASSERT_TRUE(MovesTo("eu", "eu"));
  EXPECT_THAT(Add("us"), IsOkAndHolds(3));
}

TEST_F(TestDatacentersTest, ADatacenterComesBackWithItsControlPlaneOrWithANewOne) {
  ASSERT_THAT(Add("eu"), IsOkAndHolds(1));
  const cluster::EmbeddedStore* const first = &cluster_.store("eu");

  cluster_.CrashDatacenter("eu");
  ASSERT_TRUE(MovesTo("eu", "us"));
  cluster_.RestartDatacenter("eu");
  ASSERT_TRUE(MovesTo("eu", "eu"));
  EXPECT_THAT(Add("eu"), IsOkAndHolds(2));
  EXPECT_EQ(&cluster_.store("eu"), first);

  cluster_.RebuildDatacenter("eu");
  cluster_.RunFor(20s);
  EXPECT_THAT(Add("eu"), IsOkAndHolds(3));
  EXPECT_NE(&cluster_.store("eu"), first);
}

TEST_F(TestDatacentersTest, ASaveWaitsForAStalledGlobalStore) {
  ASSERT_THAT(Add("eu"), IsOkAndHolds(1));
  cluster_.StallGlobalStore();

  auto total = cluster_.system(0).Grain<TallyApi>("x").AskAsync(int64_t{1});
  const Time began = cluster_.clock().Now();
  cluster_.RunFor(1s);
  cluster_.Heal();

  EXPECT_THAT(total.Await(), IsOkAndHolds(2));
  EXPECT_GT(cluster_.clock().Now() - began, 1s);
}

TEST_F(TestDatacentersTest, AWallClockIsShiftedOnOneNodeAlsoAfterItsRestart) {
  cluster_.ShiftWallClock(1, -24h);
  cluster_.Restart(1);

  EXPECT_EQ(cluster_.system(0).clock().WallNow() - cluster_.system(1).clock().WallNow(), 24h);
  EXPECT_EQ(cluster_.system(0).clock().Now(), cluster_.system(1).clock().Now());
}

TEST_F(TestDatacentersTest, ADrainMovesTheHomeAndAnUndrainBringsItBack) {
  ASSERT_THAT(Add("eu"), IsOkAndHolds(1));

  ASSERT_TRUE(cluster_.DrainDatacenter("eu").ok());

  ASSERT_TRUE(MovesTo("eu", "us"));
  EXPECT_THAT(Add("eu"), IsOkAndHolds(2));
  EXPECT_EQ(cluster_.DatacenterOf(cluster_.NodeOf({"tally", "x"}).value()), "us");
  ASSERT_TRUE(cluster_.UndrainDatacenter("eu").ok());
  EXPECT_TRUE(MovesTo("eu", "eu"));
}

}  // namespace
}  // namespace quern::testing
