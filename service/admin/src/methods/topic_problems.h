// Reports durable subscriptions that have fallen behind by the whole log of topics.

#ifndef QUERN_ADMIN_SRC_METHODS_TOPIC_PROBLEMS_H_
#define QUERN_ADMIN_SRC_METHODS_TOPIC_PROBLEMS_H_

#include "methods/method.h"

namespace quern::admin {

// Adds the problems that the node's last survey of the log has found. Never waits.
void AddTopicProblems(LocalNode& node, v1::OverviewResponse& overview);

}  // namespace quern::admin

#endif  // QUERN_ADMIN_SRC_METHODS_TOPIC_PROBLEMS_H_
