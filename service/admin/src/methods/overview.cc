// The method Overview.

#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cmath>
#include <map>

#include <absl/strings/str_cat.h>

#include "local/node_metrics.h"
#include "methods/datacenters.h"
#include "methods/losses.h"
#include "methods/own_parts.h"
#include "methods/problems.h"
#include "methods/wait_graph.h"
#include "quern/admin/http_port.h"
#include "quern/runtime/call_metrics.h"
#include "quern/runtime/metric_names.h"
#include "quern/version.h"
#include "text/text.h"

namespace quern::admin {
namespace {

constexpr size_t kLongWaitsMax = 50;
constexpr size_t kLongWaitsShown = 10;
constexpr Duration kLongWait = std::chrono::seconds(1);

void AddHttpCounts(const MetricsSnapshot& metrics, v1::Counts& counts) {
  for (const Metric& metric : metrics.metrics) {
    if (metric.name != metric_names::kHttpResponses) continue;
    counts.set_http_responses_total(counts.http_responses_total() + metric.value);
    if (metric.label_value.starts_with('4'))
      counts.set_http_client_errors_total(counts.http_client_errors_total() + metric.value);
    if (metric.label_value.starts_with('5'))
      counts.set_http_server_errors_total(counts.http_server_errors_total() + metric.value);
  }
  counts.set_http_refusals_total(metrics.Value(metric_names::kHttpRefusals));
}

void AddServiceCounts(const System& system, const MetricsSnapshot& metrics, v1::Counts& counts) {
  for (const CallStats& stats : CallStatsOf(metrics)) {
    if (IsOwnCall(system, stats)) continue;
    counts.set_calls_total(counts.calls_total() + static_cast<double>(stats.calls));
    counts.set_call_errors_total(counts.call_errors_total() + static_cast<double>(stats.errors));
    counts.set_timed_calls_total(counts.timed_calls_total() + static_cast<double>(stats.timed()));
    counts.set_call_ms_total(counts.call_ms_total() + stats.seconds * 1000);
  }
  counts.set_store_calls_total(metrics.Value(metric_names::kStoreCalls));
  counts.set_store_errors_total(counts.store_calls_total() -
                                metrics.Value(metric_names::kStoreCalls, "ok"));
  counts.set_store_ms_total(metrics.Value(metric_names::kStoreSeconds) * 1000);
}

v1::Counts CountsOf(const System& system, const MetricsSnapshot& metrics, size_t waiting_handlers) {
  v1::Counts counts;
  counts.set_actors(metrics.Value(kActors));
  counts.set_grains(metrics.Value(kGrains));
  counts.set_waiting_handlers(static_cast<double>(waiting_handlers));
  counts.set_asks_in_flight(metrics.Value(metric_names::kAsksInFlight));
  counts.set_turns_total(metrics.Value(metric_names::kTurns));
  counts.set_asks_total(metrics.Value(metric_names::kAsks));
  counts.set_ask_timeouts_total(metrics.Value(metric_names::kAskTimeouts));
  counts.set_dead_letters_total(metrics.Value(metric_names::kDeadLetters));
  counts.set_restarts_total(metrics.Value(metric_names::kRestarts));
  counts.set_messages_sent_total(metrics.Value(kMessagesSent));
  counts.set_messages_received_total(metrics.Value(kMessagesReceived));
  counts.set_bytes_sent_total(metrics.Value(kBytesSent));
  counts.set_bytes_received_total(metrics.Value(kBytesReceived));
  counts.set_cpu_ms_total(std::round(metrics.Value(kCpuSeconds) * 1000));
  counts.set_resident_bytes(metrics.Value(kResidentBytes));
  AddServiceCounts(system, metrics, counts);
  AddHttpCounts(metrics, counts);
  return counts;
}

void DescribeNode(LocalNode& node, const MetricsSnapshot& metrics, v1::Node& row) {
  const Membership membership = node.host.membership();
  const auto& members = membership.view.members;
  const auto self = std::ranges::find(members, node.facts.node, &cluster::MemberInfo::node_id);
  HistogramSnapshot handlers;
  for (const Metric& metric : metrics.metrics) {
    if (metric.name == metric_names::kHandlerSeconds) handlers.Merge(metric.distribution);
  }
  row.set_name(node.name);
  row.set_datacenter(node.facts.datacenter);
  row.set_address(self == members.end() ? "" : self->address.address);
  row.set_state(std::string(node.health.StateIn(membership)));
  row.set_ready(metrics.Value(kReady) != 0);
  row.set_coordinator(membership.view.is_coordinator);
  row.set_writable(node.writable);
  row.mutable_roles()->Add(node.facts.roles.begin(), node.facts.roles.end());
  row.mutable_labels()->Add(node.facts.labels.begin(), node.facts.labels.end());
  row.set_version(
      absl::StrCat(QUERN_VERSION_MAJOR, ".", QUERN_VERSION_MINOR, ".", QUERN_VERSION_PATCH));
  row.set_app_version(node.facts.app_version);
  row.set_pid(static_cast<uint32_t>(getpid()));
  row.set_workers(static_cast<uint32_t>(node.system.workers()));
  row.set_uptime_ms(http::Milliseconds(node.system.uptime()));
  row.set_handler_p99_ms(static_cast<double>(handlers.Quantile(0.99)) / 1e6);
}

Status Answer(const Call& call, const v1::OverviewRequest& request,
              v1::OverviewResponse& response) {
  LocalNode& node = call.node;
  std::vector<WaitingHandler> waits = node.inspector.Waits(call.patience());
  std::erase_if(waits, IsFeed);
  const MetricsSnapshot metrics = NodeMetrics(node);
  *response.mutable_total() = CountsOf(node.system, metrics, waits.size());
  response.set_nodes_answered(1);
  if (!node.facts.datacenter.empty()) {
    v1::Datacenter& own = *response.add_datacenters();
    own.set_name(node.facts.datacenter);
    own.set_nodes_answered(1);
  }
  if (node.name > request.after()) {
    v1::Node& row = *response.add_nodes();
    DescribeNode(node, metrics, row);
    *row.mutable_counts() = response.total();
  }
  AddProblemsOfNode(node, metrics, waits, response);
  std::erase_if(waits, [](const WaitingHandler& wait) {
    return wait.waits_for.empty() || wait.waited < kLongWait;
  });
  AddWaits(node, waits, kLongWaitsMax, *response.mutable_long_waits());
  return absl::OkStatus();
}

void Reduce(const v1::OverviewRequest& request, v1::OverviewResponse& response) {
  KeepFirst(PageRows(request.limit()) + 1, *response.mutable_nodes(),
            [](const v1::Node& node) -> std::string_view { return node.name(); });
  KeepFirst(kLongWaitsMax, *response.mutable_long_waits(),
            [](const v1::Wait& wait) { return -wait.waited_ms(); });
  ReduceProblems(response);
}

// Replaces the rows of the nodes by one per datacenter that is known.
void FinishDatacenters(const Call& call, v1::OverviewResponse& response) {
  std::map<std::string, v1::Datacenter> by_name;
  for (const v1::Datacenter& part : response.datacenters()) {
    v1::Datacenter& row = by_name[part.name()];
    row.set_nodes_answered(row.nodes_answered() + part.nodes_answered());
  }
  const Membership membership = call.node.host.membership();
  for (const datacenter::DatacenterInfo& known : membership.datacenters) {
    DescribeDatacenter(membership, known, by_name[known.id]);
  }
  AddHomes(membership, *response.mutable_homes());
  response.clear_datacenters();
  for (auto& [name, row] : by_name) {
    const auto measured = call.round_trip_ms.find(name);
    row.set_name(name);
    if (measured != call.round_trip_ms.end()) row.set_round_trip_ms(measured->second);
    *response.add_datacenters() = std::move(row);
  }
}

void Finish(const Call& call, const v1::OverviewRequest& /*request*/,
            v1::OverviewResponse& response) {
  response.set_cluster(call.node.facts.cluster);
  response.set_asked_node(call.node.name);
  response.set_writable(call.node.writable);
  response.set_time_ms(http::Milliseconds(SystemClock().WallNow().time_since_epoch()));
  FinishDatacenters(call, response);
  AddProblemsOfCluster(call.node, response);
  AddLostNodes(call, response);
  ReduceProblems(response);
  KeepFirst(kLongWaitsShown, *response.mutable_long_waits(),
            [](const v1::Wait& wait) { return !wait.in_cycle(); });
}

std::string CursorOf(const v1::Node& node) { return node.name(); }

}  // namespace

constinit const Method kOverview = {.name = "Overview",
                                    .answer = kTyped<Answer>,
                                    .reduce = kTyped<Reduce>,
                                    .finish = kTyped<Finish>,
                                    .rows = "nodes",
                                    .cursor = kTyped<CursorOf>};

}  // namespace quern::admin
