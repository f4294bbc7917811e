#include "quern/testing/test_cluster.h"

#include <gmock/gmock.h>
#include <gtest/gtest-spi.h>
#include <gtest/gtest.h>

#include <string>

#include "quern/quern.h"
#include "quern/testing/probe.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/step_system.h"

namespace quern::testing {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

struct TallyApi : Protocol<int64_t(int64_t)> {
  static constexpr std::string_view kKind = "tally";
};

struct Tally : Grain<TallyApi> {
  explicit Tally(int* ended_in) : ended(ended_in) {}
  StatusOr<int64_t> On(const int64_t& amount) { return total.SaveThen(*total += amount); }
  void OnDeactivate(const Status&) override { ++*ended; }

  int* ended;
  State<int64_t> total{this};
};

struct Ticker : Actor<Protocol<void(int)>> {
  explicit Ticker(int* ticks_in) : ticks(ticks_in) {}
  void On(const int&) { ++*ticks; }

  int* ticks;
  TimerId timer = EveryAtFixedRate(1s, 0);
};

class TestClusterTest : public ::testing::Test {
 protected:
  // Each grain is placed on its first caller.
  TestClusterOptions Options() {
    return {
        .kinds = {KindOf<Tally>({.placement = {.strategy = PlacementStrategy::kLocal}}, &ended_)},
        .configure = [](int, ClusterNodeOptions& node) { node.log = LogLevel::kOff; }};
  }

  static StatusOr<int64_t> Add(TestCluster& cluster, int from) {
    return cluster.system(from).Grain<TallyApi>("x").Ask(int64_t{1});
  }

