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
};

constexpr Row kRows[] = {
    {"M1", "a join spreads", MeasureJoin},
    {"M2", "cold start", MeasureColdStart},
    {"M3", "a host dies, profile lan", MeasureHostLossLan},
    {"M4", "a host dies, profile local", MeasureHostLossLocal},
    {"M5", "a process dies", MeasureCrash},
    {"M6", "a member leaves", MeasureLeave},
    {"M7", "false verdicts under packet loss", MeasurePacketLoss},
    {"M8", "false verdicts beside stalled members", MeasureStalls},
    {"M9", "false verdicts with one-way links", MeasureOneWayLinks},
    {"M10", "a partition heals", MeasurePartition},
    {"M11", "cost at rest", MeasureIdleCost},
    {"M12", "cost of churn", MeasureChurn},
    {"M13", "memory", MeasureMemory},
    {"M14", "metadata spreads", MeasureMetadata},
    {"C1", "broadcast under loss and restarts", MeasureDelivery},
    {"C2", "cost of broadcast", MeasureBroadcastCost},
};

int Usage(const std::string& mistake) {
  if (!mistake.empty()) std::cerr << "quern_gossip_sim: " << mistake << "\n\n";
  std::ostream& out = mistake.empty() ? std::cout : std::cerr;
  out << "Usage: quern_gossip_sim [--seed N] [--scale X] [--sizes 5,32,100,1000] [--json] [ROW..]\n"
         "  --scale multiplies the number of trials and the length of long runs (default 1)\n";
  for (const Row& row : kRows) out << absl::StrFormat("  %-4s %s\n", row.name, row.title);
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
      const Row* row = std::ranges::find(kRows, absl::AsciiStrToUpper(argument), &Row::name);
      if (row == std::end(kRows)) return Usage("there is no row " + argument);
      rows.push_back(*row);
    }
  }
  if (rows.empty()) rows.assign(std::begin(kRows), std::end(kRows));
  if (!experiment.json) {
    absl::PrintF("%-4s %5s  %-58s %6s %9s %7s\n", "row", "size", "figure", "runs", "value",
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
