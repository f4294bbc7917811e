// The shapes of messaging. RESULTS.md describes each.

#ifndef QUERN_BENCH_SHAPES_SHAPES_H_
#define QUERN_BENCH_SHAPES_SHAPES_H_

#include <string>
#include <vector>

#include "quern/bench/workload.h"

namespace quern::bench::shapes {

// In one process.
Outcome Topic(const Setup& setup);
Outcome Events(const Setup& setup);
Outcome Payloads(const Setup& setup);
Outcome Restarts(const Setup& setup);
Outcome Children(const Setup& setup);
Outcome Timers(const Setup& setup);
Outcome NestedAsks(const Setup& setup);

// Between two members of a cluster.
Outcome RemoteActorTells(const Setup& setup);
Outcome RemoteGrainTells(const Setup& setup);
Outcome RemoteKeyTells(const Setup& setup);
Outcome RemoteAsks(const Setup& setup);
Outcome RemoteFirstAsks(const Setup& setup);
Outcome RemoteNestedAsks(const Setup& setup);

// Runs the member that has the receivers.
[[noreturn]] void ServeReceivers(const std::vector<std::string>& arguments);

}  // namespace quern::bench::shapes

#endif  // QUERN_BENCH_SHAPES_SHAPES_H_