  const GrainId x_{"tally", "x"};
  int ended_ = 0;
  int ticks_ = 0;
};

TEST_F(TestClusterTest, AllNodesReachTheSameActivation) {
  TestCluster cluster(Options());
  EXPECT_EQ(cluster.NodeOf(x_), std::nullopt);

  EXPECT_THAT(Add(cluster, 1), IsOkAndHolds(1));
  EXPECT_THAT(Add(cluster, 2), IsOkAndHolds(2));
  EXPECT_THAT(Add(cluster, 0), IsOkAndHolds(3));

  EXPECT_EQ(cluster.NodeOf(x_), 1);
}

TEST_F(TestClusterTest, ACrashedNodeRunsNothingAndIsEvictedBeforeItsLeaseEnds) {
  TestCluster cluster(Options());
  ASSERT_THAT(Add(cluster, 1), IsOkAndHolds(1));
  ASSERT_TRUE(cluster.system(1).Spawn<Ticker>("ticker", &ticks_).ok());

  cluster.Crash(1);

  EXPECT_EQ(cluster.Settle(5s), absl::OkStatus());
  EXPECT_THAT(Add(cluster, 2), IsOkAndHolds(2));
  cluster.RunFor(1min);
  EXPECT_FALSE(cluster.IsRunning(1));
  EXPECT_FALSE(Add(cluster, 1).ok());
  EXPECT_EQ(ended_, 0);
  EXPECT_EQ(ticks_, 0);
}

TEST_F(TestClusterTest, AShortPauseStopsActorsAndMovesNothing) {
  TestCluster cluster(Options());
  ASSERT_THAT(Add(cluster, 1), IsOkAndHolds(1));
  ASSERT_TRUE(cluster.system(1).Spawn<Ticker>("ticker", &ticks_).ok());

  cluster.Pause(1);
  cluster.RunFor(3s);
  EXPECT_EQ(ticks_, 0);
  cluster.Resume(1);
  cluster.RunFor(1min);

  EXPECT_GE(ticks_, 60);
  EXPECT_EQ(cluster.NodeOf(x_), 1);
}

TEST_F(TestClusterTest, ANodeThatWasPausedBeyondItsLeaseJoinsAgain) {
  TestCluster cluster(Options());
  ASSERT_THAT(Add(cluster, 1), IsOkAndHolds(1));

  cluster.Pause(1);
  EXPECT_THAT(cluster.Settle(15s), StatusIs(absl::StatusCode::kDeadlineExceeded));
  ASSERT_EQ(cluster.Settle(), absl::OkStatus());
  EXPECT_THAT(Add(cluster, 2), IsOkAndHolds(2));
  cluster.Resume(1);

  ASSERT_EQ(cluster.Settle(), absl::OkStatus());
  EXPECT_THAT(Add(cluster, 1), IsOkAndHolds(3));
  EXPECT_EQ(cluster.NodeOf(x_), 2);
  EXPECT_EQ(ended_, 1);
}

TEST_F(TestClusterTest, APartitionEvictsTheSmallerSideUntilItHasHealed) {
  TestCluster cluster(Options());
  ASSERT_THAT(Add(cluster, 1), IsOkAndHolds(1));

  cluster.Partition({0});
  EXPECT_FALSE(Add(cluster, 0).ok());
  EXPECT_EQ(cluster.Settle(0s), absl::OkStatus());
  cluster.RunFor(40s);
  EXPECT_FALSE(cluster.Settle(1min).ok());
  EXPECT_THAT(Add(cluster, 1), IsOkAndHolds(2));
  cluster.Heal();

  EXPECT_EQ(cluster.Settle(), absl::OkStatus());
  EXPECT_THAT(Add(cluster, 0), IsOkAndHolds(3));
}

TEST_F(TestClusterTest, AnIsolatedNodeIsEvictedAndJoinsAgainAfterTheHealing) {
  TestCluster cluster(Options());
  ASSERT_THAT(Add(cluster, 1), IsOkAndHolds(1));

  cluster.Isolate(1);
  ASSERT_EQ(cluster.Settle(), absl::OkStatus());
  EXPECT_THAT(Add(cluster, 0), IsOkAndHolds(2));
  EXPECT_THAT(Add(cluster, 1), StatusIs(absl::StatusCode::kUnavailable));
  cluster.Heal();

  ASSERT_EQ(cluster.Settle(), absl::OkStatus());
  EXPECT_THAT(Add(cluster, 1), IsOkAndHolds(3));
}

TEST_F(TestClusterTest, StateSurvivesAStopAndARestartOfAllNodes) {
  TestCluster cluster(Options());
  ASSERT_THAT(Add(cluster, 1), IsOkAndHolds(1));

  for (int node = 0; node < 3; ++node) EXPECT_EQ(cluster.Stop(node), absl::OkStatus());
  EXPECT_EQ(ended_, 1);
  cluster.RunFor(1min);
  for (int node = 0; node < 3; ++node) cluster.Restart(node);

  ASSERT_EQ(cluster.Settle(), absl::OkStatus());
  EXPECT_THAT(Add(cluster, 0), IsOkAndHolds(2));
}

TEST_F(TestClusterTest, AnAddedNodeTakesTheGrainsOfADrainedOne) {
  TestClusterOptions options = Options();
  options.nodes = 1;
  TestCluster cluster(options);
  ASSERT_THAT(Add(cluster, 0), IsOkAndHolds(1));

  EXPECT_EQ(cluster.Add(), 1);
  EXPECT_THAT(cluster.Drain(1), StatusIs(absl::StatusCode::kFailedPrecondition));
  ASSERT_EQ(cluster.Settle(), absl::OkStatus());
  EXPECT_EQ(cluster.Drain(0), absl::OkStatus());

  EXPECT_THAT(Add(cluster, 0), IsOkAndHolds(2));
  EXPECT_EQ(cluster.NodeOf(x_), 1);
  EXPECT_EQ(cluster.Undrain(0), absl::OkStatus());
}

TEST_F(TestClusterTest, EachNodeGetsItsOwnOptions) {
  TestCluster cluster({.kinds = {KindOf<Tally>({.placement = {.role = "count"}}, &ended_)},
                       .configure = [](int node, ClusterNodeOptions& options) {
                         if (node == 2) options.roles = {"count"};
                       }});

  EXPECT_THAT(Add(cluster, 0), IsOkAndHolds(1));

  EXPECT_EQ(cluster.NodeOf(x_), 2);
}

TEST_F(TestClusterTest, ASaveWhoseAnswerIsLostCountsOnce) {
  TestCluster cluster(Options());
  ASSERT_THAT(Add(cluster, 1), IsOkAndHolds(1));
  const Time start = cluster.clock().Now();

  cluster.store().NextMutations(TestCluster::NameOf(1), cluster::EmbeddedFate::kAppliedUnanswered);

  EXPECT_THAT(Add(cluster, 0), IsOkAndHolds(2));
  EXPECT_GT(cluster.clock().Now() - start, 100ms);
}

TEST_F(TestClusterTest, AProbeRecordsTellsThatItHasNoAnswerForAndOutlivesACrash) {
  TestCluster cluster(Options());
  Probe<TallyApi> probe(cluster.system(2));

  probe.ref().Tell(int64_t{4});
  probe.ref().Tell(int64_t{5});

  probe.Expect<int64_t>(::testing::Eq(4));
  probe.Expect<int64_t>(::testing::Eq(5));
  cluster.Crash(2);
}

TEST_F(TestClusterTest, InvalidOptionsFailTheTest) {
  const TestClusterOptions options{
      .configure = [](int, ClusterNodeOptions& node) { node.labels = {"gpu"}; }};

  EXPECT_NONFATAL_FAILURE(TestCluster{options}, "is not of the form key=value");
}

TEST_F(TestClusterTest, AnExceptionPrintsTheSeed) {
  const auto fail = [](const auto&) { return StatusOr<int>(absl::AbortedError("no")).value(); };
  ::testing::internal::CaptureStdout();

  EXPECT_ANY_THROW(fail(TestCluster({.seed = 37})));
  EXPECT_ANY_THROW(fail(StepSystem({.seed = 38})));

  EXPECT_THAT(
      ::testing::internal::GetCapturedStdout(),
      ::testing::AllOf(HasSubstr("TestCluster of seed 37"), HasSubstr("StepSystem of seed 38")));
}

TEST_F(TestClusterTest, SettleSaysWhatIsMissing) {
  TestCluster cluster(Options());

  cluster.Pause(2);

  EXPECT_THAT(cluster.Settle(1s).ToString(), HasSubstr("node-0 has view"));
}

TEST_F(TestClusterTest, ANodeThatDoesNotExistTerminatesTheProgram) {
  EXPECT_DEATH(TestCluster(Options()).Crash(3), "node < size");
}

}  // namespace
}  // namespace quern::testing
