// The messages and the next activation of a grain that ends on a cluster.

#include <algorithm>
#include <stdexcept>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/quern.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/test_cluster.h"

namespace quern::activation_end_test {

using namespace std::chrono_literals;
using testing::IsOk, testing::TestCluster;

struct Step {
  int32_t number = 0;
  int32_t last = 0;  // the grain tells itself the steps up to this one
  bool ends = false;
};
struct Throw {};
struct Nap {};
struct JobApi : Protocol<void(Step), void(Throw), void(Nap)> {
  static constexpr std::string_view kKind = "job";
};

struct Job : Grain<JobApi> {
  explicit Job(std::vector<int>* its_steps) : steps(its_steps) {}

  // Fails once for each negative step.
  Status OnActivate() override {
    if (steps->empty() || steps->back() >= 0) return absl::OkStatus();
    steps->pop_back();
    return absl::UnavailableError("no database");
  }
  Status On(const Step& step) {
    steps->push_back(step.number);
    if (step.number < step.last) Self().Tell(Step{step.number + 1, step.last});
    if (step.ends) DeactivateSoon();
    return state.Save();
  }
  Status On(const Nap&, Context& context) { return context.Sleep(1h); }
  void On(const Throw&) { throw std::runtime_error("broken"); }
  void OnDeactivate(const Status& /*why*/) override { state.Save().IgnoreError(); }

  std::vector<int>* const steps;
  State<int64_t> state{this};
};

class ActivationEndTest : public ::testing::TestWithParam<uint64_t> {
 protected:
  ActivationEndTest() { cluster_.store().SetLatency(2ms, 5ms); }

  Ref<JobApi> job() { return cluster_.system(0).Grain<JobApi>(id_.key); }

