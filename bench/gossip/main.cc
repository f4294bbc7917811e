// Measures membership and broadcast in virtual time, and prints each figure beside its limit. The
// exit code is 1 if a limit is missed. Equal arguments give equal figures, except for CPU time.

#include <algorithm>
#include <iostream>
#include <string>
#include <vector>

#include <absl/strings/ascii.h>
#include <absl/strings/numbers.h>
#include <absl/strings/str_format.h>
#include <absl/strings/str_split.h>

#include "experiment.h"

namespace quern::bench {
namespace {

struct Row {
  const char* name;
  const char* title;
  void (*measure)(Experiment&);
  const char* former_name;  // still accepted as an argument
};

constexpr Row kRows[] = {
    {"join", "a join spreads", MeasureJoin, "m1"},
    {"cold_start", "cold start", MeasureColdStart, "m2"},
    {"host_lan", "a host dies, profile lan", MeasureHostLossLan, "m3"},
    {"host_local", "a host dies, profile local", MeasureHostLossLocal, "m4"},
    {"crash", "a process dies", MeasureCrash, "m5"},
    {"leave", "a member leaves", MeasureLeave, "m6"},
    {"loss", "false verdicts under packet loss", MeasurePacketLoss, "m7"},
    {"stalls", "false verdicts beside stalled members", MeasureStalls, "m8"},
    {"one_way", "false verdicts with one-way links", MeasureOneWayLinks, "m9"},
    {"partition", "a partition heals", MeasurePartition, "m10"},
    {"idle", "cost at rest", MeasureIdleCost, "m11"},
    {"churn", "cost of churn", MeasureChurn, "m12"},
    {"memory", "memory", MeasureMemory, "m13"},
    {"metadata", "metadata spreads", MeasureMetadata, "m14"},
    {"delivery", "broadcast under loss and restarts", MeasureDelivery, "c1"},
    {"broadcast", "cost of broadcast", MeasureBroadcastCost, "c2"},
};

int Usage(const std::string& mistake) {
  if (!mistake.empty()) std::cerr << "quern_gossip_sim: " << mistake << "\n\n";
  std::ostream& out = mistake.empty() ? std::cout : std::cerr;
  out << "Usage: quern_gossip_sim [--seed N] [--scale X] [--sizes 5,32,100,1000] [--json] [ROW..]\n"
         "  --scale multiplies the number of trials and the length of long runs (default 1)\n";
  for (const Row& row : kRows) out << absl::StrFormat("  %-10s %s\n", row.name, row.title);
  return mistake.empty() ? 0 : 2;
}

bool ParseOption(const std::string& name, const std::string& value, Experiment& experiment) {
  if (name == "--seed") return absl::SimpleAtoi(value, &experiment.seed);
  if (name == "--scale") {
    return absl::SimpleAtod(value, &experiment.scale) && experiment.scale > 0 &&
           experiment.scale <= 1e4;
  }
  if (name != "--sizes") return false;
  experiment.sizes.clear();
  for (const auto text : absl::StrSplit(value, ',')) {
    size_t size = 0;
    if (!absl::SimpleAtoi(text, &size) || std::ranges::count(kSizes, size) == 0) return false;
    experiment.sizes.push_back(size);
  }
  return true;
}

int Main(const std::vector<std::string>& arguments) {
  Experiment experiment;
  std::vector<Row> rows;
  for (size_t i = 0; i < arguments.size(); ++i) {
    const std::string& argument = arguments[i];
    if (argument == "--help" || argument == "-h") return Usage("");
    if (argument == "--json") {
      experiment.json = true;
    } else if (argument.starts_with('-')) {
      if (++i == arguments.size() || !ParseOption(argument, arguments[i], experiment)) {
        return Usage(argument + " is unknown, or lacks a valid value");
      }
    } else {
      const std::string name = absl::AsciiStrToLower(argument);
      const Row* row = std::ranges::find(kRows, name, &Row::name);
      if (row == std::end(kRows)) row = std::ranges::find(kRows, name, &Row::former_name);
      if (row == std::end(kRows)) return Usage("there is no row " + argument);
      rows.push_back(*row);
    }
  }
  if (rows.empty()) rows.assign(std::begin(kRows), std::end(kRows));
  if (!experiment.json) {
    absl::PrintF("%-10s %5s  %-58s %6s %9s %7s\n", "row", "size", "figure", "runs", "value",
                 "limit");
  }
  for (const Row& row : rows) {
    experiment.row = row.name;
    row.measure(experiment);
  }
  return experiment.missed == 0 ? 0 : 1;
}

}  // namespace
}  // namespace quern::bench

int main(int argc, char** argv) { return quern::bench::Main({argv + 1, argv + argc}); }
