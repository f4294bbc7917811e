// A nightly job in a cluster of three nodes. Each node sets the schedule when it starts, and the job
// runs once per tick in the whole cluster. So that there is something to see, the sample also makes it
// run now. Here the nodes share a process; with a control plane like "nats://.." each is a program.

#include <quern/cluster_node.h>
#include <quern/quern.h>
#include <quern/schedules.h>

#include <iostream>
#include <memory>
#include <semaphore>
#include <vector>

std::counting_semaphore<> reports_written{0};

struct ReportApi : quern::Protocol<void(quern::ScheduleTick)> {
  static constexpr std::string_view kKind = "report";
};

struct Runs {
  int64_t count = 0;
  quern::Marks marks;
};
struct Report : quern::Grain<ReportApi> {
  quern::Status On(const quern::ScheduleTick& tick) {
    quern::Status applied = tick.ApplyOnce(runs->marks, [&] { ++runs->count; });
    return applied.ok() ? Publish(runs.Save()) : applied;
  }

  quern::Status Publish(quern::Status saved) {
    std::cout << "report " << runs->count << " of " << key() << ": " << saved << "\n";
    reports_written.release();
    return saved;
  }

  quern::State<Runs> runs{this};
};

int main() {
  std::vector<std::unique_ptr<quern::ClusterNode>> nodes;
  for (const char* name : {"a", "b", "c"}) {
    auto node =
        quern::ClusterNode::Start({.cluster = "reports",
                                   .kinds = {quern::SchedulesKind(), quern::KindOf<Report>()},
                                   .node = name,
                                   .log = quern::LogLevel::kError});
    if (!node.ok()) return 1;
    const auto report = (*node)->Grain<ReportApi>("sales");
    const auto at_three = quern::When::Cron("0 0 3 * * *", "Europe/Berlin");
    std::cout << name << " sets it: " << quern::SetSchedule(report, "nightly", at_three) << "\n";
    nodes.push_back(*std::move(node));
  }

  const auto report = nodes.back()->Grain<ReportApi>("sales");
  const auto schedules = quern::ListSchedules(report);
  for (const quern::ScheduleInfo& schedule : schedules.value()) {
    std::cout << schedule.name << ": " << schedule.when.ToString() << "\n";
  }

  nodes.erase(nodes.begin());
  std::cout << "a has left; one more run, now\n";
  if (!quern::SetSchedule(report, "now", quern::When::After({})).ok()) return 1;
  reports_written.acquire();
}
