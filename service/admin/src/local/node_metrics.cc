#include "local/node_metrics.h"

#include <chrono>
#include <functional>

#include "base/process_usage.h"
#include "local/home_state.h"

namespace quern::admin {
namespace {

using datacenter::DatacenterInfo;
using datacenter::HomeInfo;

void AddDatacenterMetrics(const Membership& membership, MetricsSnapshot& snapshot) {
  // The series of one metric have to follow each other.
  const auto add = [&](const auto& rows, auto name_of, std::string_view name, auto value_of,
                       std::string_view help) {
    for (const auto& row : rows) {
      Metric& metric = snapshot.metrics.emplace_back(
          Metric{.name = name,
                 .kind = MetricKind::kGauge,
                 .value = static_cast<double>(std::invoke(value_of, row)),
                 .help = help});
      metric.label = "name";
      metric.label_value = row.*name_of;
    }
  };
  const auto per_datacenter = std::bind_front(add, membership.datacenters, &DatacenterInfo::id);
  const auto per_home = std::bind_front(add, membership.homes, &HomeInfo::name);
  const auto is_up = [](const DatacenterInfo& known) {
    return known.state == datacenter::DatacenterState::kActive && !known.stale;
  };
  const auto round_trip = [](const DatacenterInfo& known) {
    return std::chrono::duration<double>(known.round_trip.value_or(Duration::zero())).count();
  };
  per_datacenter("quern_datacenter_up", is_up,
                 "1 if a datacenter is active and renews its record, otherwise 0.");
  per_datacenter("quern_datacenter_drained", &DatacenterInfo::drained,
                 "1 if an operator has drained a datacenter, otherwise 0.");
  per_datacenter("quern_datacenter_unreachable", &DatacenterInfo::unreachable,
                 "1 if no gateway of a datacenter answers this node, otherwise 0.");
  per_datacenter("quern_datacenter_round_trip_seconds", round_trip,
                 "The round trip to a datacenter; 0 until it has been measured.");
  per_datacenter("quern_datacenter_nodes", &DatacenterInfo::nodes,
                 "Active nodes of a datacenter, by its record.");
  per_datacenter("quern_datacenter_load", &DatacenterInfo::load,
                 "The load that a datacenter reports; 0 if it is idle.");
  per_home("quern_home_served", std::bind_front(HasLiveHolder, std::cref(membership)),
           "1 if the holder of a home has nodes and renews its record, otherwise 0.");
  per_home(
      "quern_home_away", [](const HomeInfo& home) { return home.holder != home.name; },
      "1 if another datacenter holds a home, otherwise 0.");
  per_home("quern_home_generation", &HomeInfo::generation,
           "1 plus the number of times that a home has moved.");
}

}  // namespace

MetricsSnapshot NodeMetrics(LocalNode& node) {
  using enum MetricKind;
  MetricsSnapshot snapshot = node.system.Metrics();
  const auto add = [&](std::string_view name, MetricKind kind, auto value,
                       std::string_view help) -> Metric& {
    return snapshot.metrics.emplace_back(
        Metric{.name = name, .kind = kind, .value = static_cast<double>(value), .help = help});
  };
  add(kReady, kGauge, AllPass(node.health.Ready()), "1 if /ready succeeds, otherwise 0.");
  add(kActors, kGauge, node.inspector.CountActors(), "Actors on this node.");
  add(kGrains, kGauge, node.system.CountGrains(), "Grains that are active on this node.");
  add(kHeldWorkers, kGauge, node.inspector.HeldWorkers().size(),
      "Workers that one handler has held for a second or longer.");
  const remoting::NetworkStats network = node.host.network_stats();
  add(kConnections, kGauge, network.connections, "Connections to other nodes and to clients.");
  add(kMessagesSent, kCounter, network.user_messages_sent,
      "Messages to other nodes and to clients.");
  add(kMessagesReceived, kCounter, network.user_messages_received,
      "Messages from other nodes and from clients.");
  add(kBytesSent, kCounter, network.bytes_sent, "Bytes that were sent, before compression.");
  add(kBytesReceived, kCounter, network.bytes_received, "Bytes that were received.");
  add(kBytesSaved, kCounter, network.bytes_saved, "Bytes that compression has saved in sending.");
  AddDatacenterMetrics(node.host.membership(), snapshot);
  add(kCpuSeconds, kCounter, std::chrono::duration<double>(ProcessCpuTime()).count(),
      "CPU time of this process.");
  add(kResidentBytes, kGauge, ResidentBytes(), "Memory of this process that is resident.");
  return snapshot;
}

}  // namespace quern::admin
