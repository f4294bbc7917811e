#include <vector>

#include "lock_world.h"
#include "quern/cluster/embedded_control_plane.h"
#include "quern/testing/virtual_time.h"

namespace quern::testing::locks {
namespace {

using namespace std::chrono_literals;

using cluster::EmbeddedFate;
using cluster::Table;

struct SitterApi : Protocol<void(std::string)> {
  static constexpr std::string_view kKind = "sitter";
};

// Its handler waits for a lock, and then keeps it until it is told to stop. Without a name it sleeps
// for a minute, even if it is cancelled.
struct Sitter : Grain<SitterApi> {
  void On(const std::string& name, Context& context) {
    if (name.empty()) {
      FiberMutex mutex;
      const FiberMutexLock lock(mutex);
      FiberCondVar().WaitUntil(mutex, context.clock().Now() + 1min);
      return;
    }
    const auto guard = ClusterLock(context.system(), name).Acquire({.timeout = kForEver});
    if (guard.ok()) guard->HoldFor(kForEver).IgnoreError();
  }
};

class LockFaultTest : public LockWorld {
 protected:
  // Overwrites or deletes the record whose key ends so, as an operator might.
  void Damage(std::string_view key_end, const std::optional<std::string>& value) {
    VirtualTime time;
    const auto executor = time.NewExecutor();
    const auto plane = cluster().store().Connect("operator", *executor);
    const auto await_answers = [&] {
      cluster().RunFor(10ms);
      time.RunFor(10ms);
    };
    std::vector<cluster::Record> records;
    plane->List(Table::kControl, "test", 1s, [&](auto listed) { records = listed.value(); });
    await_answers();
    int applied = 0;
    const auto count = [&](const cluster::CasResult& result) {
      applied += result.outcome == cluster::CasOutcome::kApplied ? 1 : 0;
    };
    for (const cluster::Record& record : records) {
      if (!record.key.ends_with(key_end)) continue;
      value ? plane->Update(Table::kControl, record.key, *value, record.revision, 1s, count)
            : plane->Delete(Table::kControl, record.key, record.revision, 1s, count);
    }
    await_answers();
    ASSERT_EQ(applied, 1);
  }
};

TEST_F(LockFaultTest, TheLockOfACrashedNodeIsFreeWithinASecondAndAHalf) {
  Start();
  const LockGuard crashed = Lock(0).Acquire().value();
  const Attempt also_crashed = Queue(0);
  const Attempt next = Queue(1);

  cluster().Crash(0);

  EXPECT_GT(Finish(next, 1500ms).value().token(), crashed.token());
}

TEST_F(LockFaultTest, AHolderThatIsCutOffIsToldATenthOfTheLeaseBeforeTheNextGrant) {
  for (uint64_t seed = 1; seed <= 20 && !HasFailure(); ++seed) {
    Start(3, seed);
    const LockGuard guard = Lock(0).Acquire().value();
    Time told = kNever;
    const std::stop_callback on_loss(guard.lost(), [&] { told = Now(); });
    const Attempt next = Queue(1);
    cluster().RunFor(seed * 170ms);

    cluster().Isolate(0);

    ASSERT_THAT(Finish(next, 25s), IsOk());
    EXPECT_LE(told, Now() - 2s);
    EXPECT_THAT(guard.status(), StatusIs(Code::kAborted, HasSubstr("lease of node-0")));
    EXPECT_EQ(system(0).Metrics().Value(metric_names::kLocksLost), 1);
  }
}

TEST_F(LockFaultTest, APausedHolderKnowsOfItsLossBeforeItsNodeHasRun) {
  Start();
  LockGuard paused = Lock(0).Acquire().value();
  cluster().Pause(0);

  const LockGuard next = Lock(1).Acquire({.timeout = 25s}).value();

  EXPECT_FALSE(paused.held());
  cluster().Resume(0);
  EXPECT_THAT(paused.Release(), IsOk());
  EXPECT_THAT(Lock(0).Acquire({.timeout = 30s}), StatusIs(Code::kDeadlineExceeded));
  EXPECT_TRUE(next.held());
}

TEST_F(LockFaultTest, ALostGrantStaysLostAndKeepsOthersOutWhenItsNodeRecovers) {
  Start(1);
  LockGuard guard = Lock(0).Acquire().value();
  cluster().Pause(0);
  cluster().RunFor(1min);
  cluster().Resume(0);
  cluster().RunFor(5s);

  EXPECT_FALSE(guard.held());
  EXPECT_THAT(Lock(0).TryAcquire(), StatusIs(Code::kAborted));
  EXPECT_THAT(guard.Release(), IsOk());
  EXPECT_THAT(Lock(0).TryAcquire(), IsOk());
}

TEST_F(LockFaultTest, AWaitContinuesAcrossTheEvictionOfItsNode) {
  Start();
  LockGuard guard = Lock(0).Acquire().value();
  const Attempt waiter = Queue(1);

  cluster().Isolate(1);
  ASSERT_THAT(cluster().Settle(), IsOk());
  cluster().Heal();
  ASSERT_THAT(cluster().Settle(), IsOk());
  guard = LockGuard();

  EXPECT_THAT(Finish(waiter), IsOk());
}

TEST_F(LockFaultTest, APausedWaiterIsOvertakenAndQueuesAgain) {
  Start();
  LockGuard guard = Lock(0).Acquire().value();
  const Attempt paused = Queue(1);
  const Attempt next = Queue(2);
  cluster().Pause(1);

  guard = LockGuard();
  guard = Finish(next, 5s).value();
  cluster().Resume(1);
  EXPECT_FALSE(Finish(paused, 2s).ok());
  guard = LockGuard();

  EXPECT_THAT(Finish(paused), IsOk());
}

TEST_F(LockFaultTest, AWaiterThatNoMessageReachesFindsTheFreeLockItself) {
  Start();
  LockGuard guard = Lock(0).Acquire().value();
  const Attempt waiter = Queue(1);
  cluster().Partition({1});

  guard = LockGuard();

  EXPECT_THAT(Finish(waiter, 1500ms), IsOk());
}

TEST_F(LockFaultTest, AMinorityGetsNoGrantAndTheMajorityContinues) {
  Start(5);
  cluster().Isolate(3);
  cluster().Isolate(4);
  const Time began = Now();

  EXPECT_THAT(Lock(3).Acquire({.timeout = 5s}),
              StatusIs(Code::kUnavailable, HasSubstr("no quorum")));
  EXPECT_EQ(Now() - began, 5s);
  EXPECT_THAT(Lock(0).Acquire({.timeout = 20ms}), IsOk());
  EXPECT_THAT(Lock(4).Acquire({.timeout = 1min}), StatusIs(Code::kUnavailable));
  EXPECT_THAT(Lock(4).TryAcquire(), StatusIs(Code::kUnavailable));
  EXPECT_THAT(Lock(4).Query(), StatusIs(Code::kUnavailable));
}

TEST_F(LockFaultTest, ANodeThatLeavesTellsItsHoldersAndWaitsForThem) {
  Start();
  const auto events = std::make_shared<std::vector<std::string>>();
  Go(0, [lock = Lock(0), events] {
    const LockGuard guard = lock.Acquire().value();
    events->emplace_back(guard.HoldFor(kForEver).message());
    SleepFor(2s).IgnoreError();
    events->push_back("has cleaned up");
  });
  cluster().RunFor(1s);
  const Attempt on_leaver = Queue(0);
  Go(1, [lock = Lock(1), events] {
    if (lock.Acquire().ok()) events->push_back("next holder");
  });

  ASSERT_THAT(cluster().Stop(0), IsOk());

  EXPECT_THAT(*events, ElementsAre("lock \"x\": node-0 leaves its cluster", "has cleaned up",
                                   "next holder"));
  EXPECT_THAT(Finish(on_leaver), StatusIs(Code::kUnavailable, HasSubstr("leaves")));
  EXPECT_THAT(Lock(0).Acquire({.timeout = kForEver}), StatusIs(Code::kUnavailable));
}

TEST_F(LockFaultTest, AGuardThatIsNeverReleasedDelaysALeaveByAFifthOfTheLeaseAndOutlivesTheSystem) {
  Start();
  LockGuard guard = Lock(0).Acquire().value();
  const Time began = Now();

  ASSERT_THAT(cluster().Stop(0), IsOk());

  EXPECT_GE(Now() - began, 4s);
  EXPECT_LT(Now() - began, 5s);
  EXPECT_THAT(Lock(1).TryAcquire(), IsOk());
  cluster_.reset();
  EXPECT_THAT(guard.HoldFor(1h), StatusIs(Code::kAborted));
  EXPECT_THAT(guard.Release(), IsOk());
}

TEST_F(LockFaultTest, GrainsThatHoldOrWaitForEverDelayALeaveByOneTurn) {
  kinds_ = {KindOf<Sitter>({.placement = {.strategy = PlacementStrategy::kLocal}})};
  Start();
  const LockGuard elsewhere = Lock(1, "y").Acquire().value();
  for (const std::string name : {"x", "y"}) system(0).Grain<SitterApi>(name).Tell(name);
  cluster().RunFor(1s);
  const Attempt next = Queue(2);
  const Time began = Now();

  EXPECT_THAT(cluster().Stop(0), IsOk());

  EXPECT_LT(Now() - began, 3s);
  EXPECT_THAT(Finish(next), IsOk());
}

TEST_F(LockFaultTest, ALeaveThatTimesOutNamesTheGrainThatHasNotEnded) {
  kinds_ = {KindOf<Sitter>()};
  Start(1);
  system(0).Grain<SitterApi>("sleeper").Tell(std::string());
  cluster().RunFor(1s);

  EXPECT_THAT(cluster().Stop(0), StatusIs(Code::kDeadlineExceeded, HasSubstr("sitter/sleeper")));
}

TEST_F(LockFaultTest, AHolderKeepsItsLockThroughTenMinutesWithoutTheControlPlane) {
  outage_max_ = 1h;
  Start();
  LockGuard guard = Lock(0).Acquire().value();
  const Attempt waiter = Queue(1);

  SetOutage(true);
  cluster().RunFor(10min);
  SetOutage(false);
  cluster().RunFor(1min);

  EXPECT_THAT(guard.status(), IsOk());
  guard = LockGuard();
  EXPECT_THAT(Finish(waiter), IsOk());
}

TEST_F(LockFaultTest, ALongLeaseSlowsNeitherWaitersNorALeave) {
  lease_ = 24h;
  Start();
  LockGuard guard = Lock(0).Acquire().value();
  const Attempt paused = Queue(1);
  const Attempt next = Queue(2);
  cluster().Pause(1);

  guard = LockGuard();
  guard = Finish(next, 5s).value();
  cluster().Resume(1);
  const Time began = Now();

  EXPECT_THAT(cluster().Stop(2), IsOk());
  EXPECT_LT(Now() - began, 11s);
}

TEST_F(LockFaultTest, EachFateOfEachWriteLeavesOneHolderAndNoLeak) {
  for (const EmbeddedFate fate : {EmbeddedFate::kUnsent, EmbeddedFate::kAppliedUnanswered,
                                  EmbeddedFate::kLost, EmbeddedFate::kAppliedLate}) {
    Start();
    const auto harm = [&](int node) {
      cluster().store().NextMutations(TestCluster::NameOf(node), fate, 2);
    };
    harm(0);
    LockGuard first = Lock(0).Acquire().value();
    harm(1);
    const Attempt waiter = Queue(1);
    EXPECT_FALSE(Finish(waiter, 4s).ok());
    harm(0);
    harm(1);
    ASSERT_THAT(first.Release(), IsOk());
    LockGuard second = Finish(waiter, 5s).value();
    cluster().RunFor(10s);

    EXPECT_THAT(Lock(2).Query()->holders, ElementsAre(LockHolder{"node-1", second.token()}));
    EXPECT_GT(second.token(), first.token());
    ASSERT_THAT(second.Release(), IsOk());
    EXPECT_THAT(Lock(2).TryAcquire(), IsOk());
  }
}

TEST_F(LockFaultTest, AGrantThatArrivesAfterItsCallerGaveUpIsTakenBack) {
  for (const EmbeddedFate fate : {EmbeddedFate::kAppliedUnanswered, EmbeddedFate::kAppliedLate}) {
    Start();
    cluster().store().NextMutations("node-0", fate);

    EXPECT_THAT(Lock(0).Acquire({.timeout = 100ms}), StatusIs(Code::kUnavailable));
    cluster().RunFor(10s);

    EXPECT_THAT(Lock(1).TryAcquire(), IsOk());
  }
}

TEST_F(LockFaultTest, TheControlPlaneMayGoAwayAtEachStep) {
  for (Duration after = 0ms; after < 30ms && !HasFailure(); after += 700us) {
    Start();
    const auto inside = std::make_shared<int>(0);
    const auto done = std::make_shared<int>(0);
    for (int node = 0; node < 3; ++node) {
      Go(node, [lock = Lock(node), inside, done] {
        LockGuard guard = lock.Acquire({.timeout = 1min}).value();
        EXPECT_EQ(++*inside, 1);
        SleepFor(1ms).IgnoreError();
        --*inside;
        *done += guard.Release(1min).ok() ? 1 : 0;
      });
    }
    cluster().RunFor(after);

    SetOutage(true);
    cluster().RunFor(5s);
    SetOutage(false);

    EXPECT_TRUE(cluster().RunUntil([&] { return *done == 3; }, 10s)) << after.count();
    cluster().RunFor(1s);  // a write of the queue may still be repeated after the outage
    EXPECT_THAT(Lock(0).TryAcquire(), IsOk());
  }
}

TEST_F(LockFaultTest, AReleaseDuringAnOutageIsWrittenAfterIt) {
  Start();
  LockGuard guard = Lock(0).Acquire().value();
  SetOutage(true);

  EXPECT_THAT(guard.Release(1s), StatusIs(Code::kUnavailable, HasSubstr("keeps trying")));
  SetOutage(false);

  EXPECT_THAT(Lock(1).Acquire({.timeout = 1s}), IsOk());
}

TEST_F(LockFaultTest, StaleReadsGrantNothing) {
  Start();
  cluster().store().ServeStaleReads("node-1", true);
  const LockGuard guard = Lock(0).Acquire().value();

  EXPECT_THAT(Lock(1).Acquire({.timeout = 3s}), StatusIs(Code::kUnavailable));

  EXPECT_THAT(Lock(2).Query()->holders, ElementsAre(LockHolder{"node-0", guard.token()}));
}

TEST_F(LockFaultTest, ACorruptRecordIsReportedUntilItIsDeletedAndACorruptQueueIsReplaced) {
  Start();
  LockGuard guard = Lock(0).Acquire().value();
  const Attempt waiter = Queue(1);
  Damage(".lock_queue.x", "\xff\xff");
  guard = LockGuard();
  guard = Finish(waiter, 2s).value();

  Damage(".lock.x", "\xff\xff");

  EXPECT_THAT(Lock(1).Acquire(), StatusIs(Code::kDataLoss, HasSubstr("quern repair")));
  EXPECT_THAT(guard.status(), StatusIs(Code::kAborted, HasSubstr("overwritten")));
  Damage(".lock.x", std::nullopt);
  cluster().RunFor(1s);
  EXPECT_GT(Lock(1).Acquire().value().token(), guard.token());
}

TEST_F(LockFaultTest, AHolderWhoseRecordWasDeletedCanStillRelease) {
  Start();
  LockGuard guard = Lock(0).Acquire().value();

  Damage(".lock.x", std::nullopt);

  EXPECT_THAT(guard.Release(), IsOk());
  EXPECT_GT(Lock(1).TryAcquire().value().token(), guard.token());
}

// The three traces that a model checker has found for locks that are granted by the peers in view.

TEST_F(LockFaultTest, NodesThatAskWhileTheyStartDoNotAllGetIt) {
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    Start(1, seed);
    cluster().Crash(0);
    std::vector<Attempt> attempts;
    for (int i = 0; i < 3; ++i) {
      const int node = cluster().Add();
      attempts.push_back(std::make_shared<Attempt::element_type>());
      Go(node, [lock = Lock(node), attempt = attempts.back()] {
        attempt->emplace(lock.Acquire({.timeout = 1min}));
      });
    }

    cluster().RunFor(2min);

    EXPECT_EQ(std::ranges::count_if(attempts, [](const Attempt& a) { return a->value().ok(); }), 1);
  }
}

TEST_F(LockFaultTest, AReleaseThatArrivesLateLeavesANewGrantAlone) {
  for (const int next : {0, 1}) {
    Start();
    LockGuard first = Lock(0).Acquire().value();
    cluster().store().NextMutations("node-0", EmbeddedFate::kAppliedLate);
    ASSERT_THAT(first.Release(), IsOk());  // by its second attempt
    const LockGuard second = Lock(next).Acquire().value();

    cluster().RunFor(10s);

    EXPECT_TRUE(second.held());
    EXPECT_THAT(Lock(2).TryAcquire(), StatusIs(Code::kAborted));
  }
}

TEST_F(LockFaultTest, TwoLaterNodesThatSeeOnlyEachOtherGetItOnlyAfterTheHolder) {
  expected_members_ = 3;
  Start(1);
  const LockGuard guard = Lock(0).Acquire().value();
  cluster().Add();
  cluster().Add();
  ASSERT_THAT(cluster().Settle(), IsOk());
  cluster().Partition({1, 2});

  for (const int node : {1, 2}) {
    EXPECT_THAT(Lock(node).Acquire({.timeout = 7s, .require_quorum = true}),
                StatusIs(Code::kDeadlineExceeded, HasSubstr("held by node-0")));
  }
  EXPECT_TRUE(guard.held());

  // The partition lasts, so the holder is evicted.
  EXPECT_THAT(Lock(1).Acquire({.timeout = 1min, .require_quorum = true}), IsOk());
  EXPECT_FALSE(guard.held());
}

TEST_F(LockFaultTest, TheEndOfItsSystemEndsGrantsAndRefusesCallsOfANodeThatStaysAMember) {
  Start();
  LockGuard guard = Lock(0).Acquire().value();

  system(0).Stop();
  cluster().Add();  // the node gets further views
  ASSERT_THAT(cluster().Settle(), IsOk());

  EXPECT_THAT(guard.status(), StatusIs(Code::kAborted, HasSubstr("the System has stopped")));
  EXPECT_TRUE(guard.lost().stop_requested());
  EXPECT_THAT(Lock(0, "y").Acquire(), StatusIs(Code::kUnavailable, HasSubstr("has stopped")));
  EXPECT_THAT(Lock(1).TryAcquire(), StatusIs(Code::kAborted));
  guard = {};
  EXPECT_THAT(Lock(1).Acquire(), IsOk());
}

}  // namespace
}  // namespace quern::testing::locks
