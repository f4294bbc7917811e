// Measures acknowledged saves per second on each state store, with sync on (bench/saves/RESULTS.md).

#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <filesystem>
#include <future>
#include <iostream>
#include <set>
#include <string>
#include <vector>

#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

#include "../channels/delay_line.h"
#include "bare.h"
#include "large_store.h"
#include "quern/bench/print_run.h"
#include "quern/cluster/nats_server.h"
#include "table.h"

namespace quern::bench {
namespace {

using namespace std::chrono_literals;
using cluster::NatsServer;
using postgres::LocalPostgres;

constexpr char kUsage[] =
    R"(Usage: quern_saves_bench [--quick] [--one-node] [sqlite] [nats] [nats-3] [postgres] [distant] [large]

./dev bench saves --help explains these words.
)";

constexpr std::array kParts = {"sqlite", "nats", "nats-3", "postgres", "distant", "large"};

enum Load : uint8_t { kSerial, kBusy, kHeldBusy, kThousand, kTenThousand, kNew };
constexpr std::array<SaveLoad, 6> kLoads = {{
    {.name = "1 grain, 1 caller", .grains = 1, .callers = 1},
    {.name = "1 grain, 256 callers", .grains = 1, .callers = 256},
    {.name = "1 grain, 256 callers, held", .grains = 1, .callers = 256, .held = true},
    {.name = "1,000 grains, 256 callers", .grains = 1000, .callers = 256},
    {.name = "10,000 grains, 256 callers", .grains = 10'000, .callers = 256},
    {.name = "a new grain per call", .grains = 0, .callers = 256},
}};

class SavesBench {
 public:
  SavesBench(Table table, size_t nodes_max) : table_(std::move(table)), nodes_max_(nodes_max) {}

  void Run(const std::set<std::string>& parts) {
    if (parts.contains("sqlite")) {
      MeasureNodes("SQLite", 1, [&](auto& options) { options.data = table_.folder + "/sqlite"; });
      MeasureBareSqlite(table_);
    }
    const auto nats = OrExit(NatsServer::Start({.data_folder = table_.folder + "/nats"}));
    if (parts.contains("nats")) {
      MeasureNodes("NATS", nodes_max_, [&](auto& options) { options.control_plane = nats->url(); });
      MeasureBareNats(table_, nats->url());
    }
    if (parts.contains("nats-3")) MeasureThreeServers();
    if (parts.contains("postgres")) MeasurePostgres(nats->url());
    if (parts.contains("distant")) MeasureDistant(nats->url());
  }

 private:
  // Measures one node, and then three unless `nodes_max` is lower.
  void MeasureNodes(const std::string& store, size_t nodes_max,
                    const std::function<void(ClusterNodeOptions&)>& configure) {
    for (size_t count = 1; count <= nodes_max; count += 2) {
      ClusterNodeOptions options = NodeOptions(absl::StrCat("saves", ++clusters_));
      configure(options);
      std::vector<std::unique_ptr<ClusterNode>> nodes;
      while (nodes.size() < count) nodes.push_back(OrExit(ClusterNode::Start(options)));
      for (const SaveLoad& load : kLoads) {
        table_.Measure(store, count, load.name,
                       [&] { return RunSaves(nodes, load, 1s, table_.folder); });
      }
      if (count == 1) CompareOneCaller(store, nodes);
    }
  }

  // The two differ by less than the disk does between runs, so they take turns.
  void CompareOneCaller(const std::string& store,
                        const std::vector<std::unique_ptr<ClusterNode>>& nodes) {
    SaveLoad held = kLoads[kSerial];
    held.held = true;
    for (int pair = 0; pair < 9 * table_.runs; ++pair) {
      const double waiting = RunSaves(nodes, kLoads[kSerial], 50ms, table_.folder).per_second;
      PrintRun(store + ": held against waiting",
               {{"ratio", RunSaves(nodes, held, 50ms, table_.folder).per_second / waiting}});
    }
  }

  // A server takes the routes of the others on the port after its own.
  void MeasureThreeServers() {
    std::set<uint16_t> ports;
    while (ports.size() < 3) ports.insert(LocalPostgres::FreePort() / 2 * 2);
    std::vector<std::string> routes;
    for (const uint16_t port : ports) routes.push_back(absl::StrCat("127.0.0.1:", port + 1));
    std::vector<std::unique_ptr<NatsServer>> servers;
    std::vector<std::string> urls;
    for (const uint16_t port : ports) {
      const std::string name = absl::StrCat("nats-", port);
      const cluster::NatsServerCluster of_three{.name = "saves",
                                                .host = "127.0.0.1",
                                                .advertise = routes[servers.size()],
                                                .routes = routes};
      servers.push_back(OrExit(NatsServer::Start({.data_folder = table_.folder + "/" + name,
                                                  .port = port,
                                                  .name = name,
                                                  .cluster = of_three,
                                                  .insecure = true})));
      urls.push_back(servers.back()->url());
    }
    MeasureNodes("NATS, 3 servers", 1, [&](ClusterNodeOptions& options) {
      options.control_plane = absl::StrJoin(urls, ",");
      options.join_timeout = 2min;  // for the first election
    });
  }

  void MeasurePostgres(const std::string& control_plane) {
    const auto server = OrExit(LocalPostgres::Start({.folder = table_.folder + "/postgres"}));
    const char* const query = std::getenv("QUERN_BENCH_POSTGRES_QUERY");  // such as ?connections=4
    MeasureNodes("PostgreSQL", nodes_max_, [&](ClusterNodeOptions& options) {
      options.control_plane = control_plane;
      options.state_store = server->url() + (query != nullptr ? query : "");
    });
    MeasureBareStatement(table_, *server, "bare");
    MeasurePgbench(table_, *server);
  }

  void MeasureDistant(const std::string& control_plane) {
    const DelayLine line(40ms);
    const auto port =
        static_cast<uint16_t>(std::stoi(line.back().substr(line.back().find(':') + 1)));
    const auto global = OrExit(NatsServer::Start(
        {.data_folder = table_.folder + "/global", .port = port, .insecure = true}));
    ClusterNodeOptions options = NodeOptions("distant");
    options.control_plane = control_plane;
    options.datacenter = "west";
    options.global_control_plane = "nats://" + line.front();
    std::vector<std::unique_ptr<ClusterNode>> nodes;
    nodes.push_back(OrExit(ClusterNode::Start(options)));
    for (const Load load : {kSerial, kHeldBusy}) {
      table_.Measure("NATS, 80 ms away", 1, kLoads[load].name,
                     [&] { return RunSaves(nodes, kLoads[load], 3s, table_.folder); });
    }
  }

  const Table table_;
  const size_t nodes_max_;
  int clusters_ = 0;
};

int Run(const std::vector<std::string>& words) {
  Table table;
  size_t nodes_max = 3;
  std::set<std::string> parts;
  for (const std::string& word : words) {
    if (word == "--quick") {
      table.runs = 1;
    } else if (word == "--one-node") {
      nodes_max = 1;
    } else if (std::ranges::find(kParts, word) != kParts.end()) {
      parts.insert(word);
    } else {
      (word == "--help" ? std::cout : std::cerr) << kUsage;
      return word == "--help" ? 0 : 2;
    }
  }
  if (parts.empty()) parts.insert(kParts.begin(), kParts.end() - 1);
  const char* const root = std::getenv("TMPDIR");
  table.folder = std::string(root != nullptr ? root : "/var/tmp") + "/quern-saves-XXXXXX";
  if (mkdtemp(table.folder.data()) == nullptr || chmod(table.folder.c_str(), 0711) != 0) {
    OrExit<int>(absl::ErrnoToStatus(errno, "cannot create " + table.folder));
  }
  if (parts.erase("large") != 0) {
    MeasureLargeStore(table, QUERN_TOOL);
    for (const char* store : {"/nats", "/postgres"})
      std::filesystem::remove_all(table.folder + store);
  }
  if (!parts.empty()) SavesBench(table, nodes_max).Run(parts);
  std::filesystem::remove_all(table.folder);
  return 0;
}

}  // namespace
}  // namespace quern::bench

int main(int argc, char** argv) { return quern::bench::Run({argv + 1, argv + argc}); }
