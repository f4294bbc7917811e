#include <set>
#include <stdexcept>
#include <vector>

#include "../../../runtime/test_size.h"
#include "lock_world.h"
#include "quern/cluster/lock_limits.h"

namespace quern::testing::locks {
namespace {

using namespace std::chrono_literals;

// The scopes that have run in all nodes.
struct Reigns {
  std::vector<std::pair<int, FencingToken>> begun;
  std::set<int> running;
  std::vector<Status> results;  // of KeepLeading()
};

class ElectionTest : public LockWorld {
 protected:
  Election At(int node, std::string_view name = "e") { return {system(node), name}; }

  Ref<JobRunner::Api> Nominate(int node, const CampaignOptions& options = {}) {
    auto actor = Go(node, [election = At(node), reigns = reigns_, node, options] {
      const auto reign = [&](const LockGuard& term) {
        reigns->begun.emplace_back(node, term.token());
        reigns->running.insert(node);
        term.HoldFor(kForEver).IgnoreError();
        reigns->running.erase(node);
      };
      const Status ended = election.KeepLeading(reign, options);
      reigns->results.push_back(ended);
    });
    cluster().RunFor(50ms);
    return actor;
  }

  bool AwaitReign(size_t count, Duration limit) {
    return cluster().RunUntil([&] { return reigns_->begun.size() >= count; }, limit);
  }

  static std::string Next(LeaderObserver& observer, Duration timeout = 2s) {
    const StatusOr<LeaderEvent> event = observer.Next(timeout);
    if (!event.ok()) return absl::StatusCodeToString(event.status().code());
    return (event->kind == LeaderEvent::Kind::kElected ? "elected " : "lost ") + event->leader.node;
  }

