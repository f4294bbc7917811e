// Decides what is wrong with a cluster, and what to do about it. docs/operate/admin.md lists the problems.

#ifndef QUERN_ADMIN_SRC_METHODS_PROBLEMS_H_
#define QUERN_ADMIN_SRC_METHODS_PROBLEMS_H_

#include <vector>

#include "methods/method.h"
#include "quern/runtime/metrics.h"

namespace quern::admin {

// Adds the problems that a node sees by itself. `waits` are its suspended handlers.
void AddProblemsOfNode(LocalNode& node, const MetricsSnapshot& metrics,
                       const std::vector<WaitingHandler>& waits, v1::OverviewResponse& overview);

// Adds the problems that show in the merged answers. `asker` is the node that has merged them.
void AddProblemsOfCluster(const LocalNode& asker, v1::OverviewResponse& overview);

// Removes duplicates, and keeps the most severe ones.
void ReduceProblems(v1::OverviewResponse& overview);

}  // namespace quern::admin

#endif  // QUERN_ADMIN_SRC_METHODS_PROBLEMS_H_
