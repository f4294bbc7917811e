// Locks and elections with LockScope::kGlobal, in three datacenters in virtual time.
// QUERN_LOCK_SEEDS=FIRST-LAST runs other seeds than those of a normal test.

#include <cstdlib>
#include <iostream>
#include <sstream>

#include "../../../runtime/test_size.h"
#include "lock_history.h"
#include "lock_world.h"

namespace quern::testing::locks {
namespace {

using namespace std::chrono_literals;
using ::testing::AllOf, ::testing::Ge, ::testing::Le;

constexpr LockScope kGlobal = LockScope::kGlobal;
constexpr int kGlobalNodes = 6;
constexpr int kEu = 0, kUs = 2, kAsia = 4;  // the first of their two nodes

class GlobalLockTest : public LockWorld {
 protected:
  void StartAll(uint64_t seed = 1, Duration round_trip = 40ms) {
    cluster_.reset();
    const auto configure = [seed](int, ClusterNodeOptions& node) {
      node.log = LogLevel::kOff;
      if (seed % 3 == 0) node.outage_max = 0s;  // one of two members can then evict the other
    };
    cluster_.emplace(TestClusterOptions{.seed = seed,
                                        .nodes = 2,
                                        .configure = configure,
                                        .datacenters = {"eu", "us", "asia"},
                                        .global_round_trip = round_trip},
                     std::source_location::current());
    cluster().ShiftWallClock(kUs, 24h);
    cluster().ShiftWallClock(kAsia + 1, -24h);
  }

  ClusterLock Global(int node) { return {system(node), "x", kGlobal}; }
  ClusterLock Local(int node) { return {system(node), "x", LockScope::kDatacenter}; }
  Attempt Wait(int node) {
    Attempt attempt =
        Begin(node, [lock = Global(node)] { return lock.Acquire({.timeout = kForEver}); });
    cluster().RunFor(500ms);
    return attempt;
  }

  // Returns how long it takes until `done`.
  Duration TimeUntil(const std::function<bool()>& done) {
    const Time began = Now();
    EXPECT_TRUE(cluster().RunUntil(done));
    return Now() - began;
  }
  Duration TimeUntilGranted(const Attempt& attempt) {
    return TimeUntil([&] { return attempt->has_value() && (*attempt)->ok(); });
  }

