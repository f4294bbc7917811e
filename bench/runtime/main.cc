// Single operations of local actors and grains with two workers. Whole workloads are in
// bench/workloads.

#include <benchmark/benchmark.h>

#include "suite.h"

int main(int argc, char** argv) {
  namespace bench = quern::bench;
  bench::RegisterTellBenchmarks();
  bench::RegisterAskBenchmarks();
  bench::RegisterSpawnBenchmarks();
  bench::RegisterGrainBenchmarks();
  bench::RegisterTimerBenchmarks();
  benchmark::Initialize(&argc, argv);
  if (benchmark::ReportUnrecognizedArguments(argc, argv)) return 2;
  benchmark::RunSpecifiedBenchmarks();
}
