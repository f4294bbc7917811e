// A LoadMeter says how busy this process has been between its last two readings. The steps are coarse
// on purpose: among members that are about equally busy, the number of grains decides. Datacenters
// are compared by the finer LoadGauge (datacenter/src/relay/load_gauge.h).
//
// Executor only.

#ifndef QUERN_CLUSTER_SRC_NODE_LOAD_METER_H_
#define QUERN_CLUSTER_SRC_NODE_LOAD_METER_H_

#include <cstdint>

#include "quern/runtime/system.h"

namespace quern::cluster {

class LoadMeter {
 public:
  LoadMeter(const System& system, bool counts_cpu)
      : system_(system), counts_cpu_(counts_cpu), last_(Read()) {}

  // Returns LoadReply.pressure of cluster.proto. It reads anew at most twice per kLoadLifetime.
  uint32_t Pressure();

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
  uint32_t pressure_ = 0;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_LOAD_METER_H_
