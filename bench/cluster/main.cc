// Grains on the only node of a cluster. Measures what the directory, the lease and the epochs add
// to the cost of local calls.

#include <benchmark/benchmark.h>

namespace quern::bench {
void RegisterGrainBenchmarks();
}  // namespace quern::bench

int main(int argc, char** argv) {
  quern::bench::RegisterGrainBenchmarks();
  benchmark::Initialize(&argc, argv);
  if (benchmark::ReportUnrecognizedArguments(argc, argv)) return 2;
  benchmark::RunSpecifiedBenchmarks();
}
