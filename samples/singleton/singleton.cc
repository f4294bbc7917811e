// Exactly one scheduler in a cluster of three nodes. Each node asks for it, and all get the same one.
// When its node stops, it continues on another. Here the nodes share a process; with a control plane
// like "nats://.." each of them is a program of its own, and the scheduler also survives kill -9.

#include <quern/cluster_node.h>
#include <quern/named_actors.h>
#include <quern/quern.h>

#include <chrono>
#include <iostream>
#include <map>
#include <memory>
#include <string>

using namespace std::chrono_literals;

// The memory of an actor does not move with it, so a grain keeps what has to last.
struct LedgerApi : quern::Protocol<int64_t(int64_t)> {
  static constexpr std::string_view kKind = "ledger";
};
struct Ledger : quern::Grain<LedgerApi> {
  quern::StatusOr<int64_t> On(const int64_t& n) { return jobs.SaveThen(*jobs += n); }
  quern::State<int64_t> jobs{this};
};

struct RunJob {};
struct SchedulerApi : quern::Protocol<std::string(RunJob)> {
  static constexpr std::string_view kKind = "scheduler";
  using Arguments = std::string;  // stored, and passed to the constructor at each start
};

struct Scheduler : quern::Actor<SchedulerApi> {
  explicit Scheduler(std::string its_job) : job(std::move(its_job)) {}

  quern::StatusOr<std::string> On(const RunJob&, quern::Context& context) {
    const quern::StatusOr<int64_t> number = context.Grain<LedgerApi>(job).Ask(int64_t{1});
    if (!number.ok()) return number.status();
    return job + " " + std::to_string(*number) + ", number " + std::to_string(++here) +
           " of this actor";
  }

  const std::string job;
  int here = 0;
};

int main() {
  std::map<std::string, std::unique_ptr<quern::ClusterNode>> nodes;
  for (const char* name : {"a", "b", "c"}) {
    // The option keeps the ledger and the scheduler on the node that calls them first.
    const quern::GrainPlacement placement{.strategy = quern::PlacementStrategy::kLocal};
    nodes[name] = quern::ClusterNode::Start(
                      {.cluster = "jobs",
                       .kinds = {quern::KindOf<Ledger>({.placement = placement}),
                                 quern::NamedKindOf<Scheduler>({.placement = placement})},
                       .node = name,
                       .log = quern::LogLevel::kError})
                      .value();
    const auto scheduler =
        quern::SpawnSingleton<SchedulerApi>(nodes[name]->system(), "main", "backup");
    std::cout << name << " asks: " << scheduler.value().Ask(RunJob{}).value() << "\n";
  }

  quern::System& c = nodes["c"]->system();
  const quern::Ref<SchedulerApi> scheduler = quern::Named<SchedulerApi>(c, "main");
  const std::string host = c.Explain(scheduler).value().node;
  std::cout << "the scheduler runs on " << host << ", which stops now\n";
  nodes.erase(host);
  std::cout << "c asks: " << scheduler.Ask(RunJob{}).value() << "\n";
  return scheduler.StopAndWait(5s).ok() ? 0 : 1;  // otherwise it would return with the cluster
}
