// A run in which any call fails has no result. These functions end it with exit code 1. Thread-safe.

#ifndef QUERN_BENCH_SERVICE_MUST_H_
#define QUERN_BENCH_SERVICE_MUST_H_

#include <cstdint>
#include <cstdlib>
#include <iostream>
#include <string>
#include <utility>

#include <absl/strings/str_cat.h>

#include "quern/runtime/status.h"

namespace quern::bench {

// Runs no destructors, because other threads still work. The servers end with the process.
[[noreturn]] inline void FailRun(const std::string& why) {
  std::cerr << "bench service: " + why + "\n";
  std::_Exit(1);
}

inline void Must(const Status& status) {
  if (!status.ok()) FailRun(status.ToString());
}

template <typename T>
T Must(StatusOr<T> result) {
  Must(result.status());
  return *std::move(result);
}

inline void MustBalance(const std::string& what, int64_t found, int64_t expected) {
  if (found != expected)
    FailRun(absl::StrCat("the books are wrong: ", what, " is ", found, ", not ", expected));
}

}  // namespace quern::bench

#endif  // QUERN_BENCH_SERVICE_MUST_H_
