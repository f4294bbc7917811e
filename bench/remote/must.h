// Ends a benchmark if a call fails.

#ifndef QUERN_BENCH_REMOTE_MUST_H_
#define QUERN_BENCH_REMOTE_MUST_H_

#include <utility>

#include "quern/bench/other_process.h"
#include "quern/runtime/status.h"

namespace quern::bench {

inline void Must(const Status& status) {
  if (!status.ok()) Die(status.ToString());
}

template <typename T>
T Must(StatusOr<T> result) {
  Must(result.status());
  return *std::move(result);
}

}  // namespace quern::bench

#endif  // QUERN_BENCH_REMOTE_MUST_H_
