// Asks each of many grains once, and prints the resident memory at its peak and after they have ended.
//
//   quern_memory_bench system|node|remote KEYS [BYTES_PER_GRAIN]
//
// `remote` calls from a second node of the same process. The limit is the one that the process finds; for
// the nodes, QUERN_MEMORY_MAX overrides it.

#include <chrono>
#include <cstdint>
#include <deque>
#include <iostream>
#include <string>
#include <string_view>

#include <absl/strings/numbers.h>

#include "quern/bench/process.h"
#include "quern/cluster_node.h"
#include "quern/quern.h"

namespace memory_bench {

using namespace std::chrono_literals;

constexpr size_t kAsksInFlight = 512;
constexpr quern::Duration kIdleTimeout = 30s;
constexpr quern::Duration kRest = kIdleTimeout + 20s;  // cached locations last longer

struct Touch {
  uint64_t bytes = 0;
};
struct ItemApi : quern::Protocol<void(Touch)> {
  static constexpr std::string_view kKind = "item";
};
struct Item : quern::Grain<ItemApi> {
  void On(const Touch& touch) { content.assign(touch.bytes, 'x'); }

  std::string content;
};

struct RestApi : quern::Protocol<void(Touch)> {};
struct Rest : quern::Actor<RestApi> {
  quern::Status On(const Touch&, quern::Context& context) { return context.Sleep(kRest); }
};

int Scan(quern::System& system, uint64_t keys, uint64_t bytes) {
  const auto ask = [&](uint64_t key) {
    return system.Grain<ItemApi>(std::to_string(key)).AskAsync(Touch{bytes}, 30s);
  };
  std::deque<decltype(ask(0))> open;
  uint64_t failed = 0;
  const int64_t before = quern::bench::ResidentBytes();
  const quern::Time began = system.clock().Now();
  for (uint64_t key = 0; key < keys || !open.empty();) {
    while (key < keys && open.size() < kAsksInFlight) open.push_back(ask(key++));
    const quern::Status status = open.front().Await();
    if (!status.ok() && failed++ == 0) std::cerr << status << "\n";
    open.pop_front();
  }
  std::cout << keys << " keys in " << (system.clock().Now() - began) / 1ms << " ms, " << failed
            << " failed" << std::endl;
  system.Spawn<Rest>("rest").value().Ask(Touch{}, 2 * kRest).IgnoreError();
  std::cout << "resident MiB: " << (before >> 20) << " before, "
            << (quern::bench::ResidentBytesMax() >> 20) << " at the peak, "
            << (quern::bench::ResidentBytes() >> 20) << " at the end" << std::endl;
  return failed == 0 ? 0 : 1;
}

int ScanCluster(bool is_remote, uint64_t keys, uint64_t bytes) {
  const auto host = quern::ClusterNode::Start(
      {.cluster = "scan", .kinds = {quern::KindOf<Item>({.idle_timeout = kIdleTimeout})}});
  if (host.ok() && !is_remote) return Scan((*host)->system(), keys, bytes);
  const auto caller = quern::ClusterNode::Start({.cluster = "scan"});
  if (host.ok() && caller.ok()) return Scan((*caller)->system(), keys, bytes);
  std::cerr << (host.ok() ? caller : host).status() << "\n";
  return 1;
}

}  // namespace memory_bench

int main(int argc, char** argv) {
  const std::string_view mode = argc > 1 ? argv[1] : "";
  uint64_t keys = 0;
  uint64_t bytes = 0;
  if ((mode != "system" && mode != "node" && mode != "remote") || argc < 3 || argc > 4 ||
      !absl::SimpleAtoi(argv[2], &keys) || (argc == 4 && !absl::SimpleAtoi(argv[3], &bytes))) {
    std::cerr << "usage: quern_memory_bench system|node|remote KEYS [BYTES_PER_GRAIN]\n";
    return 2;
  }
  if (mode != "system") return memory_bench::ScanCluster(mode == "remote", keys, bytes);
  quern::System system("scan");
  if (!system.Host<memory_bench::Item>({.idle_timeout = memory_bench::kIdleTimeout}).ok()) return 1;
  return memory_bench::Scan(system, keys, bytes);
}
