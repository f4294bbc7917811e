// Runs simulated clusters with random faults: quern_simulation_run [FIRST_SEED [COUNT [BUG [NODES [OUTAGES]]]]].
// Prints the violations of each seed, what has happened in all, and the number of broken seeds. Exits
// with 1 if there is any. BUG is the number of an injected fault (cluster/src/fault_injection.h), which
// some of the seeds should detect, or 0. NODES is 5 by default; with 0 the seed chooses two to five.
// With OUTAGES 1 the storms are those for peer leases.

#include <cstdint>
#include <cstdlib>
#include <iostream>
#include <map>
#include <string>

#include "fault_injection.h"
#include "quern/testing/sim_chaos.h"

int main(int argc, char** argv) {
  const auto argument = [&](int index, uint64_t otherwise) -> uint64_t {
    return argc > index ? std::strtoull(argv[index], nullptr, 10) : otherwise;
  };
  const uint64_t first = argument(1, 1);
  const uint64_t count = argument(2, 1000);
  quern::cluster::internal::injected =
      static_cast<quern::cluster::internal::ProtocolFault>(argument(3, 0));
  const quern::testing::ChaosOptions options =
      argument(5, 0) == 0 ? quern::testing::ChaosOptions{.nodes = argument(4, 5)}
                          : quern::testing::OutageStorm(argument(4, 5));
  uint64_t broken = 0;
  uint64_t effects = 0;
  uint64_t duplicates = 0;
  uint64_t after_loss = 0;
  std::map<std::string, uint64_t> happened;
  for (uint64_t seed = first; seed < first + count; ++seed) {
    const auto result = quern::testing::RunChaos(seed, options);
    const uint64_t done = seed - first + 1;
    if (done % 100 == 0) std::cerr << "[" << done << "/" << count << "] seeds\n";
    effects += result.effects;
    duplicates += result.duplicates;
    after_loss += result.duplicates_after_loss;
    for (const auto& [kind, times] : result.happened) happened[kind] += times;
    if (result.violations.empty()) continue;
    ++broken;
    std::cout << "seed " << seed << ":\n" << result.violations << std::flush;
  }
  for (const auto& [kind, times] : happened) std::cout << times << " " << kind << "\n";
  std::cout << after_loss << " duplicates within a lease after the store lost writes\n";
  std::cout << count << " seeds, " << effects << " effects, " << duplicates << " duplicates, "
            << broken << " broken\n";
  return broken == 0 ? 0 : 1;
}