  // Lets near nodes take a lock in a loop, and returns how long a node needs to take and release it whose requests are 150 ms late.
  Duration TimeOfAFarWaiter(bool shared) {
    StartAll(1, 2ms);
    const auto acquire = [shared](const ClusterLock& lock) {
      return shared ? lock.AcquireShared({.timeout = kForEver})
                    : lock.Acquire({.timeout = kForEver});
    };
    for (const int node : {kEu, kEu + 1, kUs}) {
      Go(node, [acquire, lock = Global(node)] {
        for (auto guard = acquire(lock); guard.ok() && guard->HoldFor(5ms).ok();
             guard = acquire(lock)) {
          guard->Release().IgnoreError();
        }
      });
    }
    cluster().RunFor(1s);
    const Time began = Now();
    const auto done = std::make_shared<bool>(false);
    Go(kAsia, [acquire, done, lock = Global(kAsia)] {
      StatusOr<LockGuard> guard = acquire(lock);
      *done = guard.ok() && guard->HoldFor(1s).ok() && guard->Release().ok();
    });
    while (!*done && Now() - began < 20s) {
      cluster().global_store().Stall(TestCluster::NameOf(kAsia), true);
      cluster().RunFor(150ms);
      cluster().global_store().Stall(TestCluster::NameOf(kAsia), false);
    }
    return Now() - began - 1s;
  }
};

TEST_F(GlobalLockTest, AGlobalLockHasOneHolderAndALocalOneHasOnePerDatacenter) {
  StartAll();

  const LockGuard global = Global(kEu).TryAcquire({.value = "audit"}).value();

  EXPECT_THAT(Global(kUs).TryAcquire(),
              StatusIs(Code::kAborted, HasSubstr("global lock \"x\": it is held by node-0 in eu")));
  EXPECT_THAT(Global(kEu + 1).Acquire({.timeout = 3s}), StatusIs(Code::kDeadlineExceeded));
  EXPECT_THAT(Global(kAsia).Query().value().holders,
              ElementsAre(LockHolder{"node-0", global.token(), 0, "audit", "eu"}));
  const auto in_eu = Local(kEu).TryAcquire();
  EXPECT_THAT(in_eu, IsOk());
  EXPECT_THAT(Local(kUs).TryAcquire(), IsOk());
}

TEST_F(GlobalLockTest, WithDatacentersEachCallThatNamesNoScopeIsRefused) {
  StartAll();
  const auto is_refused = StatusIs(Code::kFailedPrecondition, HasSubstr("LockScope::kGlobal"));
  const Election election(system(kEu), "x");

  EXPECT_THAT(Lock(kEu).Acquire(), is_refused);
  EXPECT_THAT(Lock(kEu).TryAcquireShared(), is_refused);
  EXPECT_THAT(Lock(kEu).Query(), is_refused);
  EXPECT_THAT(ClusterSemaphore(system(kEu), "x", 2).Acquire(), is_refused);
  EXPECT_THAT(election.KeepLeading([](const LockGuard&) { ADD_FAILURE(); }), is_refused);
  EXPECT_THAT(election.CurrentLeader(), is_refused);
  EXPECT_THAT(LeaderObserver(system(kEu), "x").Next(), is_refused);
}

TEST_F(GlobalLockTest, WithoutDatacentersTheGlobalScopeIsTheClustersAndKeepsItsOwnNames) {
  Start(2);

  const LockGuard global = Global(0).Acquire().value();

  EXPECT_THAT(Global(1).TryAcquire(), StatusIs(Code::kAborted));
  const auto plain = Lock(1).TryAcquire();
  EXPECT_THAT(plain, IsOk());
  EXPECT_THAT(Local(0).TryAcquire(), StatusIs(Code::kAborted));
}

TEST_F(GlobalLockTest, WaitersOfAllDatacentersFollowInOrderWithRisingTokensThatAGateAdmits) {
  StartAll();
  LockGuard guard = Global(kEu).Acquire().value();
  std::vector<Attempt> waiters;
  for (const int node : {kAsia, kUs, kEu + 1, kAsia + 1}) waiters.push_back(Wait(node));
  FenceGate gate;

  for (const Attempt& next : waiters) {
    const FencingToken former = guard.token();
    ASSERT_THAT(guard.Release(), IsOk());
    EXPECT_LT(TimeUntilGranted(next), 300ms);
    guard = Finish(next).value();

    EXPECT_THAT(Global(kUs + 1).Admit(gate, guard.token()), IsOk());
    EXPECT_THAT(gate.Admit(former), StatusIs(Code::kAborted));
  }
}

TEST_F(GlobalLockTest, ASemaphoreCountsThePermitsOfAllDatacenters) {
  StartAll();
  const auto pool = [this](int node) { return ClusterSemaphore(system(node), "pool", 3, kGlobal); };

  const LockGuard two = pool(kEu).Acquire(2).value();
  const LockGuard one = pool(kUs).Acquire(1).value();

  EXPECT_THAT(pool(kAsia).TryAcquire(), StatusIs(Code::kAborted));
  EXPECT_EQ(pool(kAsia).Query().value().holders.size(), 2);
}

TEST_F(GlobalLockTest, AHolderInAnIsolatedDatacenterLosesTheLockBeforeAnotherGetsIt) {
  StartAll();
  const LockGuard old = Global(kEu).Acquire().value();
  const Attempt waiter = Wait(kUs);
  const Attempt cut_off = Wait(kEu + 1);

  cluster().IsolateDatacenter("eu");
  const Duration until_lost = TimeUntil([&] { return old.lost().stop_requested(); });
  const Duration margin = TimeUntilGranted(waiter);
  cluster().RunFor(10s);
  cluster().Heal();
  cluster().RunFor(10s);

  EXPECT_THAT(until_lost, AllOf(Ge(14s), Le(16s)));
  EXPECT_THAT(margin, AllOf(Ge(4s), Le(6s)));
  EXPECT_THAT(old.status(), StatusIs(Code::kAborted, HasSubstr("on global locks has ended")));
  EXPECT_FALSE(cut_off->has_value());
  ASSERT_THAT(Finish(waiter).value().Release(), IsOk());
  EXPECT_GT(Finish(cut_off, 2s).value().token(), old.token());
}

TEST_F(GlobalLockTest, CutsBetweenDatacentersAloneCostNoGrantAndOnlyDelayAHandover) {
  StartAll();
  LockGuard guard = Global(kEu).Acquire().value();
  const Attempt waiter = Wait(kUs);

  cluster().CutBetween("eu", "us");

  EXPECT_THAT(guard.HoldFor(1min), IsOk());
  ASSERT_THAT(guard.Release(), IsOk());
  EXPECT_LT(TimeUntilGranted(waiter), 1500ms);
}

TEST_F(GlobalLockTest, TheOwnDatacenterFreesTheLockOfACrashedHolderWithoutWaitingForItsLease) {
  StartAll();
  const LockGuard guard = Global(kEu).Acquire().value();
  const Attempt waiter = Wait(kUs);

  cluster().Crash(kEu);

  EXPECT_LT(TimeUntilGranted(waiter), 4s);
}

TEST_F(GlobalLockTest, AHolderThatItsClusterEvictsLosesTheLockAlthoughItRenewsItsSession) {
  StartAll(/*seed=*/3);
  const LockGuard guard = Global(kEu).Acquire().value();
  const Attempt waiter = Wait(kUs);

  cluster().Partition({kEu});
  cluster().store("eu").CutOff(TestCluster::NameOf(kEu), true);

  TimeUntil([&] { return !guard.held(); });
  EXPECT_THAT(TimeUntilGranted(waiter), AllOf(Ge(2s), Le(10s)));
}

TEST_F(GlobalLockTest, WaitersOfALostDatacenterDoNotEachCostATurn) {
  StartAll();
  const LockGuard guard = Global(kEu).Acquire().value();
  for (int i = 0; i < 8; ++i) Wait(kEu + i % 2);
  const Attempt waiter = Wait(kUs);

  cluster().CrashDatacenter("eu");

  EXPECT_THAT(TimeUntilGranted(waiter), AllOf(Ge(18s), Le(25s)));
}

TEST_F(GlobalLockTest, TriesThatAreFarApartFindOutThatTheHoldersDatacenterIsLost) {
  StartAll();
  const LockGuard guard = Global(kEu).Acquire().value();
  cluster().CrashDatacenter("eu");

  EXPECT_THAT(Global(kUs).TryAcquire(), StatusIs(Code::kAborted));
  cluster().RunFor(1min);

  EXPECT_THAT(Global(kUs).TryAcquire(), IsOk());
}

TEST_F(GlobalLockTest, TheLastNodeOfADatacenterFreesItsLocksWhenItLeaves) {
  StartAll();
  ASSERT_THAT(cluster().Stop(kEu + 1), IsOk());
  const LockGuard guard = Global(kEu).Acquire().value();

  ASSERT_THAT(cluster().Stop(kEu), IsOk());

  EXPECT_THAT(guard.status(), StatusIs(Code::kAborted, HasSubstr("leaves its cluster")));
  EXPECT_THAT(Global(kUs).TryAcquire(), IsOk());
}

TEST_F(GlobalLockTest, WithoutTheGlobalControlPlaneOnlyGlobalLocksFail) {
  StartAll();

  cluster().CutFromGlobalStore("eu");

  const auto unavailable = StatusIs(Code::kUnavailable, HasSubstr("the global control plane"));
  EXPECT_THAT(Global(kEu).TryAcquire(), unavailable);
  EXPECT_THAT(Global(kEu).Acquire({.timeout = 3s}), unavailable);
  EXPECT_THAT(Local(kEu).TryAcquire(), IsOk());
  cluster().Heal();
  EXPECT_THAT(Global(kEu).Acquire(), IsOk());
}

TEST_F(GlobalLockTest, ANodeRenewsOneSessionForAllItsLocksAndNoneWithoutThem) {
  StartAll();
  const auto writes_in_a_minute = [this] {
    const uint64_t before = cluster().GlobalWrites("test.0000000000000000.");
    cluster().RunFor(1min);
    return cluster().GlobalWrites("test.0000000000000000.") - before;
  };
  EXPECT_EQ(writes_in_a_minute(), 0);
  std::vector<LockGuard> guards;
  for (const char* name : {"a", "b", "c"})
    guards.push_back(ClusterLock(system(kEu), name, kGlobal).Acquire().value());

  EXPECT_EQ(writes_in_a_minute(), 30);
  guards.clear();
  cluster().RunFor(3s);

  EXPECT_EQ(writes_in_a_minute(), 0);
  EXPECT_THAT(Global(kEu).TryAcquire(), IsOk());
}

TEST_F(GlobalLockTest, NodesNearTheControlPlaneDoNotStarveAFarWriter) {
  EXPECT_LT(TimeOfAFarWaiter(/*shared=*/false), 5s);
}

TEST_F(GlobalLockTest, NodesNearTheControlPlaneDoNotStarveAFarReader) {
  EXPECT_LT(TimeOfAFarWaiter(/*shared=*/true), 6s);
}

TEST_F(GlobalLockTest, TheLeaderOfAllDatacentersIsSeenEverywhereAndReplacedAfterALoss) {
  StartAll();
  const auto election = [this](int node) { return Election(system(node), "x", kGlobal); };
  const LockGuard term = election(kEu).Campaign().value();
  const Attempt next = Begin(kUs, [us = election(kUs)] { return us.Campaign(); });
  LeaderObserver observer = election(kAsia).Observe();
  const Leader first{"node-0", term.token(), "", false, "eu"};
  EXPECT_THAT(election(kAsia).HealthyLeader(), IsOkAndHolds(first));
  EXPECT_EQ(observer.Next(5s).value().leader, first);

  cluster().CrashDatacenter("eu");

  EXPECT_THAT(election(kAsia).HealthyLeader(), StatusIs(Code::kUnavailable));
  EXPECT_EQ(observer.Next(30s).value().kind, LeaderEvent::Kind::kLost);
  EXPECT_EQ(observer.Next(30s).value().leader.datacenter, "us");
  EXPECT_GT(Finish(next, 1s).value().token(), term.token());
}

class GlobalLockStormTest : public GlobalLockTest {
 protected:
  void StartClients(int node, Random& random) {
    crashed_[node] = std::make_shared<bool>(false);
    // One client holds a lock until it loses it, so that each fault meets a holder.
    Go(node, [lock = Global(node), history = history_, crashed = crashed_[node]] {
      while (!history->over) {
        const StatusOr<LockGuard> guard = lock.Acquire({.timeout = 40s});
        if (history->over || (!guard.ok() && !SleepFor(1s).ok())) return;
        if (!guard.ok()) continue;
        History::Key& key = history->keys[4];
        const auto entry = history->Enter(key, {&*guard, kCapacity + 1, crashed.get()});
        while (!history->over && guard->HoldFor(1s).ok()) continue;
        key.inside.erase(entry);
      }
    });
    for (int client = 0; client < 2; ++client) {
      Go(node, [&system = system(node), history = history_, crashed = crashed_[node],
                seed = random.Next()] {
        const std::unique_ptr<Random> own = SeededRandom(seed);
        while (!history->over && SleepFor(own->Below(3000) * 1ms).ok())
          UseLock(system, *history, *own, *crashed, kGlobal);
      });
    }
  }