  const GrainId id_{"job", std::to_string(GetParam())};
  std::vector<int> steps_;
  TestCluster cluster_{{.seed = GetParam(),
                        .nodes = 2,
                        .kinds = {KindOf<Job>({.idle_timeout = kNeverIdle,
                                               .placement = {.relocation = Relocation::kEager}},
                                              &steps_)}}};
};
INSTANTIATE_TEST_SUITE_P(Seeds, ActivationEndTest, ::testing::Range<uint64_t>(1, 7));

TEST_P(ActivationEndTest, ATellThatAGrainHasSentItselfFollowsItsMove) {
  ASSERT_THAT(job().Ask(Step{.number = 1, .last = 500}), IsOk());

  ASSERT_THAT(cluster_.Stop(cluster_.NodeOf(id_).value()), IsOk());
  ASSERT_LT(steps_.size(), 500);
  cluster_.RunFor(20s);

  EXPECT_EQ(steps_.size(), 500);
}

TEST_P(ActivationEndTest, AStopCancelsASleepingHandlerAsOnARealNode) {
  job().Tell(Nap{});
  job().Tell(Step{});
  cluster_.RunFor(1s);

  const Status stopped = cluster_.Stop(cluster_.NodeOf(id_).value());

  EXPECT_THAT(std::string(stopped.message()), ::testing::StartsWith("the stop has dropped 1 of"));
  EXPECT_EQ(steps_.size(), 1);
}

TEST_P(ActivationEndTest, TellsKeepTheirOrderAcrossDeactivations) {
  for (int i = 1; i <= 200; ++i) {
    job().Tell(Step{.number = i, .ends = i % 10 == 0});
    cluster_.RunFor(3ms);
  }
  cluster_.RunFor(20s);

  EXPECT_EQ(steps_.size(), 200);
  EXPECT_TRUE(std::ranges::is_sorted(steps_)) << ::testing::PrintToString(steps_);
}

TEST_P(ActivationEndTest, TellsOutlastActivationsThatAreUnavailable) {
  steps_ = {-1, -1, -1};

  for (int i = 1; i <= 3; ++i) job().Tell(Step{.number = i});
  cluster_.RunFor(20s);

  EXPECT_THAT(steps_, ::testing::ElementsAre(1, 2, 3));
}

TEST_P(ActivationEndTest, AnEagerGrainReturnsAfterAFailureButNotAfterItsOwnEnd) {
  ASSERT_FALSE(job().Ask(Throw{}).ok());
  steps_ = {-1, -1};
  cluster_.RunFor(20s);
  EXPECT_TRUE(cluster_.NodeOf(id_).has_value());

  ASSERT_THAT(job().Ask(Step{.ends = true}), IsOk());
  cluster_.RunFor(5s);
  EXPECT_FALSE(cluster_.NodeOf(id_).has_value());
}

TEST_P(ActivationEndTest, AnEagerGrainReturnsAfterItsMoveHasFailed) {
  ASSERT_THAT(job().Ask(Step{}), IsOk());
  const int host = cluster_.NodeOf(id_).value();
  steps_ = {-1, -1};

  ASSERT_THAT(cluster_.Drain(host), IsOk());
  cluster_.RunFor(20s);

  EXPECT_EQ(cluster_.NodeOf(id_), 1 - host);
}

TEST_P(ActivationEndTest, EagerGrainsSurviveDrainsOfAllNodesInQuickSuccession) {
  for (int key = 0; key < 20; ++key) {
    ASSERT_THAT(cluster_.system(0).Grain<JobApi>(std::to_string(key)).Ask(Step{}), IsOk());
  }

  for (int round = 0; round < 30; ++round) {
    for (const int node : {round % 2, 1 - round % 2})
      cluster_.Drain(node, 5ms + round * 1ms).IgnoreError();
    cluster_.RunFor(20ms);
    for (const int node : {0, 1}) ASSERT_THAT(cluster_.Undrain(node), IsOk());
  }
  cluster_.RunFor(30s);

  EXPECT_EQ(cluster_.system(0).CountGrains() + cluster_.system(1).CountGrains(), 20);
}

TEST_P(ActivationEndTest, AnEagerGrainReturnsAfterAnOutageHasFailedItsSave) {
  ASSERT_THAT(job().Ask(Step{}), IsOk());
  const std::string host = TestCluster::NameOf(cluster_.NodeOf(id_).value());
  cluster_.store().CutOff(host, true);
  ASSERT_FALSE(job().Ask(Step{}, 8s).ok());
  cluster_.RunFor(7s);

  cluster_.store().CutOff(host, false);
  cluster_.RunFor(20s);

  EXPECT_TRUE(cluster_.NodeOf(id_).has_value());
}

TEST_P(ActivationEndTest, AnEagerGrainReturnsAfterAClaimWithAnUnknownOutcome) {
  ASSERT_FALSE(job().Ask(Throw{}).ok());
  cluster_.RunFor(500ms);
  for (const char* node : {"node-0", "node-1"}) cluster_.store().SetFaultShares(node, {.lost = 1});
  cluster_.RunFor(9s);

  for (const char* node : {"node-0", "node-1"}) cluster_.store().SetFaultShares(node, {});
  cluster_.RunFor(20s);

  EXPECT_TRUE(cluster_.NodeOf(id_).has_value());
}

struct Selfish : Grain<JobApi> {
  explicit Selfish(std::vector<Status>* its_asks) : asks(its_asks) {}

  Status OnActivate() override {
    asks->push_back(Self().Ask(Nap{}));
    return absl::OkStatus();
  }
  void On(const Step&) { DeactivateSoon(); }
  void On(const Nap&) {}
  void On(const Throw&) {}
  void OnDeactivate(const Status& /*why*/) override { asks->push_back(Self().Ask(Nap{})); }

  std::vector<Status>* const asks;
};

TEST(ActivationCycleTest, AGrainThatAsksItselfInAHookIsRefusedAtOnce) {
  std::vector<Status> asks;
  TestCluster cluster({.nodes = 2, .kinds = {KindOf<Selfish>({}, &asks)}});

  ASSERT_THAT(cluster.system(0).Grain<JobApi>("a").Ask(Step{}), IsOk());
  cluster.RunFor(1s);

  ASSERT_EQ(asks.size(), 2);
  for (const Status& ask : asks) EXPECT_EQ(ReasonOf(ask), Reason::kAskCycle) << ask;
}

}  // namespace quern::activation_end_test
