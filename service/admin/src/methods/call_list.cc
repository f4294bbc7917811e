// The method Calls.

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "methods/method.h"
#include "methods/own_parts.h"
#include "quern/admin/http_port.h"
#include "quern/runtime/call_metrics.h"

namespace quern::admin {
namespace {

std::string CallsCursor(const v1::MessageCalls& row) {
  return JoinCursor(row.kind(), row.message());
}

Status ListCalls(const Call& call, const v1::CallsRequest& request, v1::CallsResponse& response) {
  const MetricsSnapshot metrics = call.node.system.Metrics();
  response.set_http_refusals_total(metrics.Value(metric_names::kHttpRefusals));
  for (const CallStats& stats : CallStatsOf(metrics)) {
    if (request.without_own() && IsOwnCall(call.node.system, stats)) continue;
    v1::MessageCalls row;
    row.set_kind(stats.kind);
    row.set_message(stats.message);
    row.set_calls_total(static_cast<double>(stats.calls));
    row.set_errors_total(static_cast<double>(stats.errors));
    for (const uint64_t count : stats.buckets) row.add_buckets(static_cast<double>(count));
    row.set_ms_total(stats.seconds * 1000);
    if (CallsCursor(row) > request.after()) *response.add_calls() = std::move(row);
  }
  return absl::OkStatus();
}

void SumCalls(const v1::CallsRequest& request, v1::CallsResponse& response) {
  std::map<std::string, v1::MessageCalls> sums;
  for (const v1::MessageCalls& part : response.calls()) {
    const auto [place, is_first] = sums.try_emplace(CallsCursor(part), part);
    if (is_first) continue;
    v1::MessageCalls& sum = place->second;
    sum.set_calls_total(sum.calls_total() + part.calls_total());
    sum.set_errors_total(sum.errors_total() + part.errors_total());
    sum.set_ms_total(sum.ms_total() + part.ms_total());
    for (int i = 0; i < std::min(sum.buckets_size(), part.buckets_size()); ++i) {
      sum.set_buckets(i, sum.buckets(i) + part.buckets(i));
    }
  }
  response.clear_calls();
  for (auto& [cursor, sum] : sums) *response.add_calls() = std::move(sum);
  KeepFirst(PageRows(request.limit()) + 1, *response.mutable_calls(), CallsCursor);
}

void AddCallBounds(const Call& /*call*/, const v1::CallsRequest& /*request*/,
                   v1::CallsResponse& response) {
  for (const double seconds : kCallSecondsBounds) response.add_bounds_ms(seconds * 1000);
}

}  // namespace

constinit const Method kCallList = {.name = "Calls",
                                    .answer = kTyped<ListCalls>,
                                    .reduce = kTyped<SumCalls>,
                                    .finish = kTyped<AddCallBounds>,
                                    .rows = "calls",
                                    .cursor = kTyped<CallsCursor>};

}  // namespace quern::admin
