// Starts the tracing of a ClusterNode, from its options and the variables of OpenTelemetry.

#ifndef QUERN_NODE_SRC_TELEMETRY_NODE_TRACING_H_
#define QUERN_NODE_SRC_TELEMETRY_NODE_TRACING_H_

#include "quern/cluster_node.h"

namespace quern::internal {

// Does nothing if no collector is named. The variables count only if the options have been read
// from the environment.
//   INVALID_ARGUMENT  An option is wrong; the message names it and its variable.
// A wrong variable of OpenTelemetry causes only a warning, because it may be meant for another
// library or program.
Status StartNodeTracing(System& system, const ClusterNodeOptions& options);

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_TELEMETRY_NODE_TRACING_H_
