// Tells Quern's own actors, grains and messages from those of the program. Thread-safe.

#ifndef QUERN_ADMIN_SRC_METHODS_OWN_PARTS_H_
#define QUERN_ADMIN_SRC_METHODS_OWN_PARTS_H_

#include <algorithm>
#include <string_view>

#include "quern/runtime/call_metrics.h"
#include "quern/runtime/internal/handler_access.h"

namespace quern::admin {

// `name` is the class of an actor or the kind of a grain. Function actors are classes of Quern that run
// the program's code, so the namespace quern alone does not decide.
inline bool IsOwnClass(std::string_view name) {
  constexpr std::string_view kPrefixes[] = {
      "quern.",          "quern::channel::",    "quern::delivery::",
      "quern::outbox::", "quern::projection::", "quern::schedule::"};
  return std::ranges::any_of(kPrefixes, [&](auto prefix) { return name.starts_with(prefix); });
}

// A workflow has the program's kind, but gets messages from Quern for each step and each wait.
inline bool IsOwnCall(const System& system, const CallStats& calls) {
  constexpr std::string_view kOfWorkflows[] = {"Note", "End", "Resume", "ScheduleTick",
                                               "DescribeWorkflow"};
  if (IsOwnClass(calls.kind)) return true;
  // A message has its namespace if the program has one of the same name.
  const bool has_own_name =
      std::ranges::count(kOfWorkflows, calls.message) > 0 || calls.message.starts_with("quern::");
  return has_own_name && internal::IsWorkflowKind(system, calls.kind);
}

}  // namespace quern::admin

#endif  // QUERN_ADMIN_SRC_METHODS_OWN_PARTS_H_
