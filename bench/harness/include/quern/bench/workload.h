// Runs whole workloads. A workload is a complete actor program with one figure as its result. It
// checks itself: it fails unless every message was counted by its receiver and the result is
// correct.
//
//   Outcome PingPong(const Setup& setup) {
//     ...
//     Stopwatch watch;
//     first.Tell(Ball{setup.size});
//     finish.Wait();
//     Outcome outcome{.messages = setup.size, .took = watch.Stop()};
//     outcome.Check("messages handled", handled, setup.size);
//     return outcome;
//   }
//   int main(int argc, char** argv) {
//     return RunProgram(argc, argv, "quern", {{"ping-pong", 5'000'000, &PingPong}});
//   }
//
//   $ PROGRAM ping-pong --workers 2
//   {"system":"quern","workload":"ping-pong","workers":2,"size":5000000,"messages":5000000,
//    "seconds":0.1,"cpu_seconds":0.12,"rss_bytes":5242880,"ok":true}
//
// Each run prints one line of JSON to standard output. The peers' programs have the same options
// and output.
//
// Exit codes:
//   0  success
//   1  a result was wrong; the line contains "ok":false and "wrong"
//   2  wrong usage

#ifndef QUERN_BENCH_WORKLOAD_H_
#define QUERN_BENCH_WORKLOAD_H_

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "quern/bench/stopwatch.h"

namespace quern::bench {

struct Setup {
  int workers = 2;
  int64_t size = 0;  // number of messages, hops or actors, depending on the workload
  // Only the workloads in bench/shapes read the others.
  int64_t population = 1000;  // number of receivers
  int64_t seed = 1;
  int64_t skew = 0;    // 0: uniform keys; 1: Zipf's law
  int64_t bytes = 12;  // of the text in each message
  int64_t wave = 0;    // messages after which the senders wait for the receivers; 0: never
};

struct Outcome {
  int64_t messages = 0;  // number of messages, actors or timers; `seconds` is divided by it
  Took took = {};
  std::string wrong = {};  // empty if the result is correct
  // Further figures by name, for example "p50_ns" or "bytes_each". They are printed unchanged.
  std::vector<std::pair<std::string, double>> figures = {};

  // Compares a result with its expected value. Only the first difference is kept.
  void Check(const char* what, double found, double wanted);
};

struct Workload {
  const char* name;
  int64_t size;  // the default size
  Outcome (*run)(const Setup& setup);
  bool warm_up = true;  // do a run of a tenth first; false if the workload needs a fresh heap
};

// Parses the command line and runs a workload. --list prints the names and default sizes. Options:
// --size N, --workers N, --warm-up N (number of runs with a tenth of the size; default 1), --runs
// N.
int RunProgram(int argc, char** argv, const char* system, const std::vector<Workload>& workloads);

}  // namespace quern::bench

#endif  // QUERN_BENCH_WORKLOAD_H_
