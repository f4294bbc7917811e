// A ClusterNode as a user's program has it: the environment sets its options.
//
//   quern_whole_node                hosts counters until SIGTERM; prints "joined", then "left STATUS"
//   quern_whole_node history=FILE   hosts nothing, asks the counters all the time, and follows the
//                                   commands check, work and end as client.cc does
//
// With saves=held the counters do not wait for their saves, and with bursts=yes many asks and reads meet
// at one grain. Either prints "refused STATUS" if it cannot start.

#include <chrono>
#include <iostream>
#include <string>
#include <utility>

#include "asker.h"
#include "counter.h"
#include "held_counter.h"
#include "options.h"
#include "quern/cluster_node.h"

namespace quern::faults {
namespace {

void FollowCommands(ClusterNode& node, const std::string& history, bool bursts) {
  Asker asker(node, bursts ? Asker::Settings{.history = history,
                                             .asks_per_add = 2,
                                             .timeout = std::chrono::seconds(10),
                                             .threads = 24,
                                             .asks_in_a_row = 24}
                           : Asker::Settings{.history = history});
  for (std::string line; std::getline(std::cin, line) && line != "end";) {
    if (line == "check") {
      asker.AwaitAll();
      std::cout << "all answered" << std::endl;
    } else if (line.starts_with("work ")) {
      asker.AwaitAnswers(std::stoull(line.substr(5)));
      std::cout << "worked" << std::endl;
    }
  }
  asker.End();
  std::cout << "written" << std::endl;
}

int Run(const Options& arguments) {
  const std::string history = arguments.Text("history");
  StatusOr<ClusterNodeOptions> options = ClusterNode::FromEnvironment({.cluster = "faults"});
  if (options.ok() && history.empty()) {
    options->kinds = {arguments.Text("saves") == "held" ? KindOf<HeldCounter>({}, options->node)
                                                        : KindOf<Counter>({}, options->node)};
  }
  const auto node = options.ok() ? ClusterNode::Start(*options) : options.status();
  if (!node.ok()) {
    std::cout << "refused " << node.status() << std::endl;
    return 1;
  }
  if (history.empty()) System::CatchSignals();  // one may follow the next line at once
  std::cout << "joined" << std::endl;
  if (!history.empty()) FollowCommands(**node, history, arguments.Text("bursts") == "yes");
  const Status left = history.empty() ? (*node)->RunUntilSignal() : (*node)->Stop();
  std::cout << "left " << left << std::endl;
  return left.ok() ? 0 : 1;
}

}  // namespace
}  // namespace quern::faults

int main(int argc, char** argv) { return quern::faults::Run({argc, argv}); }
