// Callers that ask grains, each of which saves 500 bytes before it answers. For one thread.

#ifndef QUERN_BENCH_SAVES_LOAD_H_
#define QUERN_BENCH_SAVES_LOAD_H_

#include <memory>
#include <string>
#include <vector>

#include "quern/cluster_node.h"

namespace quern::bench {

inline constexpr int kSavedBytes = 500;

struct SaveLoad {
  const char* name;
  int grains;  // 0: a new grain per call
  int callers;
  bool held = false;   // the grains do not wait for their saves
  int64_t stride = 1;  // between the keys of the grains, which are numbers
};

struct SaveResult {
  double per_second = 0;
  double p50_ms = 0;
  double p99_ms = 0;
  double syncs_per_call =
      0;  // flushes of the whole disk; negative if the kernel does not count them
  int failed = 0;
};

// Returns the options of a node that hosts the grains.
ClusterNodeOptions NodeOptions(const std::string& cluster);

// Spreads the callers over the nodes. `folder` is on the disk of the store. Blocks the thread.
SaveResult RunSaves(const std::vector<std::unique_ptr<ClusterNode>>& nodes, const SaveLoad& load,
                    Duration length, const std::string& folder);

}  // namespace quern::bench

#endif  // QUERN_BENCH_SAVES_LOAD_H_
