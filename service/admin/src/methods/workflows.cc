// The methods that list workflows, and show the steps and the result of one. They only read the stores.

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>

#include "base/fields.h"
#include "json/state_json.h"
#include "methods/method.h"
#include "methods/store_loss.h"
#include "methods/workflows_rows.h"
#include "methods/workflows_search.h"
#include "quern/json.h"
#include "quern/runtime/internal/encoded_target.h"
#include "quern/runtime/internal/layout.h"
#include "quern/runtime/internal/quarantine.h"
#include "quern/workflow/internal/record.h"
#include "text/text.h"

namespace quern::admin {
namespace {

// The rows or steps of one answer; the rest is left for its other fields.
constexpr size_t kWorkflowRowBytesMax = kAnswerBytesMax * 9 / 10;
// A search with a filter reads so many records at a time.
constexpr size_t kFilteredPageRecords = 512;

// A kind has only lower case, but each character of a key counts.
GrainId WorkflowIdOf(const std::string& target) {
  const size_t slash = target.find('/');
  return {http::Normalized(target.substr(0, slash)), target.substr(slash + 1)};
}

// A workflow in quarantine cannot change its record, which mostly says that it runs.
bool NoteQuarantine(System& system, const GrainId& id, WorkflowInfo& info) {
  const Status runs = system.Service<internal::Quarantine>().Check(id);
  if (runs.ok() || info.phase >= WorkflowPhase::kSucceeded) return false;
  info.phase = WorkflowPhase::kStalled;
  info.error = std::string(runs.message());
  return true;
}

// Returns a row with one step, or none if the record is not wanted.
std::optional<v1::Workflow> ListedWorkflow(System& system, StoredState& state,
                                           const std::string& filter, WallTime now) {
  StatusOr<WorkflowInfo> info = workflow::DescribeStored(std::move(state.snapshot));
  if (!info.ok()) {
    if (absl::IsNotFound(info.status()) || !filter.empty()) return std::nullopt;
    v1::Workflow row;
    row.set_target(state.id.ToString());
    row.set_phase("unreadable");
    row.set_error(std::string(info.status().message()));
    return row;
  }
  NoteQuarantine(system, state.id, *info);
  if (!MatchesWorkflowFilter(*info, filter)) return std::nullopt;
  v1::Workflow row = WorkflowRow(state.id, *info, now);
  if (!info->steps.empty()) *row.add_steps() = WorkflowStepRow(*info, MostTellingStep(*info), now);
  return row;
}

// It looks for one row more than the page takes, so that the last page has no `next`.
Status AddWorkflowPage(const Call& call, const v1::WorkflowsRequest& request,
                       v1::WorkflowsResponse& response) {
  const StatusOr<std::string> filter = ParseWorkflowFilter(request.phase());
  if (!filter.ok()) return filter.status();
  const size_t rows_max = PageRows(request.limit());
  const WallTime now = call.node.system.clock().WallNow();
  std::string behind_last_row;
  size_t bytes = 0;
  const auto visit = [&](const WorkflowSearch::Found& found) {
    if (std::optional<v1::Workflow> row =
            ListedWorkflow(call.node.system, found.state, *filter, now)) {
      bytes += JsonBytesOf(*row);
      if (std::cmp_equal(response.workflows_size(), rows_max) || bytes > kWorkflowRowBytesMax) {
        response.set_next(behind_last_row);
        return false;
      }
      *response.add_workflows() = *std::move(row);
      behind_last_row = found.Cursor();
    }
    response.set_searched(response.searched() + 1);
    return true;
  };
  WorkflowSearch search(call);
  const StatusOr<std::string> unsearched =
      search.Run({.kind = http::Normalized(request.target()),
                  .after = request.after(),
                  .page_size = filter->empty() ? rows_max + 1 : kFilteredPageRecords},
                 visit);
  if (!unsearched.ok()) return unsearched.status();
  if (!unsearched->empty()) response.set_next(*unsearched);
  response.set_incomplete(!response.next().empty());
  for (const std::string& kind : search.kinds()) response.add_kind_names(kind);
  for (const Status& why : search.omissions()) AddUnanswered(response, call.node.name, why);
  return absl::OkStatus();
}

// Adds the latest steps that fit. The cursor is the number of the steps before them.
Status AddWorkflowSteps(const WorkflowInfo& info, const std::string& after, WallTime now,
                        v1::WorkflowsResponse& response) {
  size_t end = info.steps.size();
  if (!after.empty() && !absl::SimpleAtoi(after, &end))
    return absl::InvalidArgumentError("`after` is not from an earlier answer");
  v1::Workflow& row = *response.mutable_workflows(0);
  size_t bytes = JsonBytesOf(row);
  size_t first = std::min(end, info.steps.size());
  for (; first > 0 && std::cmp_less(row.steps_size(), kRowsMax); --first) {
    v1::Workflow::Step step = WorkflowStepRow(info, first - 1, now);
    bytes += JsonBytesOf(step);
    if (bytes > kWorkflowRowBytesMax) break;
    *row.add_steps() = std::move(step);
  }
  std::reverse(row.mutable_steps()->pointer_begin(), row.mutable_steps()->pointer_end());
  if (first > 0) response.set_next(absl::StrCat(first));
  return absl::OkStatus();
}

struct OneWorkflow {
  WorkflowInfo info = {};
  std::optional<workflow::Value> result = {};
};

// Adds the workflow without its steps.
StatusOr<OneWorkflow> AddOneWorkflow(const Call& call, const GrainId& id,
                                     v1::WorkflowsResponse& response) {
  StatusOr<StoredState> state = WorkflowSearch(call).Find(id);
  if (!state.ok()) return state.status();
  OneWorkflow one;
  StatusOr<WorkflowInfo> info = workflow::DescribeStored(state->snapshot, &one.result);
  if (!info.ok())
    return Status(info.status().code(), absl::StrCat(id.ToString(), ": ", info.status().message()));
  one.info = *std::move(info);
  const bool is_set_aside = NoteQuarantine(call.node.system, id, one.info);
  v1::Workflow& row = *response.add_workflows();
  row = WorkflowRow(id, one.info, call.node.system.clock().WallNow());
  row.set_why_no_cancel(is_set_aside ? "it is in quarantine" : WhyNoCancellation(one.info));
  row.set_why_no_retry(is_set_aside ? "it is in quarantine" : WhyNoRetry(one.info));
  return one;
}

// Returns the type of the results of a kind, if this node hosts it.
const internal::WireForm* FormOfResult(System& system, const std::string& kind) {
  const internal::WireTable* const messages = internal::EncodedTarget::MessagesOfKind(system, kind);
  const internal::WireEntry* const await =
      messages == nullptr ? nullptr : messages->FindType("quern.AwaitResult");
  return await == nullptr ? nullptr : &await->reply_form;
}

bool HasResultToShow(System& system, const GrainId& id, const OneWorkflow& one) {
  const internal::WireForm* const form = FormOfResult(system, id.kind);
  if (!one.result.has_value()) return false;
  return !one.result->bytes.empty() ||
         (form != nullptr && form->kind != internal::WireForm::Kind::kNothing);
}

// A struct is stored with its layout, and so is shown as the program of that time has written it. Any other value
// needs the type that the present program has.
Status SetWorkflowResult(System& system, const GrainId& id, const std::string& bytes,
                         v1::Workflow& row) {
  const internal::WireForm* const form = FormOfResult(system, id.kind);
  if (form != nullptr && internal::SplitLayout(bytes).layout.empty()) {
    StatusOr<std::string> json = internal::BytesToJson(*form, bytes);
    if (json.ok() && json->size() <= kStateJsonBytesMax) {
      row.set_result_json(*std::move(json));
      return absl::OkStatus();
    }
  }
  StoredState as_state{.id = id, .exists = true};
  as_state.snapshot.data = bytes;
  const StatusOr<v1::StateResponse> shown = ShowState(as_state, /*as_http=*/true);
  if (absl::IsResourceExhausted(shown.status())) {
    return absl::ResourceExhaustedError(
        absl::StrCat("the result of ", id.ToString(), " is too large to show: it has ",
                     bytes.size(), " bytes, and its JSON may have ", kStateJsonBytesMax));
  }
  if (!shown.ok()) return shown.status();
  row.set_result_json(shown->value_json());
  *row.mutable_result_notes() = shown->notes();
  return absl::OkStatus();
}

// A store that has lost state would show old or missing workflows as if they were true.
Status CompleteWorkflows(const Call& call, const Status& read, v1::WorkflowsResponse& response) {
  response.set_writable(call.node.writable);
  response.set_datacenter(call.node.facts.datacenter);
  Status intact = VerifyOwnStore(call.node.system, call.timeout / 2);
  if (intact.ok()) intact = VerifyGlobalStore(call.node.system, call.timeout / 2);
  return intact.ok() ? read : intact;
}

Status AddWorkflowWithSteps(const Call& call, const v1::WorkflowsRequest& request,
                            v1::WorkflowsResponse& response) {
  const GrainId id = WorkflowIdOf(request.target());
  const StatusOr<OneWorkflow> one = AddOneWorkflow(call, id, response);
  if (!one.ok()) return one.status();
  System& system = call.node.system;
  response.mutable_workflows(0)->set_has_result(HasResultToShow(system, id, *one));
  return AddWorkflowSteps(one->info, request.after(), system.clock().WallNow(), response);
}

Status AddWorkflowWithResult(const Call& call, const GrainId& id, v1::WorkflowsResponse& response) {
  const StatusOr<OneWorkflow> one = AddOneWorkflow(call, id, response);
  if (!one.ok() || !HasResultToShow(call.node.system, id, *one)) return one.status();
  v1::Workflow& row = *response.mutable_workflows(0);
  row.set_has_result(true);
  return SetWorkflowResult(call.node.system, id, one->result->bytes, row);
}

Status ListWorkflows(const Call& call, const v1::WorkflowsRequest& request,
                     v1::WorkflowsResponse& response) {
  const Status read = request.target().contains('/') ? AddWorkflowWithSteps(call, request, response)
                                                     : AddWorkflowPage(call, request, response);
  return CompleteWorkflows(call, read, response);
}

Status ReadWorkflowResult(const Call& call, const v1::WorkflowsRequest& request,
                          v1::WorkflowsResponse& response) {
  if (!request.target().contains('/'))
    return absl::InvalidArgumentError("\"" + request.target() +
                                      "\" is no workflow: write KIND/KEY");
  const GrainId id = WorkflowIdOf(request.target());
  Status read = CompleteWorkflows(call, AddWorkflowWithResult(call, id, response), response);
  if (read.ok()) call.NoteChange(id.ToString(), "read the result");
  return read;
}

// Another node may have answered.
void FinishWorkflows(const Call& call, const v1::WorkflowsRequest& /*request*/,
                     v1::WorkflowsResponse& response) {
  if (!call.node.writable) response.set_writable(false);
  for (const datacenter::DatacenterInfo& known : call.node.host.membership().datacenters) {
    if (known.state != datacenter::DatacenterState::kInactive)
      response.add_datacenter_names(known.id);
  }
}

}  // namespace

constinit const Method kWorkflows = {.name = "Workflows",
                                     .reach = Method::Reach::kAnyNode,
                                     .answer = kTyped<ListWorkflows>,
                                     .finish = kTyped<FinishWorkflows>};
constinit const Method kWorkflowResult = {.name = "WorkflowResult",
                                          .reach = Method::Reach::kAnyNode,
                                          .answer = kTyped<ReadWorkflowResult>};

}  // namespace quern::admin
