// A Plan lists the operations of a run before it begins, and the checksum that its receivers must
// report. The programs of the peers make the same plans (RESULTS.md).
//
// Plain values.

#ifndef QUERN_BENCH_SHAPES_PLAN_H_
#define QUERN_BENCH_SHAPES_PLAN_H_

#include <cstddef>
#include <cstdint>
#include <vector>

#include "quern/bench/workload.h"

namespace quern::bench::shapes {

inline constexpr int64_t kModulus = 999'983;  // a prime of six digits, which a figure can hold

// Returns one receiver's part of a checksum.
inline int64_t ChecksumOf(int64_t receiver, int64_t count, int64_t sum) {
  return (receiver + 1) * ((sum * 31 + count) % kModulus) % kModulus;
}

struct Operation {
  int32_t receiver = 0;
  int32_t value = 0;
  int32_t total = 0;   // the operations of this wave for this receiver
  bool first = false;  // of those
};

// The operations that are sent without waiting for their receivers.
struct Wave {
  std::vector<Operation> operations;
  int64_t receivers = 0;  // that get any
};

struct Plan {
  // Draws `setup.size` receivers and values. A receiver adds `extra` to each value.
  static Plan Scattered(const Setup& setup, int64_t extra);
  // As Scattered(), but each operation counts as 1, whatever its value.
  static Plan Counted(const Setup& setup);
  // Has one operation for each of `setup.size` receivers, beginning with `first`.
  static Plan EachOnce(const Setup& setup, int64_t first);
  // Has operations that all receivers get, for about `setup.size` deliveries.
  static Plan Broadcast(const Setup& setup);

  std::vector<Wave> waves;
  int64_t messages = 0;
  int64_t checksum = 0;
};

}  // namespace quern::bench::shapes

#endif  // QUERN_BENCH_SHAPES_PLAN_H_
