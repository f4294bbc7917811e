// The oracles of the storm state what a user expects, whichever feature does the work:
//
// - Conservation: each accepted piece is done or set aside in plain view, exactly once where that is
//   promised, and a refused one has no effect.
// - Isolation: a piece that meets no trouble succeeds in its usual time.
// - Recovery: after a trouble, pieces succeed again and the backlog drains in the time that its work takes.
//   During an overload, a receiver completes most of its capacity, fairly, and refuses the rest.

#ifndef QUERN_TESTS_STORM_ORACLES_H_
#define QUERN_TESTS_STORM_ORACLES_H_

#include <optional>
#include <string>
#include <vector>

#include "ledger.h"

namespace quern::storm {

// All pieces of one stream that have the same symptom.
struct Violation {
  std::string name = {};               // such as "conservation: router: lost"
  std::string example = {};            // the first piece
  std::optional<Feature> stream = {};  // none: the cluster itself
  int count = 0;
};

std::vector<Violation> Judge(const Ledger& ledger);

// Returns the time until which a run has to wait for work that is owed, or 0 if there is none.
Millis OwedUntil(const Ledger& ledger);

}  // namespace quern::storm

#endif  // QUERN_TESTS_STORM_ORACLES_H_
