// Pure functions that find what TestCluster::Settle() still waits for.

#ifndef QUERN_NODE_TESTING_SRC_UNSETTLED_H_
#define QUERN_NODE_TESTING_SRC_UNSETTLED_H_

#include <string>
#include <vector>

#include "test_process.h"

namespace quern::testing::internal {

using Processes = std::vector<const TestProcess*>;

// Returns the first of `members` that lacks the view of exactly those, or null.
const TestProcess* FirstWithOtherView(const Processes& members);

// Returns a text like "node-0 has view 3 with node-0 node-1 (not active)".
std::string DescribeView(const TestProcess& process);

// Returns a text about the first of `members` that lacks the record or the home of another one's
// datacenter. It is empty if there is none.
std::string FirstUnknownDatacenter(const Processes& members);

}  // namespace quern::testing::internal

#endif  // QUERN_NODE_TESTING_SRC_UNSETTLED_H_
