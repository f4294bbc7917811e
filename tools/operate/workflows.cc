// `quern workflows`: lists workflows, shows the steps and the result of one, and cancels or retries it.

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <absl/strings/str_cat.h>
#include <absl/time/time.h>

#include "tools/commands.h"
#include "tools/operate/session.h"
#include "tools/output/text.h"
#include "tools/output/text_table.h"

namespace quern::tools {
namespace {

constexpr char kWorkflowsHelp[] = R"(Lists workflows, shows their steps, and cancels or retries one.

Usage: quern workflows [KIND|KIND/KEY] [options]

Examples
  quern workflows --phase failing      those whose step has failed and is repeated
  quern workflows --phase stalled      those that need a correction of the code
  quern workflows refund --limit 0     all of one kind
  quern workflows refund/7             how it has ended, its steps and its result
  quern workflows refund/7 --cancel    fails one of its waits, so that it can compensate

The phases are running, waiting, stalled, succeeded, failed and cancelled; failing selects among the
first three. A list reads the stores of one datacenter, and activates nothing. A change and a result
need QUERN_ADMIN_WRITABLE=yes on the nodes.

--cancel and --retry exit with 0 if they have had their effect, with 1 if the workflow has refused, and
with 4 if the effect is still to come or unknown.
)";

Tone ToneOfWorkflowState(const std::string& state) {
  if (state == "succeeded" || state == "done") return Tone::kGood;
  if (state == "failing" || state == "stalled" || state == "unreadable") return Tone::kBad;
  return state == "failed" ? Tone::kWarning : Tone::kPlain;
}

std::string StateOfWorkflow(const v1::Workflow& row) {
  return row.failing() && row.phase() != "stalled" ? "failing" : row.phase();
}

std::string WorkflowTimeText(double unix_ms) {
  if (unix_ms == 0) return "";
  return absl::FormatTime("%m-%d %H:%M:%S", absl::UnixEpoch() + absl::Milliseconds(unix_ms),
                          absl::LocalTimeZone());
}

std::string AttemptsText(const v1::Workflow::Step& step) {
  return step.attempts() == 0 ? "" : CountText(step.attempts());
}

// The error of a cancelled step says less than the failure before it.
const std::string& ErrorOfStep(const v1::Workflow::Step& step) {
  const bool was_cancelled = step.state() == "cancelled" && !step.last_failure().empty();
  return was_cancelled || step.error().empty() ? step.last_failure() : step.error();
}

std::string ErrorOfRow(const v1::Workflow& row, const v1::Workflow::Step& step) {
  if (row.phase() == "cancelled" && step.state() == "cancelled") return ErrorOfStep(step);
  return row.error().empty() ? step.error() : row.error();
}

int ListWorkflows(Session& session, const v1::WorkflowsRequest& request) {
  v1::WorkflowsResponse response;
  if (Status read = session.List("Workflows", request, &response); !read.ok())
    return session.Fail(read);
  // These fields are those of the first page. A node that cannot continue a search sets only `incomplete`.
  const bool is_cut =
      response.incomplete() && response.searched() == 0 && response.kind_names().empty();
  response.set_incomplete(is_cut || !response.next().empty());
  response.clear_searched();
  TextTable table({{"WORKFLOW"},
                   {"PHASE"},
                   {"AGE", TextTable::kNumber},
                   {"STEP"},
                   {"ATTEMPTS", TextTable::kNumber | TextTable::kMinor},
                   {"ERROR", TextTable::kProse}});
  for (const v1::Workflow& row : response.workflows()) {
    const v1::Workflow::Step step = row.steps().empty() ? v1::Workflow::Step() : row.steps(0);
    const std::string state = StateOfWorkflow(row);
    table.Add({row.target(),
               {state, ToneOfWorkflowState(state)},
               MillisText(row.age_ms()),
               step.name(),
               AttemptsText(step),
               ErrorOfRow(row, step)});
  }
  const int code = session.Show(response, table.Format(session.terminal()));
  if (is_cut) {
    session.Remark("There may be more: name a kind or a --phase, or raise --timeout.");
  } else if (session.listed_nothing() && code == kExitOk) {
    const std::string& datacenter = response.datacenter();
    session.Remark("No such workflow is stored" + (datacenter.empty() ? "" : " in " + datacenter) +
                   ".");
  }
  return code;
}

std::string StateOfStepText(const v1::Workflow::Step& step) {
  const std::string counts = step.count() == 0
                                 ? ""
                                 : absl::StrCat(" (", step.count_ended(), " of ", step.count(),
                                                " ended, ", step.count_failed(), " failed)");
  if (step.due_in_ms() <= 0) return step.state() + counts;
  return "due in " + MillisText(step.due_in_ms()) + (step.state() == "failing" ? ", failing" : "") +
         counts;
}

std::string WorkflowStepsTable(const v1::Workflow& one, const Terminal& terminal) {
  TextTable table({{"STEP"},
                   {"SORT"},
                   {"STATE"},
                   {"BEGAN", TextTable::kMinor},
                   {"TOOK", TextTable::kNumber | TextTable::kMinor},
                   {"ATTEMPTS", TextTable::kNumber},
                   {"LAST ERROR", TextTable::kProse}});
  for (const v1::Workflow::Step& step : one.steps()) {
    const bool is_timed = step.began_at_ms() != 0 && step.ended_at_ms() >= step.began_at_ms();
    table.Add({step.name(),
               step.sort(),
               {StateOfStepText(step), ToneOfWorkflowState(step.state())},
               WorkflowTimeText(step.began_at_ms()),
               is_timed ? MillisText(step.ended_at_ms() - step.began_at_ms()) : "",
               AttemptsText(step),
               ErrorOfStep(step)});
  }
  return table.Format(terminal);
}

std::string WorkflowHead(const v1::Workflow& one, size_t columns) {
  std::string head = absl::StrCat(one.target(), ": ", StateOfWorkflow(one), ", version ",
                                  one.version(), ", started ", MillisText(one.age_ms()), " ago");
  if (one.ended_at_ms() != 0) head += ", ended at " + WorkflowTimeText(one.ended_at_ms());
  if (one.unread_signals() != 0) head += ", " + CountText(one.unread_signals(), "unread signal");
  head += '.';
  if (one.queued()) head += " Its next step waits for a place on its node.";
  if (one.awaits_cancellation()) head += " A cancellation is stored, and has reached no wait yet.";
  return Paragraph("", Printable(head), columns) +
         (one.error().empty() ? "" : Paragraph("Error: ", Printable(one.error()), columns));
}

// Reads a workflow with all its steps. The pages come from the last to the first.
Status ReadWorkflow(Session& session, v1::WorkflowsRequest request,
                    v1::WorkflowsResponse& response) {
  for (bool is_first = true; is_first || !request.after().empty(); is_first = false) {
    v1::WorkflowsResponse page;
    if (Status read = session.Call("Workflows", request, &page); !read.ok()) return read;
    if (page.workflows().empty() || (!is_first && page.next() == request.after()))
      return absl::InternalError("the node has not answered with the next steps of the workflow");
    request.set_after(page.next());
    if (is_first) {
      response = std::move(page);
      continue;
    }
    auto& steps = *page.mutable_workflows(0)->mutable_steps();
    steps.MergeFrom(response.workflows(0).steps());
    steps.Swap(response.mutable_workflows(0)->mutable_steps());
  }
  response.clear_next();
  return absl::OkStatus();
}

int ShowWorkflow(Session& session, const v1::WorkflowsRequest& request) {
  v1::WorkflowsResponse response;
  if (Status read = ReadWorkflow(session, request, response); !read.ok()) return session.Fail(read);
  v1::Workflow& one = *response.mutable_workflows(0);
  v1::WorkflowsResponse with_result;
  Status result;
  if (one.has_result() && response.writable())
    result = session.Call("WorkflowResult", request, &with_result);
  if (result.ok() && !with_result.workflows().empty()) {
    one.set_result_json(with_result.workflows(0).result_json());
    *one.mutable_result_notes() = with_result.workflows(0).result_notes();
  }
  std::string text =
      WorkflowHead(one, session.terminal().columns) + WorkflowStepsTable(one, session.terminal());
  if (!one.result_json().empty())
    text += "Result: " + PrintableJson(IndentedJson(one.result_json())) + "\n";
  session.ShowResult(response, text);
  for (const std::string& note : one.result_notes()) session.Remark(note);
  if (one.has_result() && !response.writable())
    session.Remark(
        "Its result is users' data: only a node with QUERN_ADMIN_WRITABLE=yes shows it.");
  return result.ok() ? kExitOk : session.Fail(result);
}

StatusOr<v1::Workflow> PresentWorkflow(Session& session, const std::string& target) {
  v1::WorkflowsRequest request;
  request.set_target(target);
  v1::WorkflowsResponse response;
  if (Status read = session.Call("Workflows", request, &response); !read.ok()) return read;
  if (response.workflows().empty()) return absl::NotFoundError("it is not stored");
  return response.workflows(0);
}

// Only the stored workflow shows whether a cancellation that was not answered is still to come.
Status ExplainUnchanged(Session& session, const std::string& target, bool cancels,
                        const Status& asked) {
  const std::string done = cancels ? "cancelled" : "retried";
  if (!absl::IsDeadlineExceeded(asked)) {
    const Status read =
        absl::IsNotFound(asked) ? PresentWorkflow(session, target).status() : Status();
    const Status& why = absl::IsInvalidArgument(read) ? read : asked;
    return {why.code(), absl::StrCat(target, " was not ", done, ": ", why.message())};
  }
  const StatusOr<v1::Workflow> now = PresentWorkflow(session, target);
  if (cancels && now.ok() && now->awaits_cancellation()) {
    return absl::DeadlineExceededError(absl::StrCat(
        target, " is not cancelled yet: ",
        now->phase() == "stalled"                     ? "it has stalled"
        : now->failing() && now->phase() != "running" ? "its failing step cannot be interrupted"
                                                      : "a step still runs",
        ". The request is stored, and ends its next wait; without one, the workflow finishes as "
        "usual"));
  }
  return absl::DeadlineExceededError(
      absl::StrCat("it is unknown whether ", target, " was ", done, ": ", asked.message()));
}

bool HasCancelledWait(const StatusOr<v1::Workflow>& one) {
  return one.ok() && std::ranges::contains(one->steps(), "cancelled", &v1::Workflow::Step::state);
}

int ChangeWorkflow(Session& session, const std::string& target, bool cancels) {
  // A workflow also answers OK to a second cancellation, which ends no further wait.
  const bool is_repeated = cancels && HasCancelledWait(PresentWorkflow(session, target));
  v1::MessageRequest request;
  request.set_target(target);
  request.set_message(cancels ? "quern.CancelWorkflow" : "quern.RetryWorkflow");
  v1::MessageResponse response;
  if (Status asked = session.Call("Ask", request, &response); !asked.ok())
    return session.Fail(ExplainUnchanged(session, target, cancels, asked));
  const std::string said =
      !cancels      ? " runs again."
      : is_repeated ? " is cancelled by an earlier request, so this one has changed nothing."
                    : " is cancelled: its wait has ended, and its remaining steps run.";
  return session.ShowResult(
      response,
      Printable(target + said + " See how it ends with: quern workflows " + ShellWord(target)) +
          "\n");
}

}  // namespace

