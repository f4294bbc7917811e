// Collects the metrics that /metrics shows: those of the System, and those of the node around it.

#ifndef QUERN_ADMIN_SRC_LOCAL_NODE_METRICS_H_
#define QUERN_ADMIN_SRC_LOCAL_NODE_METRICS_H_

#include <string_view>

#include "local/local_node.h"
#include "quern/runtime/metrics.h"

namespace quern::admin {

inline constexpr std::string_view kReady = "quern_ready";
inline constexpr std::string_view kActors = "quern_actors";
inline constexpr std::string_view kGrains = "quern_grains";
inline constexpr std::string_view kHeldWorkers = "quern_held_workers";
inline constexpr std::string_view kConnections = "quern_network_connections";
inline constexpr std::string_view kMessagesSent = "quern_network_sent_messages_total";
inline constexpr std::string_view kMessagesReceived = "quern_network_received_messages_total";
inline constexpr std::string_view kBytesSent = "quern_network_sent_bytes_total";
inline constexpr std::string_view kBytesReceived = "quern_network_received_bytes_total";
inline constexpr std::string_view kBytesSaved = "quern_network_saved_bytes_total";
// The client libraries of Prometheus use these names, too.
inline constexpr std::string_view kCpuSeconds = "process_cpu_seconds_total";
inline constexpr std::string_view kResidentBytes = "process_resident_memory_bytes";

// Blocks the thread for a moment.
MetricsSnapshot NodeMetrics(LocalNode& node);

}  // namespace quern::admin

#endif  // QUERN_ADMIN_SRC_LOCAL_NODE_METRICS_H_
