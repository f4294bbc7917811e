// A LoadMeter says how busy this process has been between its last two readings. It looks at the CPU
// time per worker, and at the messages that wait when a turn begins. Low memory outweighs both in
// Pressure(). Use one scale per meter.
//
// Owner only.

#ifndef QUERN_CLUSTER_INTERNAL_LOAD_METER_H_
#define QUERN_CLUSTER_INTERNAL_LOAD_METER_H_

#include <cstdint>

#include "quern/runtime/system.h"

namespace quern::cluster::internal {

class LoadMeter {
 public:
  static constexpr uint32_t kPercentMax = 100;

  // `counts_cpu` is false in a simulation, whose nodes share one process.
  LoadMeter(const System& system, bool counts_cpu)
      : system_(system), counts_cpu_(counts_cpu), last_(Read()) {}

  // Returns LoadReply.pressure of cluster.proto. The steps are coarse on purpose: among members that are
  // about equally busy, the number of grains decides. It reads anew at most twice per kLoadLifetime.
  uint32_t Pressure();

  // Returns the higher of the two loads since the last call. Datacenters are compared by it.
  uint32_t Percent();

 private:
  struct Reading {
    Time at;
    Duration cpu{};
    uint64_t turns = 0;     // that were sampled
    uint64_t messages = 0;  // that waited when those began
    uint32_t memory = 0;    // as MemoryPressure
  };
  struct Load {
    double cpu = 0;
    double depth = 0;
  };

  Reading Read() const;
  Load Measure(uint64_t turns_min);

  const System& system_;
  const bool counts_cpu_;
  Reading last_;
  uint32_t pressure_ = 0;
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_INTERNAL_LOAD_METER_H_
