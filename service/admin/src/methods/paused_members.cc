#include "methods/paused_members.h"

#include "quern/cluster/internal/fitness_report.h"

namespace quern::admin {

std::vector<std::string> AddPausedMembers(const LocalNode& node, v1::OverviewResponse& overview) {
  const auto fitness = node.system.Service<cluster::internal::FitnessReport>().Get();
  const cluster::ViewInfo view = node.host.membership().view;
  std::vector<std::string> names;
  for (const cluster::MemberInfo& member : view.members) {
    if (!fitness.StandsStill(member.address.process_id)) continue;
    names.push_back(member.node_id);
    v1::Problem& problem = *overview.add_problems();
    problem.set_severity(v1::Problem::CRITICAL);
    problem.set_id("stands_still");
    problem.set_node(FullName(node.facts.datacenter, member.node_id));
    problem.set_text("its process stands still most of the time");
    problem.set_advice(
        "Check its machine for swapping, a CPU limit, a stalled disk or a debugger, or stop the "
        "node. It drains itself until it runs steadily, if steady nodes host all its kinds.");
  }
  return names;
}

}  // namespace quern::admin
