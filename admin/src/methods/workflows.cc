// The method that lists workflows.

#include <algorithm>
#include <array>
#include <string>

#include <absl/strings/ascii.h>
#include <absl/strings/str_join.h>

#include "base/fields.h"
#include "base/text.h"
#include "methods/method.h"
#include "methods/store_loss.h"
#include "quern/cluster/internal/stored_grains.h"
#include "quern/runtime/internal/encoded_target.h"
#include "quern/runtime/internal/handler_access.h"
#include "quern/runtime/network_port.h"
#include "quern/workflow/internal/record.h"

namespace quern::admin {
namespace {

constexpr std::array kWorkflowPhases = {"running",   "waiting", "stalled",
                                        "succeeded", "failed",  "cancelled"};

// Fills the response to one request.
class WorkflowList {
 public:
  WorkflowList(const Call& call, const v1::WorkflowsRequest& request,
               v1::WorkflowsResponse& response)
      : call_(call), request_(request), response_(response) {}

  Status Fill() {
    if (!phase_.empty() && std::ranges::count(kWorkflowPhases, phase_) == 0)
      return absl::InvalidArgumentError("the phases are " + absl::StrJoin(kWorkflowPhases, ", "));
    const std::string& target = request_.target();
    const size_t slash = target.find('/');
    if (slash != std::string::npos)
      return AddOne({target.substr(0, slash), target.substr(slash + 1)});
    if (!target.empty()) return AddKind(target);
    for (const std::string& kind : system_.network_port().HostedKinds()) {
      if (!quern::internal::IsWorkflowKind(system_, kind) || response_.incomplete()) continue;
      if (Status added = AddKind(kind); !added.ok()) return added;
    }
    return absl::OkStatus();
  }

 private:
  Status CheckStore(const std::string& kind) const {
    const GrainOptions* const options =
        quern::internal::EncodedTarget::OptionsOfKind(system_, kind);
    if (stored_.has_own() && (options == nullptr || options->state_store == nullptr)) return {};
    return absl::FailedPreconditionError("the program has a store of its own: use quern ask " +
                                         kind + "/KEY DescribeWorkflow");
  }

  Status AddOne(const GrainId& id) {
    if (Status valid = id.Validate(); !valid.ok()) return valid;
    if (Status readable = CheckStore(id.kind); !readable.ok()) return readable;
    auto state = stored_.has_global() ? stored_.FindGlobal(id, call_.timeout) : StoredState();
    if (state.ok() && !state->exists) state = stored_.FindOwn(id, call_.timeout);
    if (!state.ok()) return state.status();
    const StatusOr<WorkflowInfo> info = workflow::DescribeStored(state->snapshot);
    if (info.ok()) AddRow(id, *info);
    return info.status();
  }

  Status AddKind(const std::string& kind) {
    const auto visit = [&](const StoredState& state) {
      StatusOr<WorkflowInfo> info = workflow::DescribeStored(state.snapshot);
      const bool is_wanted = info.ok() && (phase_.empty() || phase_ == PhaseOf(*info));
      const bool is_full =
          static_cast<size_t>(response_.workflows_size()) == PageRows(request_.limit());
      response_.set_incomplete((is_wanted && is_full) || system_.clock().Now() >= until_);
      if (response_.incomplete()) return absl::CancelledError();
      if (!is_wanted) return absl::OkStatus();
      if (!info->steps.empty()) info->steps = {StepInfo(info->steps.back())};
      AddRow(state.id, *info);
      return absl::OkStatus();
    };
    Status listed = CheckStore(kind);
    if (listed.ok()) listed = stored_.ForEachOwn(kind, call_.timeout, visit);
    if (listed.ok() && stored_.has_global())
      listed = stored_.ForEachGlobal(kind, call_.timeout, visit);
    return response_.incomplete() ? absl::OkStatus() : listed;
  }

  static const char* PhaseOf(const WorkflowInfo& info) {
    return kWorkflowPhases[static_cast<size_t>(info.phase)];
  }

  void AddRow(const GrainId& id, const WorkflowInfo& info) {
    const WallTime now = system_.clock().WallNow();
    v1::Workflow& row = *response_.add_workflows();
    row.set_target(id.ToString());
    row.set_phase(PhaseOf(info));
    row.set_version(info.version);
    row.set_age_ms(Milliseconds(now - info.started));
    row.set_error(info.error);
    row.set_unread_signals(info.unread_signals);
    for (const StepInfo& step : info.steps) {
      v1::Workflow::Step& added = *row.add_steps();
      added.set_name(step.name);
      added.set_sort(step.sort);
      added.set_ended(step.has_ended);
      added.set_failures(step.failures);
      added.set_due_in_ms(Milliseconds(std::max(step.due.value_or(now), now) - now));
      added.set_error(step.error);
    }
  }

  const Call& call_;
  const v1::WorkflowsRequest& request_;
  v1::WorkflowsResponse& response_;
  System& system_ = call_.node.system;
  const cluster::internal::StoredGrains& stored_ =
      system_.Service<cluster::internal::StoredGrains>();
  const std::string phase_ = absl::AsciiStrToLower(request_.phase());
  const Time until_ = TimeAfter(system_.clock().Now(), call_.timeout / 2);
};

Status ListWorkflows(const Call& call, const v1::WorkflowsRequest& request,
                     v1::WorkflowsResponse& response) {
  const Status listed = WorkflowList(call, request, response).Fill();
  Status intact = VerifyOwnStore(call.node.system, call.timeout / 2);
  if (intact.ok()) intact = VerifyGlobalStore(call.node.system, call.timeout / 2);
  return intact.ok() ? listed : intact;
}

}  // namespace

constinit const Method kWorkflows = {
    .name = "Workflows", .reach = Method::Reach::kOneNode, .answer = kTyped<ListWorkflows>};

}  // namespace quern::admin
