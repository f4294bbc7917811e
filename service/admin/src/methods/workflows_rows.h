// Describes a stored workflow in the messages of the API. Pure functions.

#ifndef QUERN_ADMIN_SRC_METHODS_WORKFLOWS_ROWS_H_
#define QUERN_ADMIN_SRC_METHODS_WORKFLOWS_ROWS_H_

#include <cstddef>
#include <string>
#include <string_view>

#include "quern/admin/v1/admin.pb.h"
#include "quern/runtime/grain_id.h"
#include "quern/workflow/api.h"

namespace quern::admin {

// Returns the name of a phase in lower case, or "failing", or "" for an empty text.
//   INVALID_ARGUMENT  The text is none of these.
StatusOr<std::string> ParseWorkflowFilter(std::string_view text);

// Returns true if the workflow passes a result of ParseWorkflowFilter().
bool MatchesWorkflowFilter(const WorkflowInfo& info, std::string_view filter);

// Returns a workflow without its steps.
v1::Workflow WorkflowRow(const GrainId& id, const WorkflowInfo& info, WallTime now);

// Returns the step of `info` with this index.
v1::Workflow::Step WorkflowStepRow(const WorkflowInfo& info, size_t index, WallTime now);

// Return why CancelWorkflow or RetryWorkflow would have no effect now, or "" if it may have one.
std::string WhyNoCancellation(const WorkflowInfo& info);
std::string WhyNoRetry(const WorkflowInfo& info);

// Returns the index of the step that stands for a workflow in a list. The workflow must have a step.
size_t MostTellingStep(const WorkflowInfo& info);

// Return an upper bound of the size of their JSON.
size_t JsonBytesOf(const v1::Workflow::Step& step);
size_t JsonBytesOf(const v1::Workflow& row);

}  // namespace quern::admin

#endif  // QUERN_ADMIN_SRC_METHODS_WORKFLOWS_ROWS_H_
