// A randomized test of a simulated cluster, determined by one seed. It injects crashes, pauses,
// partitions, resets from live nodes, host names that are used twice, operators that take nodes down,
// false suspicions, message loss, late and repeated messages, a control plane that stalls,
// returns stale reads, drops events, loses answers, loses records or its last writes, or is recreated, nodes that
// leave or drain, and grains that passivate, while every node keeps asking grains. Then all faults
// end, and the cluster must converge to a correct state.
//
//   ChaosResult result = RunChaos(17);
//   EXPECT_EQ(result.violations, "") << "seed 17";

#ifndef QUERN_TESTING_SIM_CHAOS_H_
#define QUERN_TESTING_SIM_CHAOS_H_

#include <cstdint>
#include <map>
#include <string>

#include "quern/testing/sim_cluster.h"

namespace quern::testing {

struct ChaosOptions {
  Duration storm = std::chrono::seconds(12);
  Duration ask_every = std::chrono::milliseconds(10);
  Duration fault_every_max = std::chrono::milliseconds(700);
  uint64_t grains = 24;
  bool blind_saves = false;
  uint64_t nodes = 0;       // 0: two to five, by the seed
  bool store_loses = true;  // in two seeds of five, once; in a third, some records vanish
  // Adds long outages of the control plane for all nodes or a group, splits of the network, new nodes,
  // and restarts on other hosts.
  bool outages = false;
};

struct ChaosResult {
  std::string violations;
  uint64_t trace_hash = 0;
  uint64_t effects = 0;
  uint64_t activations = 0;
  uint64_t asks = 0;
  uint64_t answered = 0;
  uint64_t faults = 0;
  uint64_t views = 0;
  uint64_t duplicates = 0;  // acknowledged saves that built on the same state; also violations
  uint64_t duplicates_after_loss = 0;  // the same within a lease after lost writes; no violations
  // How often each kind of fault or move has really taken effect. All kinds are listed.
  std::map<std::string, uint64_t> happened;
};

// Returns the options of a storm that tests peer leases.
inline ChaosOptions OutageStorm(uint64_t nodes = 0) {
  return {.storm = std::chrono::seconds(40),
          .ask_every = std::chrono::milliseconds(80),
          .fault_every_max = std::chrono::seconds(3),
          .nodes = nodes,
          .outages = true};
}

ChaosResult RunChaos(uint64_t seed, const ChaosOptions& options = {});

}  // namespace quern::testing

#endif  // QUERN_TESTING_SIM_CHAOS_H_
