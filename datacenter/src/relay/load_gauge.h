// A LoadGauge says how busy this process has been between its last two readings. It looks at the CPU
// time per worker, and at the messages that wait when a turn begins. The higher of the two counts.
// Members of one cluster are compared by the coarser LoadMeter (cluster/src/node/load_meter.h).
//
// Executor only.

#ifndef QUERN_DATACENTER_SRC_RELAY_LOAD_GAUGE_H_
#define QUERN_DATACENTER_SRC_RELAY_LOAD_GAUGE_H_

#include <cstdint>

#include "quern/runtime/clock.h"

namespace quern {
class System;
}

namespace quern::datacenter {

inline constexpr uint32_t kLoadMax = 100;

class LoadGauge {
 public:
  // `counts_cpu` is false in a simulation, whose nodes share one process.
  LoadGauge(const System& system, bool counts_cpu)
      : system_(system), counts_cpu_(counts_cpu), last_(Read()) {}

  // Returns the load since the last call, from 0 to kLoadMax.
  uint32_t Measure();

 private:
  struct Reading {
    Time at;
    Duration cpu{};
    uint64_t turns = 0;     // that were sampled
    uint64_t messages = 0;  // that waited when those began
  };

  Reading Read() const;

  const System& system_;
  const bool counts_cpu_;
  Reading last_;
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_RELAY_LOAD_GAUGE_H_
