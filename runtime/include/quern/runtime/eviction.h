// Eviction bounds the number of actors in a system: above the limit, the least useful ones are
// stopped.
//
//   quern::EvictionOptions eviction{
//       .limit = 100'000, .policy = quern::EvictionPolicy::kLeastRecentlyUsed, .percentage = 5};
//   quern::System system(quern::SystemOptions{.name = "shop", .eviction = eviction});
//
// The actors are counted at every interval `every` of the system's clock. If there are more than
// `limit`, the surplus is asked to stop, or `percentage` of all actors if that is more. A candidate
// has no children, because they would stop with it; it is neither suspended nor stopping, and has
// not paused its passivation. An actor with messages waiting when its turn comes is spared this
// time. Each one stops on its own turn and loses no message, with an ActorEvicted event before the
// ActorStopped. Routers and the routees that they spawn are spared. Activity is measured to 100 ms.
// Quern's own actors, such as those of subscriptions and producers, are neither counted nor stopped.
//
// Grains are bounded by memory, and by default: near the limit of the process, idle grains end early,
// and then new ones are refused (docs/operate/memory.md).

#ifndef QUERN_RUNTIME_EVICTION_H_
#define QUERN_RUNTIME_EVICTION_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>

#include "quern/runtime/clock.h"

namespace quern {

enum class EvictionPolicy : uint8_t {
  kLeastRecentlyUsed,    // LRU
  kLeastFrequentlyUsed,  // LFU: the fewest messages handled since the start
  kMostRecentlyUsed,     // MRU
};

struct EvictionOptions {
  size_t limit = 0;  // 0: no eviction of actors, at no cost
  EvictionPolicy policy = EvictionPolicy::kLeastRecentlyUsed;
  int percentage = 0;  // of all actors; clamped to 0 to 100
  Duration every = std::chrono::seconds(1);

  // The bytes of memory that the whole process may use; at least 32 MiB. 0: the lowest limit of its
  // cgroups, RLIMIT_AS, RLIMIT_DATA and the machine. For a ClusterNode: QUERN_MEMORY_MAX=4GiB
  size_t memory_max = 0;
  // For tests: returns the bytes in use, in place of the kernel's figure. It needs `memory_max`, of any
  // size, and is called on workers. Without it, a StepSystem or TestCluster has no bound on memory.
  std::function<size_t()> memory_used = nullptr;
};

}  // namespace quern

#endif  // QUERN_RUNTIME_EVICTION_H_
