// Runs a plan: it starts the service, lets the events happen, waits for the work that is owed, and reads
// what is stored. In a new process, the same plan gives the same ledger (verdict.h).

#ifndef QUERN_TESTS_STORM_STORM_H_
#define QUERN_TESTS_STORM_STORM_H_

#include <iosfwd>

#include "ledger.h"
#include "plan.h"

namespace quern::storm {

struct StormOptions {
  std::ostream* trace = nullptr;  // gets a line for each step of a piece, and for each event
  bool logs = false;              // of the nodes, on standard error
};

// The plan must be sound.
Ledger RunStorm(const Plan& plan, const StormOptions& options = {});

}  // namespace quern::storm

#endif  // QUERN_TESTS_STORM_STORM_H_
