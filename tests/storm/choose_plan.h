// Chooses the plan of a seed. Each seed switches only some features, options and events on, because a
// run in which everything happens excuses most of its work (Groce et al., "Swarm Testing", 2012).

#ifndef QUERN_TESTS_STORM_CHOOSE_PLAN_H_
#define QUERN_TESTS_STORM_CHOOSE_PLAN_H_

#include "plan.h"

namespace quern::storm {

// Returns a sound plan.
Plan ChoosePlan(int seed);

}  // namespace quern::storm

#endif  // QUERN_TESTS_STORM_CHOOSE_PLAN_H_
