// Reports one run to the driver, for programs that choose and repeat their runs by themselves. The
// driver computes medians and verdicts (bench/suite/programs.py).
//
//   PrintRun("one node, Tell", {{"rate", 1.5e6}});   // {"name":"one node, Tell","rate":1500000}
//
// Used by the main thread.

#ifndef QUERN_BENCH_PRINT_RUN_H_
#define QUERN_BENCH_PRINT_RUN_H_

#include <cstdio>
#include <initializer_list>
#include <string>
#include <utility>

namespace quern::bench {

// Prints one line of JSON. The name must have no quotation mark or backslash.
inline void PrintRun(const std::string& name,
                     std::initializer_list<std::pair<const char*, double>> figures) {
  std::printf(R"({"name":"%s")", name.c_str());
  for (const auto& [key, value] : figures) std::printf(R"(,"%s":%.9g)", key, value);
  std::puts("}");
  std::fflush(stdout);
}

}  // namespace quern::bench

#endif  // QUERN_BENCH_PRINT_RUN_H_
