#include "methods/durable_problems.h"

#include <algorithm>
#include <string>

#include <absl/strings/str_cat.h>

#include "methods/problem_list.h"
#include "quern/channel/metric_names.h"

namespace quern::admin {
namespace {

using absl::StrCat;

// The module of schedules has these metrics and this kind.
constexpr std::string_view kSchedules = "quern_schedules";
constexpr std::string_view kSchedulesStalled = "quern_schedules_stalled";
constexpr std::string_view kSchedulesFailing = "quern_schedules_failing";
constexpr std::string_view kOutboxesStalled = "quern_outboxes_stalled";
constexpr std::string_view kWorkflowsStalled = "quern_workflows_stalled";
constexpr std::string_view kWorkflowsFailing = "quern_workflows_failing";
constexpr std::string_view kProjectionFailing = "quern_projection_failing";
constexpr std::string_view kUpkeepFailing = "quern_upkeep_failing";
constexpr std::string_view kSchedulesKind = "quern.schedules";
constexpr std::string_view kKindUnhosted = "quern_cluster_kind_unhosted";

void CheckSchedules(LocalNode& node, const MetricsSnapshot& metrics, const Problems& problems) {
  const bool runs = !node.health.stopping();
  const std::string waiting = runs ? node.waiting_work.Find(node.host.membership()) : "";
  if (!waiting.empty() || (runs && metrics.Value(kKindUnhosted, kSchedulesKind) > 0)) {
    const std::string& datacenter = node.facts.datacenter;
    Problems{problems.overview}.Add(
        waiting.empty() ? kWarning : kCritical, "schedules_unhosted",
        StrCat("no active node", datacenter.empty() ? "" : " of ", datacenter,
               " hosts the schedules, so stored ",
               waiting.empty() ? "ones tick only while a drained host runs" : waiting + " wait"),
        "Start or undrain a node that has SchedulesKind() in its kinds. Outboxes need one, too.");
  }
  const double stalled = metrics.Value(kSchedulesStalled);
  if (stalled > 0) {
    problems.Add(
        kCritical, "schedules_stalled",
        StrCat("it cannot calculate the ticks of ",
               http::Counted(static_cast<size_t>(stalled), "schedule")),
        "Its log says why. If a time zone is missing, install tzdata and restart the node.");
  }
}

// Ticks and reliable messages are repeated without a limit, so no caller sees their errors.
void CheckDeliveries(const MetricsSnapshot& metrics, const Problems& problems) {
  constexpr std::string_view kAdvice =
      "Its log names the receiver and the error. Correct that, or start a host of its kind.";
  if (const auto count = static_cast<size_t>(metrics.Value(kSchedulesFailing)); count > 0) {
    problems.Add(kWarning, "schedules_failing",
                 StrCat("the ticks of ", http::Counted(count, "schedule"), " fail again and again"),
                 kAdvice);
  }
  for (const Metric& metric : metrics.metrics) {
    const auto held = [&](const char* of) { return StrCat(of, metric.label_value, " is held up"); };
    if (metric.name == kUpkeepFailing && metric.value != 0)
      problems.Add(kWarning, "upkeep_failing", held("the upkeep of "), "Its log says why.");
    if (metric.name != kProjectionFailing || metric.value == 0) continue;
    problems.Add(
        kWarning, "projection_failing", held("the projection "),
        "Its log says why. After a restore, call Rebuild() or Resume() in each datacenter.");
  }
  if (const auto count = static_cast<size_t>(metrics.Value(kOutboxesStalled)); count > 0) {
    problems.Add(
        kWarning, "outboxes_stalled",
        StrCat("a receiver does not confirm the messages of ", http::Counted(count, "grain")),
        kAdvice);
  }
  if (const auto count = static_cast<size_t>(metrics.Value(metric_names::kDeliveryBlocked));
      count > 0) {
    problems.Add(kWarning, "deliveries_blocked",
                 StrCat("a receiver keeps failing on a message of ", http::Counted(count, "sender"),
                        " (producers, pools, durable channels, subscriptions or feeds)"),
                 kAdvice);
  }
}

// A step is repeated without a limit by default, so no caller sees its errors.
void CheckWorkflows(const LocalNode& node, const MetricsSnapshot& metrics,
                    const Problems& problems) {
  const std::string& datacenter = node.facts.datacenter;
  const std::string where =
      datacenter.empty() ? "" : " --dc " + http::PastableName(datacenter, "NAME");
  if (const auto count = static_cast<size_t>(metrics.Value(kWorkflowsStalled)); count > 0) {
    problems.Add(kWarning, "workflows_stalled",
                 StrCat(http::Counted(count, "workflow"), " cannot continue"),
                 "See why with: quern workflows --phase stalled" + where);
  }
  for (const Metric& metric : metrics.metrics) {
    if (metric.name != kWorkflowsFailing || metric.value < 1) continue;
    const std::string& kind = metric.label_value;
    problems.Add(kWarning, "workflows_failing",
                 StrCat("a step keeps failing in ",
                        http::Counted(static_cast<size_t>(metric.value), "workflow"), " of ", kind),
                 StrCat("See the error with: quern workflows ", http::PastableName(kind, "KIND"),
                        " --phase failing", where));
  }
}

// A drain moves only the schedules that belong to a home. Only their nodes can count the others.
void CheckSchedulesLeft(LocalNode& node, const MetricsSnapshot& metrics, const Problems& problems) {
  const auto count = static_cast<size_t>(metrics.Value(kSchedules));
  const auto is_own_and_drained = [&](const datacenter::DatacenterInfo& known) {
    return known.id == node.facts.datacenter && known.drained;
  };
  if (count == 0 || std::ranges::none_of(node.host.membership().datacenters, is_own_and_drained)) {
    return;
  }
  problems.Add(kWarning, "schedules_left",
               StrCat("it keeps ", http::Counted(count, "schedule"),
                      ", which a drain does not move; no ticks are sent while ",
                      node.facts.datacenter, " is stopped"),
               "Before you retire the datacenter, set them in another one and cancel them here. "
               "See docs/operate/changing-datacenters.md.");
}

}  // namespace

void AddDurableWorkProblems(LocalNode& node, const MetricsSnapshot& metrics,
                            v1::OverviewResponse& overview) {
  const Problems problems{overview, node.name};
  CheckSchedules(node, metrics, problems);
  CheckSchedulesLeft(node, metrics, problems);
  CheckDeliveries(metrics, problems);
  CheckWorkflows(node, metrics, problems);
}

}  // namespace quern::admin
