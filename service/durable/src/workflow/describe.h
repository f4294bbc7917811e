// Describes the record of a workflow to programs and operators. Pure functions.

#ifndef QUERN_DURABLE_SRC_WORKFLOW_DESCRIBE_H_
#define QUERN_DURABLE_SRC_WORKFLOW_DESCRIBE_H_

#include "quern/workflow/internal/record.h"

namespace quern::workflow {

Status NotStarted();
StatusOr<WorkflowInfo> Describe(const Record& record);

// Returns the code and the beginning of the text of an error, or "".
std::string SummaryOf(const Outcome& outcome);

// Returns true if a step has failed kWorkflowFailuresReported times, and is still being retried.
bool KeepsFailing(const Record& record);

}  // namespace quern::workflow

#endif  // QUERN_DURABLE_SRC_WORKFLOW_DESCRIBE_H_
