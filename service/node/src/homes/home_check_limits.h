// The limits of the check for changed home rules and scopes (docs/internals/datacenters.md).

#ifndef QUERN_NODE_SRC_HOMES_HOME_CHECK_LIMITS_H_
#define QUERN_NODE_SRC_HOMES_HOME_CHECK_LIMITS_H_

#include <chrono>
#include <cstddef>

#include "quern/runtime/clock.h"

namespace quern::internal {

// The time for one request of the check.
inline constexpr Duration kHomeCheckTimeout = std::chrono::seconds(5);
// The time for one listing of claims or states. After that, a control plane is read in pages.
inline constexpr Duration kHomeListTimeout = std::chrono::seconds(20);
// The claims that a start writes at once.
inline constexpr size_t kClaimWritesMax = 256;

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_HOMES_HOME_CHECK_LIMITS_H_
