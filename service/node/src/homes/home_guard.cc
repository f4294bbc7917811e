#include "homes/home_guard.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <memory>
#include <string>
#include <utility>

#include "homes/home_check_limits.h"
#include "options/environment.h"
#include "quern/cluster/internal/blocking_calls.h"
#include "quern/cluster/internal/typed_records.h"
#include "quern/cluster_node.h"
#include "quern/datacenter/internal/global_store_check.h"
#include "quern/runtime/internal/cause.h"
#include "quern/support/url.h"

namespace quern::internal {
namespace {

// Nodes that start together lose some of their writes to each other.
constexpr int kRecordAttemptsMin = 8;
constexpr Duration kRecordPause = std::chrono::milliseconds(20);

// An activation or another start may have written the same value since the check, which is as good.
std::future<Status> BeginWrite(cluster::ControlPlane& plane, cluster::Table table,
                               const cluster::Record& record) {
  const auto answer = std::make_shared<std::promise<Status>>();
  std::future<Status> result = answer->get_future();
  const auto on_written = [&plane, table, record, answer](const cluster::CasResult& cas) {
    if (cas.outcome == cluster::CasOutcome::kApplied) return answer->set_value(absl::OkStatus());
    const Status failed = absl::UnavailableError(OptionName("global_control_plane") +
                                                 ": cannot record the home rule: " + cas.detail);
    plane.Get(table, record.key, kHomeCheckTimeout,
              [value = record.value, answer, failed](const StatusOr<cluster::Record>& read) {
                answer->set_value(read.ok() && read->value == value ? Status() : failed);
              });
  };
  cluster::internal::WriteRecord(plane, table, record.key, record.value, record.revision,
                                 kHomeCheckTimeout, on_written);
  return result;
}

}  // namespace

Status ConfirmGlobalStore(const ClusterNodeOptions& options, const cluster::NodeOptions& node,
                          cluster::ControlPlane& global) {
  datacenter::NodeOptions checked;
  checked.cluster = node;
  checked.global = &global;
  checked.global_store.accepted_id = options.accept_global_store;
  checked.global_store.place = support::HideSecrets(options.global_control_plane);
  if (options.system.state_store == nullptr && options.region_state_store.empty()) {
    checked.global_store.states_in =
        options.global_state_store.empty() ? "the global control plane" : "a database";
  }
  Status status = datacenter::CheckGlobalStore(checked);
  if (status.ok()) return status;
  const std::string option = CauseDetail(status, ErrorCause::kOption).value_or("control_plane");
  return {status.code(), OptionName(option) + ": " + std::string(status.message())};
}

Status HomeGuard::Check(cluster::ControlPlane* global, System& system) {
  if (global == nullptr) return absl::OkStatus();
  global_ = global;
  check_.emplace(options_, *global, system,
                 HomeStores::Of(system.Service<cluster::internal::StoredGrains>()));
  return Compare();
}

Status HomeGuard::Compare() {
  StatusOr<HomeCheck::Result> result = check_->Run();
  if (!result.ok()) return result.status();
  result_ = *std::move(result);
  if (std::ranges::includes(accepted_, result_.changes)) return absl::OkStatus();
  if (AcceptsNewHomes(options_, result_.id)) {
    accepted_ = result_.changes;
    logger_.Log(LogLevel::kWarn, "this start accepts a change of the home rule or of a scope",
                {{"id", result_.id}, {"changes", result_.changes.size()}});
    return absl::OkStatus();
  }
  const size_t others = result_.refusals.size() - 1;
  return absl::FailedPreconditionError(
      result_.refusals.front() +
      (others == 0 ? "" : "; --check-release lists " + std::to_string(others) + " more"));
}

// The claims are written first, because the notes say that they are complete.
Status HomeGuard::Record() {
  if (!check_.has_value()) return absl::OkStatus();
  const Time deadline = TimeAfter(SystemClock().Now(), options_.join_timeout);
  // Until this node joined, the others have saved under the former scope.
  Status status = result_.changes_scope ? Compare() : absl::OkStatus();
  for (int attempt = 1; status.ok(); ++attempt) {
    status = Write(cluster::Table::kState, result_.claims);
    if (status.ok()) status = Write(cluster::Table::kControl, result_.notes);
    if (status.ok() || (attempt >= kRecordAttemptsMin && SystemClock().Now() >= deadline)) break;
    PauseThread(kRecordPause);
    status = Compare();
  }
  check_.reset();
  result_ = {};
  accepted_.clear();
  return status;
}

// The writes run together, because each takes a round trip to another site.
Status HomeGuard::Write(cluster::Table table, const std::vector<cluster::Record>& records) {
  for (size_t next = 0; next < records.size();) {
    std::vector<std::future<Status>> results;
    for (; next < records.size() && results.size() < kClaimWritesMax; ++next)
      results.push_back(BeginWrite(*global_, table, records[next]));
    Status written;
    for (std::future<Status>& result : results) written.Update(result.get());
    if (!written.ok()) return written;
  }
  return absl::OkStatus();
}

}  // namespace quern::internal
