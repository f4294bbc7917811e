// Reports stored work that makes no progress: schedules, outboxes, workflows, projections and deliveries.

#ifndef QUERN_ADMIN_SRC_METHODS_DURABLE_PROBLEMS_H_
#define QUERN_ADMIN_SRC_METHODS_DURABLE_PROBLEMS_H_

#include "methods/method.h"
#include "quern/runtime/metrics.h"

namespace quern::admin {

void AddDurableWorkProblems(LocalNode& node, const MetricsSnapshot& metrics,
                            v1::OverviewResponse& overview);

}  // namespace quern::admin

#endif  // QUERN_ADMIN_SRC_METHODS_DURABLE_PROBLEMS_H_