int RunWorkflows(std::vector<std::string> arguments) {
  std::vector<std::string> targets;
  v1::WorkflowsRequest request;
  bool cancels = false;
  bool retries = false;
  Session session("workflows", kWorkflowsHelp, Session::kScoped | Session::kPaged);
  session.line().Add("KIND/KEY", &targets);
  session.line().Add("--phase", "NAME", "only the workflows in this phase, or the failing ones",
                     request.mutable_phase());
  session.line().Add("--cancel", "cancels the workflow", &cancels);
  session.line().Add("--retry", "runs a stalled workflow or its failing step now", &retries);
  if (const std::optional<int> code = session.Parse(std::move(arguments))) return *code;
  if (targets.size() > 1) return session.line().Refuse("name one kind or one workflow");
  if (!targets.empty()) request.set_target(targets.front());
  const bool is_one = request.target().contains('/');
  if (cancels && retries) return session.line().Refuse("write either --cancel or --retry");
  if ((cancels || retries) && !is_one)
    return session.line().Refuse("name the workflow as KIND/KEY");
  // An operator might take it for a condition of the change.
  if ((cancels || retries) && !request.phase().empty())
    return session.line().Refuse("--phase selects from a list, so leave it out");
  if (cancels || retries) return ChangeWorkflow(session, request.target(), cancels);
  return is_one ? ShowWorkflow(session, request) : ListWorkflows(session, request);
}

}  // namespace quern::tools