  // Every other fault hits the holder of the lock that is never released.
  int Victim(Random& random) {
    const int any = static_cast<int>(random.Below(2 * kGlobalNodes));
    for (const History::Grant& grant : history_->keys[4].inside) {
      for (int node = 0; node < kGlobalNodes && any >= kGlobalNodes; ++node) {
        if (grant.crashed == crashed_[node].get() && grant.guard->held()) return node;
      }
    }
    return any % kGlobalNodes;
  }

  void Harm(Random& random) {
    const int node = Victim(random);
    const std::string name = TestCluster::NameOf(node);
    const std::string datacenter = cluster().DatacenterOf(node);
    switch (random.Below(11)) {
      case 0:
        if (cluster().IsRunning(node)) cluster().Stop(node).IgnoreError();
        [[fallthrough]];
      case 1:
        *crashed_[node] = true;
        return cluster().Crash(node);
      case 2:
        for (const int member : cluster().NodesIn(datacenter)) *crashed_[member] = true;
        return cluster().CrashDatacenter(datacenter);
      case 3:
        return cluster().Pause(node);
      case 4:
        return cluster().IsolateDatacenter(datacenter);
      case 5:
        return cluster().CutFromGlobalStore(datacenter);
      case 6:
        return cluster().CutBetween(datacenter, cluster().DatacenterOf((node + 2) % kGlobalNodes));
      case 7:  // its cluster evicts it while it still renews its session
        cluster().Partition({node});
        return cluster().store(datacenter).CutOff(name, true);
      case 8:
        return cluster().global_store().Stall(name, true);
      case 9:
        return cluster().global_store().ServeStaleReads(name, true);
      default:
        return cluster().StallGlobalStore();
    }
  }

