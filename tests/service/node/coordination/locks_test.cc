#include <algorithm>
#include <numeric>
#include <vector>

#include "lock_world.h"
#include "quern/cluster/lock_limits.h"

namespace quern::testing::locks {
namespace {

using namespace std::chrono_literals;

using LockTest = LockWorld;

TEST_F(LockTest, OneGuardHoldsItAndEachGrantHasAHigherToken) {
  Start();
  LockGuard first = Lock(0).Acquire({.value = "audit"}).value();

  EXPECT_THAT(Lock(1).TryAcquire(), StatusIs(Code::kAborted, HasSubstr("held by node-0")));
  EXPECT_THAT(Lock(0).TryAcquire(), StatusIs(Code::kAborted, HasSubstr("a guard on this node")));
  EXPECT_THAT(Lock(2).Query()->holders,
              ElementsAre(LockHolder{"node-0", first.token(), 0, "audit"}));
  EXPECT_THAT(first.Release(), IsOk());
  const LockGuard second = Lock(1).TryAcquire().value();
  const LockGuard other = Lock(2, "y").TryAcquire().value();

  EXPECT_THAT(first.status(), StatusIs(Code::kFailedPrecondition, HasSubstr("released")));
  EXPECT_TRUE(first.lost().stop_requested());
  EXPECT_TRUE(second.held());
  EXPECT_GT(second.token(), first.token());
  EXPECT_GT(other.token(), second.token());
}

TEST_F(LockTest, AGuardReleasesWhenItIsDestroyedOrOverwritten) {
  Start();
  LockGuard guard = Lock(0).Acquire().value();

  guard = Lock(0, "y").Acquire().value();
  EXPECT_THAT(Lock(1).Acquire({.timeout = 50ms}), IsOk());
  EXPECT_THAT(Lock(2).Acquire({.timeout = 50ms}), IsOk());

  EXPECT_FALSE(Lock(1, "y").TryAcquire().ok());
}

TEST_F(LockTest, ASecondReleaseAndThatOfAnEmptyGuardLeaveTheNextHolderAlone) {
  Start();
  LockGuard first = Lock(0).Acquire().value();
  ASSERT_THAT(first.Release(), IsOk());
  const LockGuard second = Lock(0).Acquire().value();

  EXPECT_THAT(first.Release(), IsOk());
  EXPECT_THAT(LockGuard().Release(), IsOk());
  cluster().RunFor(1s);

  EXPECT_FALSE(LockGuard().held());
  EXPECT_TRUE(LockGuard().lost().stop_requested());
  EXPECT_THAT(second.status(), IsOk());
  EXPECT_THAT(Lock(1).TryAcquire(), StatusIs(Code::kAborted));
}

TEST_F(LockTest, AHundredWaitersGetItInTheOrderOfArrivalWithTwoWritesEach) {
  Start(5);
  LockGuard guard = Lock(0).Acquire().value();
  const std::unique_ptr<Random> random = SeededRandom(3);
  std::vector<Attempt> waiters;
  waiters.reserve(100);
  for (int i = 0; i < 100; ++i) waiters.push_back(Queue(static_cast<int>(random->Below(5))));
  EXPECT_EQ(Lock(1).Query()->waiters, 100u);
  const uint64_t before = Lock(0, "y").Acquire()->token().revision;

  for (const Attempt& waiter : waiters) {
    guard = LockGuard();
    guard = Finish(waiter, 25ms).value();  // far sooner than a waiter reads the lock by itself
  }

  EXPECT_LE(guard.token().revision - before, 2u * 100 + 1);
}

TEST_F(LockTest, AHolderThatAsksAgainAtOnceQueuesBehindTheOthers) {
  Start();
  LockGuard first = Lock(0).Acquire().value();
  const Attempt other = Queue(1);

  first = LockGuard();

  EXPECT_THAT(Lock(0).Acquire({.timeout = 1s}), StatusIs(Code::kDeadlineExceeded));
  EXPECT_THAT(Finish(other), IsOk());
}

TEST_F(LockTest, AWaiterThatGivesUpNamesTheHolderAndLeavesTheQueue) {
  Start();
  LockGuard guard = Lock(0).Acquire().value();
  const Attempt impatient = Queue(1, 1s);
  const Attempt patient = Queue(2);

  EXPECT_THAT(Finish(impatient, 1s),
              StatusIs(Code::kDeadlineExceeded, HasSubstr("lock \"x\": it is held by node-0")));
  guard = LockGuard();

  EXPECT_THAT(Finish(patient, 30ms), IsOk());
}

TEST_F(LockTest, CallersThatMostlyTimeOutKeepItBusyAndNoNodeStarves) {
  const auto grants_per_node = [&](int callers, Duration timeout) {
    Start();
    const auto grants = std::make_shared<std::vector<int>>(3);
    for (int i = 0; i < 3 * callers; ++i) {
      Go(i % 3, [lock = Lock(i % 3), grants, node = i % 3, timeout, i] {
        const std::unique_ptr<Random> random = SeededRandom(static_cast<uint64_t>(i));
        while (SleepFor(random->Below(20'000) * 1us).ok()) {
          const StatusOr<LockGuard> guard = lock.Acquire({.timeout = timeout});
          if (guard.ok() && SleepFor(2ms).ok()) ++(*grants)[node];
        }
      });
    }
    cluster().RunFor(
        15s);  // the callers of a node begin as one block of the queue, and spread slowly
    *grants = {0, 0, 0};
    cluster().RunFor(5s);
    return *grants;
  };
  const int patient = std::ranges::min(grants_per_node(8, 10s));

  EXPECT_THAT(grants_per_node(8, 50ms), ::testing::Each(::testing::Gt(patient / 3)));
  EXPECT_THAT(grants_per_node(64, 300ms), ::testing::Each(::testing::Gt(patient / 3)));
  EXPECT_THAT(grants_per_node(1, 20ms), ::testing::Each(::testing::Gt(patient / 3)));
}

TEST_F(LockTest, ATryWhoseTimeIsTooShortBlamesNoHolder) {
  Start();
  ASSERT_THAT(Lock(0).Acquire()->Release(), IsOk());

  EXPECT_THAT(Lock(0).TryAcquire({.timeout = 1us}),
              StatusIs(Code::kUnavailable, HasSubstr("timeout")));
}

TEST_F(LockTest, ZeroAndNegativeTimeoutsTryOnce) {
  Start();
  for (const Duration timeout : {Duration::zero(), Duration(-1s), Duration::min()}) {
    LockGuard guard = Lock(0).Acquire({.timeout = timeout}).value();
    const Time began = Now();

    EXPECT_THAT(Lock(1).Acquire({.timeout = timeout}), StatusIs(Code::kAborted));

    EXPECT_LT(Now() - began, 20ms);
    EXPECT_THAT(Lock(1).Query(timeout), IsOk());
    ASSERT_THAT(guard.Release(), IsOk());
  }
}

TEST_F(LockTest, AStopOfTheActorOrOfTheTokenEndsAWait) {
  Start();
  const LockGuard guard = Lock(0).Acquire().value();
  std::stop_source stop;
  const Attempt by_token = Begin(1, [lock = Lock(1), token = stop.get_token()] {
    return lock.Acquire({.timeout = kForEver, .stop = token});
  });
  const auto by_actor = std::make_shared<Attempt::element_type>();
  const auto actor =
      Go(2, [lock = Lock(2), by_actor] { by_actor->emplace(lock.Acquire({.timeout = kForEver})); });
  cluster().RunFor(1s);

  stop.request_stop();
  actor.Stop();

  EXPECT_THAT(Finish(by_token), StatusIs(Code::kCancelled));
  EXPECT_THAT(Finish(by_actor), StatusIs(Code::kCancelled));
  cluster().RunFor(1s);
  EXPECT_EQ(Lock(0).Query()->waiters, 0u);
}

TEST_F(LockTest, NamesOfAnyBytesAreDifferentLocks) {
  Start(2);
  std::string all_bytes(256, 0);
  std::iota(all_bytes.begin(), all_bytes.end(), 0);
  const std::vector<std::string> names = {"a",
                                          "A",
                                          "a.b",
                                          "a=2Eb",
                                          "*",
                                          ">",
                                          " ",
                                          "ü\n",
                                          all_bytes,
                                          {"\0", 1},
                                          std::string(cluster::kLockNameBytesMax, '\xff')};
  std::vector<LockGuard> guards;
  guards.reserve(names.size());

  for (const std::string& name : names) guards.push_back(Lock(0, name).TryAcquire().value());

  for (const std::string& name : names) {
    const Status taken = Lock(1, name).TryAcquire().status();
    EXPECT_THAT(taken, StatusIs(Code::kAborted));
    EXPECT_EQ(std::string(taken.message()).find_first_of(std::string("\n\0", 2)),
              std::string::npos);
  }
}

TEST_F(LockTest, WrongArgumentsAreNamed) {
  Start(1);
  const std::string name(cluster::kLockNameBytesMax + 1, 'n');
  const std::string value(cluster::kLockValueBytesMax + 1, 'v');
  const ClusterSemaphore two(system(0), "s", 2);

  EXPECT_THAT(Lock(0, "").Acquire(), StatusIs(Code::kInvalidArgument, HasSubstr("0 bytes")));
  EXPECT_THAT(Lock(0, name).Query(), StatusIs(Code::kInvalidArgument, HasSubstr("1 to 400")));
  EXPECT_THAT(Lock(0).Acquire({.value = value}),
              StatusIs(Code::kInvalidArgument, HasSubstr("512")));
  EXPECT_THAT(two.Acquire(3), StatusIs(Code::kInvalidArgument, HasSubstr("3 of 2 permits")));
  EXPECT_THAT(two.TryAcquire(0), StatusIs(Code::kInvalidArgument));
  EXPECT_THAT(ClusterSemaphore(system(0), "s", -1).Acquire(), StatusIs(Code::kInvalidArgument));
}

TEST(LockOutsideAClusterTest, APlainSystemIsRefusedAtOnce) {
  System system("plain");

  EXPECT_THAT(ClusterLock(system, "x").Acquire({.timeout = kForEver}),
              StatusIs(Code::kFailedPrecondition, HasSubstr("ClusterNode")));
  EXPECT_THAT(WaitForQuorum(system, kForEver), StatusIs(Code::kFailedPrecondition));
  EXPECT_FALSE(HasQuorum(system));
}

TEST_F(LockTest, ReadersShareItAndAWaitingWriterKeepsLaterReadersOut) {
  Start();
  LockGuard first = Lock(0).AcquireShared().value();
  LockGuard second = Lock(1).TryAcquireShared().value();
  const Attempt writer = Queue(2);
  const Attempt late = Begin(0, [lock = Lock(0)] { return lock.AcquireShared(); });
  const Attempt later = Begin(1, [lock = Lock(1)] { return lock.AcquireShared(); });

  EXPECT_THAT(Lock(1).TryAcquireShared(), StatusIs(Code::kAborted));
  ASSERT_THAT(first.Release(), IsOk());
  EXPECT_FALSE(Finish(writer).ok());
  ASSERT_THAT(second.Release(), IsOk());
  LockGuard writing = Finish(writer).value();
  EXPECT_FALSE(Finish(late).ok());
  ASSERT_THAT(writing.Release(), IsOk());

  const LockGuard reading = Finish(late).value();
  EXPECT_THAT(Finish(later), IsOk());
  EXPECT_GT(reading.token(), writing.token());
}

TEST_F(LockTest, ASemaphoreCountsPermitsAndTheLowestCapacityWins) {
  Start();
  const ClusterSemaphore here(system(0), "gpus", 4);
  const ClusterSemaphore there(system(1), "gpus", 4);
  LockGuard three = here.Acquire(3).value();

  EXPECT_THAT(there.TryAcquire(2), StatusIs(Code::kAborted));
  EXPECT_THAT(ClusterSemaphore(system(2), "gpus", 3).TryAcquire(), StatusIs(Code::kAborted));
  const LockGuard one = there.TryAcquire().value();
  EXPECT_THAT(ClusterSemaphore(system(2), "gpus", 9).TryAcquire(), StatusIs(Code::kAborted));
  EXPECT_EQ(here.Query()->holders.size(), 2u);
  ASSERT_THAT(three.Release(), IsOk());

  EXPECT_THAT(Lock(2, "gpus").TryAcquire(), StatusIs(Code::kAborted));
  EXPECT_THAT(there.TryAcquire(3), IsOk());
}

TEST_F(LockTest, MoreCallersThanTheQueueHasPlacesKeepTheirOrderAndLetOtherNodesIn) {
  Start(2);
  constexpr int kCallers = 3 * cluster::kLockQueuePerNodeMax;
  const auto order = std::make_shared<std::vector<int>>();
  const auto go = [&](int node, int id) {
    Go(node, [lock = Lock(node), order, id] {
      if (const auto guard = lock.Acquire({.timeout = kForEver}); guard.ok()) order->push_back(id);
    });
    cluster().RunFor(10ms);
  };
  LockGuard guard = Lock(0).Acquire().value();
  for (int id = 0; id < kCallers; ++id) go(0, id);
  go(1, -1);
  cluster().RunFor(50ms);

  guard = LockGuard();

  ASSERT_TRUE(cluster().RunUntil([&] { return order->size() == kCallers + 1; }));
  EXPECT_LE(std::ranges::find(*order, -1) - order->begin(), cluster::kLockQueuePerNodeMax);
  std::erase(*order, -1);
  EXPECT_TRUE(std::ranges::is_sorted(*order));
}

TEST_F(LockTest, HeldLocksCostNoWritesAndAreCounted) {
  Start(2);
  std::vector<LockGuard> guards;
  guards.reserve(500);
  for (int i = 0; i < 500; ++i) guards.push_back(Lock(0, std::to_string(i)).Acquire().value());
  const Attempt waiter = Begin(0, [lock = Lock(0, "7")] { return lock.Acquire({.timeout = 1h}); });
  const LockGuard before = Lock(1, "before").Acquire().value();

  cluster().RunFor(5min);

  // The first use of a name creates its record, and then writes the grant.
  EXPECT_EQ(Lock(1, "after").Acquire()->token().revision, before.token().revision + 2);
  EXPECT_TRUE(std::ranges::all_of(guards, &LockGuard::held));
  const MetricsSnapshot metrics = system(0).Metrics();
  EXPECT_EQ(metrics.Value(metric_names::kLocksHeld), 500);
  EXPECT_EQ(metrics.Value(metric_names::kLockWaiters), 1);
  EXPECT_EQ(metrics.Value(metric_names::kLockGrants), 500);
  EXPECT_EQ(metrics.Value(metric_names::kLocksLost), 0);
}

TEST_F(LockTest, ABurstForManyLocksHasFewCallsUnderWay) {
  Start(1);
  constexpr int kLocks = 10 * cluster::kLockCallsMax;
  cluster().store().SetLatency(5ms, 5ms);
  const auto granted = std::make_shared<int>(0);
  const Time began = Now();

  for (int i = 0; i < kLocks; ++i) {
    Go(0,
       [lock = Lock(0, std::to_string(i)), granted] { *granted += lock.Acquire().ok() ? 1 : 0; });
  }

  EXPECT_TRUE(cluster().RunUntil([&] { return *granted == kLocks; }, 1s));
  EXPECT_GE(Now() - began, 10 * 3 * 10ms);  // ten windows of two reads and a write
}

TEST_F(LockTest, AGateWithTheLockAdmitsOnlyTokensOfHolders) {
  Start(2);
  FenceGate gate;
  LockGuard first = Lock(0).Acquire().value();
  ASSERT_THAT(first.Release(), IsOk());
  const LockGuard second = Lock(0).Acquire().value();

  EXPECT_THAT(Lock(1).Admit(gate, {1, UINT64_MAX}),
              StatusIs(Code::kFailedPrecondition, HasSubstr("has not been granted")));
  EXPECT_THAT(Lock(1).Admit(gate, {2, 1}), StatusIs(Code::kFailedPrecondition));
  EXPECT_THAT(Lock(1).Admit(gate, {}), StatusIs(Code::kInvalidArgument));
  EXPECT_EQ(ReasonOf(Lock(1).Admit(gate, first.token())), Reason::kStaleEpoch);
  EXPECT_THAT(Lock(1).Admit(gate, second.token()), IsOk());
  SetOutage(true);
  EXPECT_THAT(Lock(1).Admit(gate, second.token()), IsOk());
}

TEST(FenceGateTest, ItAdmitsNoTokenBelowTheHighestAlsoAfterItWasStored) {
  FenceGate gate;
  ASSERT_THAT(gate.Admit({1, 900}), IsOk());
  ASSERT_THAT(gate.Admit({2, 5}), IsOk());
  std::string bytes;
  Codec<FenceGate>::Encode(gate, &bytes);
  FenceGate loaded;
  ASSERT_THAT(Codec<FenceGate>::Decode(bytes, &loaded), IsOk());

  EXPECT_THAT(loaded.Admit({2, 5}), IsOk());
  EXPECT_THAT(loaded.Admit({1, 901}), StatusIs(Code::kAborted, HasSubstr("2.5 has been admitted")));
  EXPECT_THAT(loaded.Admit({}), StatusIs(Code::kInvalidArgument));
}

TEST(FencingTokenTest, ItsTextIsReadBackAndSorts) {
  for (const FencingToken token : {FencingToken{1, 47}, {UINT64_MAX, UINT64_MAX}}) {
    EXPECT_THAT(FencingToken::Parse(token.ToString()), IsOkAndHolds(token));
    EXPECT_THAT(FencingToken::Parse(token.ToSortable()), IsOkAndHolds(token));
  }
  EXPECT_LT((FencingToken{1, 9}).ToSortable(), (FencingToken{1, 16}).ToSortable());
  EXPECT_LT((FencingToken{1, 1000}).ToSortable(), (FencingToken{2, 1}).ToSortable());
  for (const char* wrong : {"", ".", "1", "1.", "-1.2", "1.2.3", "1,2", "1.18446744073709551616"}) {
    EXPECT_THAT(FencingToken::Parse(wrong), StatusIs(Code::kInvalidArgument)) << wrong;
  }
}

}  // namespace
}  // namespace quern::testing::locks
