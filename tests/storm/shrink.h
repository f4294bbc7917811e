// Shrinks a plan that violates an oracle, until it is a short story. It drops streams and events, resets
// options, and lowers the load and the time, for as long as the violation stays. This is delta debugging
// (Zeller and Hildebrandt, "Simplifying and Isolating Failure-Inducing Input", 2002).

#ifndef QUERN_TESTS_STORM_SHRINK_H_
#define QUERN_TESTS_STORM_SHRINK_H_

#include <functional>
#include <string>

#include "oracles.h"
#include "plan.h"

namespace quern::storm {

// Returns a sound plan for which `fails` is true, as it must be for the given one.
Plan Shrink(Plan plan, const std::function<bool(const Plan&)>& fails);

// Shrinks a plan that has this violation. Returns the shrunk plan, its troubles as they have happened, and
// the work that has suffered.
std::string ShortStory(const Plan& plan, const Violation& violation);

}  // namespace quern::storm

#endif  // QUERN_TESTS_STORM_SHRINK_H_
