// The oracle of the storms on locks, and a client that reports to it.

#ifndef QUERN_TESTS_NODE_COORDINATION_LOCK_HISTORY_H_
#define QUERN_TESTS_NODE_COORDINATION_LOCK_HISTORY_H_

#include <algorithm>
#include <list>
#include <map>
#include <string>

#include "lock_world.h"

namespace quern::testing::locks {

inline constexpr int kCapacity = 3;

// A history of a lock is linearizable if the grants that are held at any instant fit together, and
// conflicting grants have their tokens in the order of time. Each call then takes effect at its return.
struct History {
  struct Grant {
    const LockGuard* guard;
    int permits;  // kCapacity + 1: exclusive
    const bool* crashed;
  };
  struct Key {
    std::list<Grant> inside;
    FencingToken highest;
    FencingToken highest_exclusive;
    FenceGate gate;
    int last_writer =
        0;  // the latest grant that has written, by the order in which they were seen held
  };

  std::list<Grant>::iterator Enter(Key& key, const Grant& grant) {
    ++grants;
    if (grant.guard->held()) {
      const bool exclusive = grant.permits > kCapacity;
      int others = 0;
      for (const Grant& other : key.inside) {
        if (other.guard->held() && !*other.crashed) others += other.permits;
      }
      EXPECT_TRUE(exclusive ? others == 0 : others + grant.permits <= kCapacity) << others;
      EXPECT_GT(grant.guard->token(), exclusive ? key.highest : key.highest_exclusive);
      key.highest = std::max(key.highest, grant.guard->token());
      if (exclusive) key.highest_exclusive = key.highest;
    }
    return key.inside.insert(key.inside.end(), grant);
  }

  void Append(Key& key, int writer, const FencingToken& token) {
    const bool is_stale = writer < key.last_writer;
    key.last_writer = std::max(key.last_writer, writer);
    stale_without_gate += is_stale ? 1 : 0;
    if (key.gate.Admit(token).ok() && is_stale) ++stale_behind_gate;
  }

  std::map<uint64_t, Key> keys;
  int grants = 0;
  int stale_without_gate = 0;
  int stale_behind_gate = 0;
  int clients = 0;
  bool over = false;
};

// Takes one of four locks, writes under it, and releases it.
inline void UseLock(System& system, History& history, Random& random, const bool& crashed,
                    LockScope scope = LockScope::kDatacenter) {
  using std::chrono::milliseconds, std::chrono::seconds;
  const uint64_t number = random.Below(4);
  const std::string name = std::to_string(number);
  const int permits = static_cast<int>(std::min<uint64_t>(1 + random.Below(8), kCapacity + 1));
  const Duration timeouts[] = {{}, milliseconds(3), milliseconds(300), seconds(40)};
  const LockOptions options{.timeout = timeouts[random.Below(4)]};
  StatusOr<LockGuard> guard =
      permits > kCapacity
          ? ClusterLock(system, name, scope).Acquire(options)
          : ClusterSemaphore(system, name, kCapacity, scope).Acquire(permits, options);
  if (!guard.ok() || history.over) return;
  History::Key& key = history.keys[number];
  const auto entry = history.Enter(key, {&*guard, permits, &crashed});
  const bool checked = guard->held();
  const int writer = history.grants;
  SleepFor(milliseconds(random.Below(300))).IgnoreError();
  if (checked && permits > kCapacity && !history.over) history.Append(key, writer, guard->token());
  key.inside.erase(entry);
  if (random.Below(2) == 0) guard->Release(seconds(random.Below(2))).IgnoreError();
}

}  // namespace quern::testing::locks

#endif  // QUERN_TESTS_NODE_COORDINATION_LOCK_HISTORY_H_
