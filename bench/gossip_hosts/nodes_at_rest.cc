// Measures what the nodes of an actor cluster send at rest, after all have called grains on all.
// It reads the counters of the loopback interface, so it needs a network namespace of its own:
//
//   unshare --net sh -c 'ip link set lo up && quern_nodes_at_rest 8 32 64'

#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <string>
#include <thread>
#include <vector>

#include "quern/cluster_node.h"
#include "quern/quern.h"

namespace {

using namespace std::chrono_literals;

constexpr std::chrono::seconds kSettle = 10s;
constexpr std::chrono::seconds kRest = 30s;
constexpr int kNodesMax = 128;
constexpr int kGrainsPerNode = 4;
constexpr double kEthernetHeaderBytes = 14;

struct EchoApi : quern::Protocol<int(int)> {
  static constexpr std::string_view kKind = "echo";
};
struct Echo : quern::Grain<EchoApi> {
  int On(const int& number) { return number; }
};

struct Traffic {
  double bytes = 0;
  double packets = 0;
};

Traffic OnLoopback() {
  std::ifstream table("/proc/net/dev");
  std::string word;
  while (table >> word && word != "lo:") {
  }
  Traffic traffic;
  table >> traffic.bytes >> traffic.packets;
  traffic.bytes -= kEthernetHeaderBytes * traffic.packets;
  return traffic;
}

quern::Status Measure(int count) {
  std::vector<std::unique_ptr<quern::ClusterNode>> nodes;
  for (int i = 0; i < count; ++i) {
    auto node = quern::ClusterNode::Start({.cluster = "rest-" + std::to_string(count),
                                           .kinds = {quern::KindOf<Echo>()},
                                           .log = quern::LogLevel::kWarn,
                                           .system = {.workers = 1}});
    if (!node.ok()) return node.status();
    nodes.push_back(*std::move(node));
  }
  for (const auto& node : nodes) {
    for (int key = 0; key < kGrainsPerNode * count; ++key) {
      const auto echo = node->Grain<EchoApi>(std::to_string(key)).Ask(key);
      if (!echo.ok()) return echo.status();
    }
  }
  std::this_thread::sleep_for(kSettle);
  const Traffic before = OnLoopback();
  std::this_thread::sleep_for(kRest);
  const Traffic after = OnLoopback();
  const double share = 1.0 / count / static_cast<double>(kRest.count());
  std::printf("%d nodes: %.0f bytes and %.1f packets per node and second\n", count,
              (after.bytes - before.bytes) * share, (after.packets - before.packets) * share);
  return absl::OkStatus();
}

}  // namespace

int main(int argc, char** argv) {
  for (int i = 1; i < argc; ++i) {
    const long count = std::strtol(argv[i], nullptr, 10);
    const quern::Status measured =
        count >= 2 && count <= kNodesMax
            ? Measure(static_cast<int>(count))
            : absl::InvalidArgumentError("a size is a number from 2 to " +
                                         std::to_string(kNodesMax));
    if (measured.ok()) continue;
    std::fprintf(stderr, "%s\n", measured.ToString().c_str());
    return 1;
  }
  if (argc < 2) std::fprintf(stderr, "usage: quern_nodes_at_rest SIZE..\n");
  return argc < 2 ? 2 : 0;
}