  void Mend(Random& random) {
    cluster().Heal();
    for (int node = 0; node < kGlobalNodes; ++node) {
      const std::string name = TestCluster::NameOf(node);
      cluster().store(cluster().DatacenterOf(node)).CutOff(name, false);
      cluster().global_store().Stall(name, false);
      cluster().global_store().ServeStaleReads(name, false);
      cluster().Resume(node);
      if (cluster().IsRunning(node)) continue;
      cluster().Restart(node);
      StartClients(node, random);
    }
  }

  void SetAnswersDropped(double share) {
    for (int node = 0; node < kGlobalNodes; ++node) {
      cluster().global_store().SetFaultShares(TestCluster::NameOf(node),
                                              {.unsent = share / 5,
                                               .applied_unanswered = share,
                                               .lost = share / 5,
                                               .applied_late = share / 5});
    }
  }

  void RunStorm(uint64_t seed) {
    StartAll(seed);
    history_ = std::make_shared<History>();
    const std::unique_ptr<Random> random = SeededRandom(seed);
    SetAnswersDropped(seed % 2 == 0 ? 0.1 : 0);
    for (int node = 0; node < kGlobalNodes; ++node) StartClients(node, *random);
    for (int round = 0; round < 4; ++round) {
      cluster().RunFor((2'000 + random->Below(8'000)) * 1ms);
      for (uint64_t faults = 1 + random->Below(2); faults > 0; --faults) Harm(*random);
      cluster().RunFor(random->Below(random->Below(4) == 0 ? 3'000 : 50'000) * 1ms);
      Mend(*random);
    }
    SetAnswersDropped(0);
    history_->over = true;
    ASSERT_THAT(cluster().Settle(), IsOk());
    cluster().RunFor(45s);

