// Clients compete for locks while nodes and the control plane fail, as a seed determines. The history is
// checked while it grows. QUERN_LOCK_SEEDS=FIRST-LAST runs other seeds than those of a normal test.

#include <algorithm>
#include <cstdlib>
#include <iostream>
#include <map>
#include <sstream>
#include <vector>

#include "../../../runtime/test_size.h"
#include "lock_history.h"
#include "lock_world.h"

namespace quern::testing::locks {
namespace {

using namespace std::chrono_literals;

constexpr int kNodes = 5;
constexpr int kClientsPerNode = 4;

class LockStormTest : public LockWorld {
 protected:
  void StartClients(int node, Random& random) {
    crashed_[node] = std::make_shared<bool>(false);
    for (int client = 0; client < kClientsPerNode; ++client) {
      Go(node, [&system = system(node), history = history_, crashed = crashed_[node],
                seed = random.Next()] {
        const std::unique_ptr<Random> own = SeededRandom(seed);
        while (!history->over && SleepFor(own->Below(1500) * 1ms).ok()) {
          UseLock(system, *history, *own, *crashed);
        }
      });
    }
  }

  void Harm(Random& random) {
    const int node = static_cast<int>(random.Below(kNodes));
    const std::string name = TestCluster::NameOf(node);
    switch (random.Below(9)) {
      case 0:
        cluster().Stop(node).IgnoreError();
        [[fallthrough]];
      case 1:
        *crashed_[node] = true;
        cluster().Restart(node);
        return StartClients(node, random);
      case 2:
      case 3:
        return cluster().Pause(node);
      case 4:
        return cluster().Isolate(node);
      case 5:
        return cluster().Partition({node});
      case 6:
        return cluster().store().Stall(name, true);
      case 7:
        return cluster().store().ServeStaleReads(name, true);
      default:
        return SetOutage(true);
    }
  }

  void Mend() {
    cluster().Heal();
    SetOutage(false);
    for (int node = 0; node < kNodes; ++node) {
      cluster().Resume(node);
      cluster().store().Stall(TestCluster::NameOf(node), false);
      cluster().store().ServeStaleReads(TestCluster::NameOf(node), false);
    }
  }

  void SetAnswersDropped(double share) {
    for (int node = 0; node < kNodes; ++node) {
      cluster().store().SetFaultShares(TestCluster::NameOf(node), {.unsent = share / 5,
                                                                   .applied_unanswered = share,
                                                                   .lost = share / 5,
                                                                   .applied_late = share / 5});
    }
  }

  void RunStorm(uint64_t seed) {
    Start(kNodes, seed);
    history_ = std::make_shared<History>();
    const std::unique_ptr<Random> random = SeededRandom(seed);
    SetAnswersDropped(seed % 2 == 0 ? 0.1 : 0);
    for (int node = 0; node < kNodes; ++node) StartClients(node, *random);
    for (int round = 0; round < 4; ++round) {
      cluster().RunFor(random->Below(8'000) * 1ms);
      for (uint64_t faults = 1 + random->Below(2); faults > 0; --faults) Harm(*random);
      cluster().RunFor(random->Below(random->Below(2) == 0 ? 3'000 : 60'000) * 1ms);
      Mend();
    }
    SetAnswersDropped(0);
    history_->over = true;
    ASSERT_THAT(cluster().Settle(), IsOk());
    cluster().RunFor(45s);

    for (int number = 0; number < 4; ++number) {
      EXPECT_THAT(Lock(0, std::to_string(number)).TryAcquire(), IsOk()) << "a lock has leaked";
    }
  }

  std::shared_ptr<History> history_;
  std::map<int, std::shared_ptr<bool>> crashed_;
};

TEST_F(LockStormTest, GrantsNeverOverlapAndOnlyAGateStopsAPausedHolder) {
  // Few seeds cause a stale write, so the short range for sanitizers is chosen to include one.
  uint64_t first = Rounds(1, 8);
  uint64_t last = Rounds(40, 10);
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
  EXPECT_GT(sum.grants, 100 * (last - first));
  EXPECT_GT(sum.stale_without_gate, 0);
  EXPECT_EQ(sum.stale_behind_gate, 0);
}

// The holder is paused at each step of the simulation between its call and its release.
TEST_F(LockStormTest, AHolderMayBePausedAtEachPointWhereItWaits) {
  history_ = std::make_shared<History>();
  bool had_finished = false;
  for (int steps = 0; !had_finished && !HasFailure(); ++steps) {
    Start(3);
    history_->keys.clear();
    const auto finished = std::make_shared<int>(0);
    const auto append = [history = history_, finished](const ClusterLock& lock) {
      LockGuard guard = lock.Acquire({.timeout = kForEver}).value();
      const int writer = ++history->grants;
      if (guard.held() && SleepFor(1ms).ok()) {
        history->Append(history->keys[0], writer, guard.token());
      }
      guard.Release().IgnoreError();
      ++*finished;
    };
    Go(0, [append, lock = Lock(0)] { append(lock); });
    int left = steps;
    cluster().RunUntil([&] { return left-- == 0; });
    had_finished = *finished == 1;

    cluster().Pause(0);
    Go(1, [append, lock = Lock(1)] { append(lock); });
    cluster().RunFor(25s);
    cluster().Resume(0);

    EXPECT_TRUE(cluster().RunUntil([&] { return *finished == 2; })) << steps;
  }

  EXPECT_GT(history_->stale_without_gate, 0);
  EXPECT_EQ(history_->stale_behind_gate, 0);
}

TEST_F(LockStormTest, FiftyTriesOnThreeKeysNeverOverlapWhileNodesJoinAndLeave) {
  Start(4);
  history_ = std::make_shared<History>();
  const auto compete = [&](int node) {
    ++history_->clients;
    Go(node, [&system = system(node), history = history_] {
      const bool crashed = false;
      for (uint64_t i = 0; i < 50; ++i) {
        const auto guard = ClusterLock(system, std::to_string(i % 3)).Acquire();
        if (!guard.ok()) break;
        History::Key& key = history->keys[i % 3];
        EXPECT_TRUE(key.inside.empty());
        const auto entry = history->Enter(key, {&*guard, kCapacity + 1, &crashed});
        SleepFor(20ms).IgnoreError();
        key.inside.erase(entry);
      }
      --history->clients;
    });
  };
  for (int node = 0; node < 4; ++node) compete(node);

  for (int round = 0; round < 4; ++round) {
    const int node = cluster().Add();
    compete(node);
    cluster().RunFor(300ms);
    ASSERT_THAT(cluster().Stop(node), IsOk());
  }

  ASSERT_TRUE(cluster().RunUntil([&] { return history_->clients == 0; }));
  EXPECT_GT(history_->grants, 4 * 50);
}

}  // namespace
}  // namespace quern::testing::locks
