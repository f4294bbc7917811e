// Runs the storm over a whole service (docs/internals/testing.md). Exits with 1 if an oracle is violated.

#include <cstdlib>
#include <iostream>
#include <string>
#include <vector>

#include "choose_plan.h"
#include "oracles.h"
#include "shrink.h"
#include "verdict.h"

namespace quern::storm {
namespace {

constexpr std::string_view kUsage =
    R"(usage: quern_storm_run [option..] [FIRST_SEED [COUNT]]
       quern_storm_run [option..] --plan 'TEXT'
  --shrink        shrinks each violation to a short story, whose plan --plan takes
  --only TEXT     leaves out the violations whose names lack this text
  --trace         prints the plan, and each step of each piece of work
  --log           prints the logs of the nodes
  --in-process    runs the plan or the first seed without a child process, for a debugger
)";

struct Arguments {
  std::vector<int> numbers;
  std::optional<Plan> plan;
  std::string only;
  bool shrinks = false;
  bool in_process = false;
  StormOptions storm;
};

std::optional<Arguments> ReadArguments(const std::vector<std::string>& words) {
  Arguments arguments;
  for (size_t i = 0; i < words.size(); ++i) {
    const std::string& word = words[i];
    const bool has_value = i + 1 < words.size();
    if (word == "--shrink") {
      arguments.shrinks = true;
    } else if (word == "--trace") {
      arguments.storm.trace = &std::cout;
    } else if (word == "--in-process") {
      arguments.in_process = true;
    } else if (word == "--log") {
      arguments.storm.logs = true;
    } else if (word == "--only" && has_value) {
      arguments.only = words[++i];
    } else if (word == "--plan" && has_value) {
      arguments.plan = PlanFromText(words[++i]);
      if (!arguments.plan || !IsSound(*arguments.plan)) return std::nullopt;
    } else if (!word.empty() && word.find_first_not_of("0123456789") == std::string::npos) {
      arguments.numbers.push_back(std::atoi(word.c_str()));
    } else {
      return std::nullopt;
    }
  }
  return arguments;
}

// Returns false if the plan violates an oracle.
bool RunAndReport(const Plan& plan, const Arguments& arguments) {
  if (arguments.storm.trace != nullptr) std::cout << ToText(plan);
  bool passes = true;
  const Verdict verdict = RunAndJudge(plan, arguments.storm);
  for (const Violation& violation : verdict.violations) {
    if (violation.name.find(arguments.only) == std::string::npos) continue;
    passes = false;
    std::cout << "seed " << plan.world.seed << ": " << violation.name << " (" << violation.count
              << " times)\n"
              << (arguments.shrinks ? ShortStory(plan, violation) : "  " + violation.example + "\n")
              << std::flush;
  }
  return passes;
}

int Main(const std::vector<std::string>& words) {
  const std::optional<Arguments> arguments = ReadArguments(words);
  if (!arguments) {
    std::cerr << kUsage;
    return 2;
  }

  const std::vector<int>& numbers = arguments->numbers;
  const int first = numbers.empty() ? 1 : numbers[0];
  if (arguments->in_process) {
    const Ledger ledger = RunStorm(arguments->plan.value_or(ChoosePlan(first)), arguments->storm);
    return Judge(ledger).empty() ? 0 : 1;
  }
  if (arguments->plan) return RunAndReport(*arguments->plan, *arguments) ? 0 : 1;
  const int count = numbers.size() < 2 ? 1 : numbers[1];
  int broken = 0;
  for (int done = 1; done <= count; ++done) {
    if (!RunAndReport(ChoosePlan(first + done - 1), *arguments)) ++broken;
    if (done % 20 == 0) std::cerr << "[" << done << "/" << count << "] seeds\n";
  }
  std::cout << count << " seeds, " << broken << " broken\n";
  return broken == 0 ? 0 : 1;
}

}  // namespace
}  // namespace quern::storm

int main(int argc, char** argv) { return quern::storm::Main({argv + 1, argv + argc}); }