    for (const char* name : {"0", "1", "2", "3", "x"}) {
      EXPECT_THAT(ClusterLock(system(0), name, kGlobal).Acquire({.timeout = 30s}), IsOk())
          << "a lock has leaked";
    }
  }

  std::shared_ptr<History> history_;
  std::map<int, std::shared_ptr<bool>> crashed_;
};

TEST_F(GlobalLockStormTest, GrantsNeverOverlapAndTokensOnlyRise) {
  uint64_t first = 1;
  uint64_t last = Rounds(8, 2);
  if (const char* const seeds = std::getenv("QUERN_LOCK_SEEDS"); seeds != nullptr) {
    char dash = 0;
    std::istringstream(seeds) >> first >> dash >> last;
  }
  History sum;

  for (uint64_t seed = first; seed <= last && !HasFailure(); ++seed) {
    RunStorm(seed);
    sum.grants += history_->grants;
    sum.stale_without_gate += history_->stale_without_gate;
    sum.stale_behind_gate += history_->stale_behind_gate;
  }

  std::cout << sum.grants << " grants; " << sum.stale_without_gate
            << " stale writes without a gate\n";
  EXPECT_GT(sum.grants, 50 * (last - first));
  EXPECT_EQ(sum.stale_behind_gate, 0);
}

}  // namespace
}  // namespace quern::testing::locks
