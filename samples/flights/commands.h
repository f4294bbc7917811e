// The two commands of the program, and their options.

#ifndef QUERN_SAMPLES_FLIGHTS_COMMANDS_H_
#define QUERN_SAMPLES_FLIGHTS_COMMANDS_H_

#include <cstdint>
#include <format>
#include <string>
#include <string_view>
#include <vector>

#include "flights/import.h"
#include "quern/quern.h"

namespace flights {

inline constexpr int kExitOk = 0;
inline constexpr int kExitFailure = 1;
inline constexpr int kExitUsage = 2;
inline constexpr int kExitInterrupted = 130;

inline constexpr char kDevCommand[] = "quern dev --dcs us-west,us-east -- flights serve";

// `flights demo --help` explains the options.
struct Options {
  ImportOptions data;
  std::string airports_path;
  double border_west = 95;
  int nodes = 2;
  bool tls = false;
  std::string compression = "auto";
  bool attach = false;
  std::string kill;  // a node, such as "us-west/node-1"
  bool no_kill = false;
  std::string pause;  // a node
  bool json = false;
  bool keep = false;
};

// Returns "us-west/node-1" and so on, for so many nodes per datacenter.
inline std::vector<std::string> NodeNames(int nodes) {
  std::vector<std::string> names;
  for (const char* datacenter : {kWest, kEast}) {
    for (int i = 1; i <= nodes; ++i) names.push_back(std::format("{}/node-{}", datacenter, i));
  }
  return names;
}

// Runs the launcher. Prints the result, or one line with the error, and returns the exit code.
int RunDemo(const Options& options);

// Runs one node until SIGTERM or Ctrl-C. Its name and its control planes come from the variables
// QUERN_*, which the launcher or `quern dev` sets.
quern::Status Serve(const Options& options);

// A node prints this when it has joined its cluster.
inline constexpr std::string_view kNodeIsReady = "ready for flights";

// The launcher spawns a probe on a node to read its counters, and to prepare --pause.
struct ProbeArguments {
  bool stop_before_save = false;
};
struct GetStats {};
struct NodeStats {
  uint64_t refused_writes = 0;
  uint64_t bytes_saved = 0;  // by compression
};
struct ProbeApi : quern::Protocol<NodeStats(GetStats)> {
  static constexpr std::string_view kKind = "probe";
  using Arguments = ProbeArguments;
};

}  // namespace flights

#endif  // QUERN_SAMPLES_FLIGHTS_COMMANDS_H_
