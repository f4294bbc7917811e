// Runs storms over a channel, one per seed, and prints each promise that does not hold.
//
//   quern_channel_storm [SEEDS [FIRST [VALUES_PER_SEED]]]     by default 10 million values

#include <cstdlib>
#include <iostream>

#include "storm.h"

int main(int argc, char** argv) {
  const auto argument = [&](int index, uint64_t otherwise) -> uint64_t {
    return index < argc ? std::strtoull(argv[index], nullptr, 10) : otherwise;
  };
  const uint64_t first = argument(2, 1);
  quern::channel::StormReport total;
  for (uint64_t seed = first; seed < first + argument(1, 250); ++seed) {
    const quern::channel::StormReport report = quern::channel::RunStorm(seed, argument(3, 40'000));
    for (const std::string& line : report.broken) std::cout << line << std::endl;
    total.Add(report);
  }
  std::cout << total.ToString() << "\n";
  return total.broken.empty() && total.values > 0 ? 0 : 1;
}
