#include "methods/topic_problems.h"

#include <string>

#include <absl/strings/str_cat.h>

#include "quern/channel/internal/durable_checks.h"
#include "quern/channel/system_topics.h"

namespace quern::admin {

// The texts name no node, so that the reports of all nodes become one problem.
void AddTopicProblems(LocalNode& node, v1::OverviewResponse& overview) {
  const auto add = [&](v1::Problem::Severity severity, const char* id, const std::string& name,
                       const char* what, const std::string& advice) {
    const std::string& datacenter = node.facts.datacenter;
    v1::Problem& problem = *overview.add_problems();
    problem.set_severity(severity);
    problem.set_id(id);
    problem.set_text(absl::StrCat("the durable subscription ", durable::Quote(name),
                                  datacenter.empty() ? "" : " in ", datacenter, what));
    problem.set_advice(advice);
  };
  const TopicStats stats = node.system.topics().Stats();
  if (!stats.log_held_by.empty()) {
    add(v1::Problem::CRITICAL, "topic_log_full", stats.log_held_by,
        " has not read the oldest messages of the full log, so durable publishes fail",
        "Start or correct the subscriber, raise max_msgs of the log's stream, or run: " +
            durable::DropCommand(stats.log_held_by));
  }
  for (const std::string& name : stats.overtaken) {
    add(v1::Problem::WARNING, "subscription_overtaken", name,
        " has fallen behind the limits of the log, and may have lost messages",
        "Raise the limits of the log's stream. If the name is refused or no longer used, run: " +
            durable::DropCommand(name));
  }
  for (const std::string& name : stats.unused) {
    add(v1::Problem::WARNING, "subscription_unused", name,
        " has been closed for over a week, and its unread messages may fill the log",
        "Start the subscriber, or run: " + durable::DropCommand(name));
  }
}

}  // namespace quern::admin
