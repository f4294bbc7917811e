// Runs a plan in a child process, and judges it. The ids of actors count up in a process, and their lengths
// change the order of a simulation. So a run repeats exactly only in a process that has had no other one.

#ifndef QUERN_TESTS_STORM_VERDICT_H_
#define QUERN_TESTS_STORM_VERDICT_H_

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "oracles.h"
#include "storm.h"

namespace quern::storm {

struct Verdict {
  std::string troubles = {};  // one line for each, in the order in which they have begun
  std::vector<Violation> violations = {};
};

// A run that ends its process is a violation, too.
Verdict RunAndJudge(const Plan& plan, const StormOptions& options = {});

// Returns what `work` returns in a child process, or nothing if that dies. The caller has one thread.
std::optional<std::string> InChildProcess(const std::function<std::string()>& work);

}  // namespace quern::storm

#endif  // QUERN_TESTS_STORM_VERDICT_H_