  std::shared_ptr<Reigns> reigns_ = std::make_shared<Reigns>();
};

TEST_F(ElectionTest, AKilledLeaderIsLostBeforeOneWithAHigherTermIsElected) {
  Start(4);
  LeaderObserver observer = At(3).Observe();
  EXPECT_THAT(At(3).CurrentLeader(), StatusIs(Code::kNotFound));
  EXPECT_EQ(Next(observer), "DEADLINE_EXCEEDED");
  for (int node = 0; node < 3; ++node) Nominate(node, {.value = "port " + std::to_string(node)});
  EXPECT_EQ(Next(observer, 10ms), "elected node-0");

  cluster().Crash(0);

  EXPECT_EQ(Next(observer), "lost node-0");
  EXPECT_EQ(Next(observer), "elected node-1");
  EXPECT_EQ(Next(observer, 1min), "DEADLINE_EXCEEDED");
  ASSERT_EQ(reigns_->begun.size(), 2u);
  EXPECT_GT(reigns_->begun[1].second, reigns_->begun[0].second);
  EXPECT_THAT(At(1).CurrentLeader(),
              IsOkAndHolds(Leader{"node-1", reigns_->begun[1].second, "port 1", true}));
  EXPECT_THAT(Lock(2, "e").TryAcquire(), IsOk());
}

TEST_F(ElectionTest, ALeaderThatIsNoLongerEligibleStepsDownAndStandsAgainLater) {
  Start();
  const auto eligible = std::make_shared<std::set<int>>(std::set{0, 1, 2});
  for (int node = 0; node < 3; ++node) {
    Nominate(node, {.eligible = [eligible, node] { return eligible->contains(node); }});
  }
  LeaderObserver observer = At(0).Observe();
  EXPECT_EQ(Next(observer), "elected node-0");

  *eligible = {2};
  EXPECT_EQ(Next(observer), "lost node-0");
  cluster().RunFor(1s);
  EXPECT_EQ(Next(observer), "elected node-2");
  *eligible = {0};

  EXPECT_EQ(Next(observer), "lost node-2");
  EXPECT_EQ(Next(observer), "elected node-0");
  EXPECT_TRUE(AwaitReign(3, 100ms));
  EXPECT_THAT(At(1).Campaign({.timeout = 1s, .eligible = [] { return false; }}),
              StatusIs(Code::kDeadlineExceeded, HasSubstr("not eligible")));
}

TEST_F(ElectionTest, AStopOrALeaveEndsTheLoopAndHandsOver) {
  Start(4);
  std::stop_source stop;
  Nominate(0, {.stop = stop.get_token()});
  const auto second = Nominate(1);
  Nominate(2);
  Nominate(3);

  stop.request_stop();
  ASSERT_TRUE(AwaitReign(2, 50ms));
  second.Stop();
  ASSERT_TRUE(AwaitReign(3, 50ms));
  ASSERT_THAT(cluster().Stop(2), IsOk());

  EXPECT_THAT(reigns_->running, ElementsAre(3));
  EXPECT_THAT(reigns_->results, ElementsAre(StatusIs(Code::kCancelled), StatusIs(Code::kCancelled),
                                            StatusIs(Code::kUnavailable, HasSubstr("leaves"))));
}

TEST_F(ElectionTest, LeadResignsWhenItsWorkReturnsOrThrows) {
  Start();
  int runs = 0;

  EXPECT_THAT(At(0).Lead([&](const LockGuard&) { ++runs; }), IsOk());
  EXPECT_THAT(At(1).KeepLeading([&](const LockGuard&) { ++runs; }), IsOk());
  EXPECT_THROW(At(2).Lead([](const LockGuard&) { throw std::runtime_error("x"); }).IgnoreError(),
               std::runtime_error);

  EXPECT_EQ(runs, 2);
  EXPECT_THAT(At(0).Campaign({.timeout = 50ms}), IsOk());
}

TEST_F(ElectionTest, APausedLeaderIsStillNamedButNotHealthy) {
  Start();
  Nominate(0);
  EXPECT_EQ(At(1).HealthyLeader()->node, "node-0");
  EXPECT_TRUE(At(0).HealthyLeader()->is_this_node);

  cluster().Pause(0);

  EXPECT_THAT(At(1).HealthyLeader(1s), StatusIs(Code::kUnavailable, HasSubstr("node-0 is not")));
  EXPECT_EQ(At(1).CurrentLeader()->node, "node-0");
  ASSERT_THAT(cluster().Settle(), IsOk());
  EXPECT_THAT(At(1).HealthyLeader(), StatusIs(Code::kNotFound));
}

TEST_F(ElectionTest, ALeaderIsHealthyAsSoonAsOthersSeeIt) {
  Start();
  ASSERT_THAT(At(0).Campaign().value().Release(), IsOk());  // so the next write is the grant
  cluster().store().NextMutations("node-0", cluster::EmbeddedFate::kAppliedUnanswered);

  Nominate(0);

  EXPECT_TRUE(reigns_->begun.empty());
  EXPECT_THAT(At(1).HealthyLeader(), IsOk());
}

TEST_F(ElectionTest, AnObserverContinuesAcrossTheEvictionOfItsNode) {
  Start();
  Nominate(0);
  Nominate(1);
  LeaderObserver observer = At(0).Observe();
  EXPECT_EQ(Next(observer), "elected node-0");

  cluster().Isolate(0);
  EXPECT_EQ(Next(observer, 1min), "UNAVAILABLE");
  cluster().Heal();

  EXPECT_EQ(Next(observer, 1min), "lost node-0");
  EXPECT_EQ(Next(observer), "elected node-1");
  cluster().Crash(1);
  EXPECT_TRUE(AwaitReign(3, 2s));
  EXPECT_EQ(reigns_->begun.back().first, 0);
}

TEST_F(ElectionTest, ObserversBeyondTheWatchesAndWithDeafWatchesReadTheRecord) {
  Start(2);
  std::vector<LeaderObserver> observers;
  for (int i = 0; i <= cluster::kElectionWatchesMax; ++i) {
    observers.push_back(At(0, std::to_string(i)).Observe());
    ASSERT_EQ(Next(observers.back(), 50ms), "DEADLINE_EXCEEDED");
  }
  cluster().store().Deafen("node-0", true);

  for (int i = 0; i <= cluster::kElectionWatchesMax; ++i) {
    const LockGuard term = At(1, std::to_string(i)).Campaign().value();
    EXPECT_EQ(Next(observers[i]), "elected node-1");
  }
}

TEST_F(ElectionTest, TwoHundredKilledLeadersAreEachFollowedByOne) {
  for (uint64_t seed = 1; seed <= 10 && !HasFailure(); ++seed) {
    Start(3, seed);
    reigns_ = std::make_shared<Reigns>();
    for (int node = 0; node < 3; ++node) Nominate(node);

    for (size_t kills = 1; kills <= 20; ++kills) {
      const auto [leader, term] = reigns_->begun.back();
      cluster().Crash(leader);
      reigns_->running.erase(leader);
      ASSERT_TRUE(AwaitReign(kills + 1, 1500ms));
      EXPECT_GT(reigns_->begun.back().second, term);
      cluster().Restart(leader);
      ASSERT_THAT(cluster().Settle(), IsOk());
      Nominate(leader);
      EXPECT_EQ(reigns_->running.size(), 1u);
    }
  }
}

TEST_F(ElectionTest, NoSplitOfThreeToNineNodesHasTwoScopes) {
  for (int nodes = 3; nodes <= Rounds(9, 4) && !HasFailure(); ++nodes) {
    for (int cut = 1; cut < nodes; ++cut) {
      Start(nodes, static_cast<uint64_t>(cut));
      reigns_ = std::make_shared<Reigns>();
      std::vector<int> side;
      for (int node = 0; node < nodes; ++node) Nominate(node);
      for (int node = 0; node < cut; ++node) side.push_back(node);
      const auto two_run = [&] { return reigns_->running.size() > 1; };

      cluster().RunFor(3s);  // each lease then names the full view
      cluster().Partition(side);
      for (const int node : side) cluster().store().CutOff(TestCluster::NameOf(node), true);
      EXPECT_FALSE(cluster().RunUntil(two_run, 25s)) << cut << " of " << nodes;
      if (2 * cut < nodes) {
        EXPECT_THAT(reigns_->running, ElementsAre(::testing::Ge(cut)));
      }
      cluster().Heal();
      SetOutage(false);
      EXPECT_FALSE(cluster().RunUntil(two_run, 15s)) << cut << " of " << nodes;

      EXPECT_EQ(reigns_->running.size(), 1u) << cut << " of " << nodes;
      EXPECT_TRUE(
          std::ranges::is_sorted(reigns_->begun, {}, &std::pair<int, FencingToken>::second));
    }
  }
}

using QuorumTest = LockWorld;

TEST_F(QuorumTest, AMajorityWithThisNodeCountedIsOne) {
  const std::vector<int> sizes = {0, 1, 2, 2, 3, 3};
  for (expected_members_ = 0; expected_members_ <= 5; ++expected_members_) {
    Start(1);
    const int needed = sizes[expected_members_];
    EXPECT_EQ(QuorumSize(system(0)), needed);

    while (cluster().size() < needed) {
      EXPECT_FALSE(HasQuorum(system(0)));
      cluster().Add();
      ASSERT_THAT(cluster().Settle(), IsOk());
    }

    EXPECT_TRUE(HasQuorum(system(0)));
  }
}

TEST_F(QuorumTest, CallsThatRequireItWaitForItAndOthersDoNot) {
  expected_members_ = 3;
  Start(1);
  const LockOptions strict{.timeout = 1min, .require_quorum = true};

  EXPECT_THAT(WaitForQuorum(system(0), 1s), StatusIs(Code::kUnavailable, HasSubstr("1 of 3")));
  EXPECT_THAT(Lock(0).TryAcquire(strict), StatusIs(Code::kUnavailable, HasSubstr("needs 2")));
  EXPECT_THAT(Lock(0).TryAcquire(), IsOk());
  const Attempt waiter = Begin(0, [lock = Lock(0), strict] { return lock.Acquire(strict); });
  EXPECT_FALSE(Finish(waiter, 10s).ok());
  cluster().Add();

  EXPECT_THAT(WaitForQuorum(system(1), 10s), IsOk());
  EXPECT_THAT(Finish(waiter), IsOk());
}

TEST_F(QuorumTest, ItIsLostWithTheLeaseAndWithMembers) {
  expected_members_ = 3;
  Start(3);

  cluster().Isolate(0);
  ASSERT_THAT(cluster().Settle(), IsOk());
  EXPECT_FALSE(HasQuorum(system(0)));
  EXPECT_TRUE(HasQuorum(system(1)));
  ASSERT_THAT(cluster().Stop(2), IsOk());

  EXPECT_FALSE(HasQuorum(system(1)));
  EXPECT_FALSE(HasQuorum(system(2)));
}

}  // namespace
}  // namespace quern::testing::locks
