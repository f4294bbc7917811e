// The cases of the conformance suite in which a store loses state. Each runs the audit of a node on the first store,
// and puts earlier contents of the records back through the second.
//
// Users never include this header. For a single thread, which it blocks.

#ifndef QUERN_TESTING_INTERNAL_STORE_LOSS_CASES_H_
#define QUERN_TESTING_INTERNAL_STORE_LOSS_CASES_H_

#include <cstdint>
#include <string>

#include "quern/runtime/state_store.h"

namespace quern::internal {

enum class StoreMishap : uint8_t {
  kGoesBack,
  kLosesItsLastCommit,
  kIsEmptied,
  kIsForeign,
  kIsCopiedWhole,  // with new revisions, as in a move to another server
};

// Returns the verdicts, each "lost" or "intact": of a running process, of one that starts with a witness, of one that
// follows without a witness, and of the first two after an acceptance. Returns the error if a call fails.
std::string VerdictsAfter(StoreMishap mishap, StateStore& first, StateStore& second);

}  // namespace quern::internal

#endif  // QUERN_TESTING_INTERNAL_STORE_LOSS_CASES_H_
