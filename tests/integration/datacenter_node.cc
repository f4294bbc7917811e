// A ClusterNode of the datacenter "eu" or "us" that hosts global counters. The environment sets its options.
//
//   quern_datacenter_node [state=mirrored] [history=FILE first_id=MILLIONS timeout_ms=N]
//
// A third of the counters is at home in each datacenter by rule, and the rest is claimed. With a history the
// node asks them all the time. It follows these commands, and prints the word on the right at the end:
//
//   check HOME|all   each such counter has saved again            all answered
//   work N           so many more asks were answered              worked
//   holder HOME DC   that datacenter holds the home               held GENERATION
//   own              asks a grain that each datacenter has        own STATUS
//   spawn DC         spawns an actor there                        spawned MS REASON STATUS
//   drain DC         undrain DC                                   changed STATUS
//   end              adds the stored state to the history         written

#include <iostream>
#include <sstream>
#include <string>

#include "asker.h"
#include "counter.h"
#include "options.h"
#include "quern/cluster_node.h"
#include "quern/datacenters.h"

namespace quern::faults {
namespace {

using namespace std::chrono_literals;

struct OwnApi : Protocol<int64_t(int64_t)> {
  static constexpr std::string_view kKind = "own";
};
struct Own : Grain<OwnApi> {
  StatusOr<int64_t> On(const int64_t& n) { return sum.SaveThen(*sum += n); }
  State<int64_t> sum{this};
};

struct JobApi : Protocol<void(int64_t)> {
  static constexpr std::string_view kKind = "job";
  using Arguments = int64_t;
};
struct Job : Actor<JobApi> {
  explicit Job(int64_t /*number*/) {}
  void On(const int64_t&) {}
};

std::string RuleFor(int grain) { return grain % 3 == 0 ? "eu" : grain % 3 == 1 ? "us" : ""; }

uint64_t AwaitHolder(const Datacenters& datacenters, const std::string& name,
                     const std::string& holder) {
  for (;; Pause()) {
    for (const datacenter::HomeInfo& home : datacenters.Homes()) {
      if (home.name == name && home.holder == holder && !home.moving) return home.generation;
    }
  }
}

std::string SpawnIn(ClusterNode& node, const std::string& datacenter) {
  const Time began = SystemClock().Now();
  const int64_t number = began.time_since_epoch().count();
  const Status status =
      node.In(datacenter).Spawn<JobApi>("job-" + std::to_string(number), number).status();
  return std::to_string((SystemClock().Now() - began) / 1ms) + " (" +
         std::string(ReasonName(ReasonOf(status))) + ") " + OneLine(status);
}

std::string Follow(const std::string& line, ClusterNode& node, Asker& asker) {
  std::istringstream words(line);
  std::string verb;
  std::string first;
  std::string second;
  words >> verb >> first >> second;
  Datacenters& datacenters = node.datacenters();
  if (verb == "check") {
    asker.AwaitAll([&](int grain) { return first == "all" || RuleFor(grain) == first; });
    return "all answered";
  }
  if (verb == "work") {
    asker.AwaitAnswers(std::stoull(first));
    return "worked";
  }
  if (verb == "holder") return "held " + std::to_string(AwaitHolder(datacenters, first, second));
  if (verb == "own")
    return "own " + OneLine(node.Grain<OwnApi>("one").Ask(int64_t{1}, 20s).status());
  if (verb == "spawn") return "spawned " + SpawnIn(node, first);
  if (verb == "drain") return "changed " + OneLine(datacenters.Drain(first));
  if (verb == "undrain") return "changed " + OneLine(datacenters.Undrain(first));
  return "no such command: " + line;
}

int Run(const Options& arguments) {
  ClusterNodeOptions options = ClusterNode::FromEnvironment({.cluster = "faults"}).value();
  GrainOptions global;
  global.placement.scope = GrainScope::kGlobal;
  if (arguments.Text("state") == "mirrored") global.placement.home_state = HomeState::kMirrored;
  GrainOptions own;
  own.placement.scope = GrainScope::kDatacenter;
  options.kinds = {KindOf<Counter>(global, options.node), KindOf<Own>(own), KindOf<Job>()};
  options.home = [](const GrainId& id) {
    return id.kind == CounterApi::kKind ? RuleFor(std::stoi(id.key.substr(1))) : "";
  };
  const auto node = ClusterNode::Start(options);
  if (!node.ok()) {
    std::cout << "refused " << node.status() << std::endl;
    return 1;
  }
  if (arguments.Text("history").empty()) return (*node)->RunUntilSignal().ok() ? 0 : 1;

  Asker asker(**node, {.history = arguments.Text("history"),
                       .first_id = arguments.Number("first_id", 0) * uint64_t{1'000'000},
                       .asks_per_add = 4,
                       .timeout = std::chrono::milliseconds(arguments.Number("timeout_ms", 2000))});
  for (std::string line; std::getline(std::cin, line) && line != "end";) {
    std::cout << "> " + Follow(line, **node, asker) + "\n" << std::flush;
  }
  asker.End();
  std::cout << "> written" << std::endl;
  return (*node)->RunUntilSignal().ok() ? 0 : 1;
}

}  // namespace
}  // namespace quern::faults

int main(int argc, char** argv) { return quern::faults::Run({argc, argv}); }
