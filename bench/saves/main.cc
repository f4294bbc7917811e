// Measures acknowledged saves per second on each state store, with sync on (bench/saves/RESULTS.md).

#include <sys/stat.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <map>
#include <string>
#include <vector>

#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_format.h>

#include "load.h"
#include "local_postgres.h"
#include "quern/cluster/nats_server.h"

namespace quern::bench {
namespace {

using namespace std::chrono_literals;
using postgres::LocalPostgres;

constexpr char kUsage[] =
    R"(Usage: ./dev bench saves [--quick] [--one-node] [sqlite] [nats] [postgres]

Measures acknowledged saves of 500 bytes, as medians of five runs of a second (--quick: one run). It takes
about three minutes. The stores are below TMPDIR, or /var/tmp. QUERN_NATS_SERVER names the nats-server,
which syncs each write from version 2.10 on.
)";

constexpr SaveLoad kLoads[] = {{"1 grain, 1 caller", 1, 1},
                               {"1 grain, 256 callers", 1, 256},
                               {"1,000 grains, 256 callers", 1000, 256},
                               {"10,000 grains, 256 callers", 10'000, 256},
                               {"a new grain per call", 0, 256}};

// As many rows per commit and connections as the callers give Quern. The server makes the values.
constexpr int kBareBatch = 128;
constexpr char kBareTable[] =
    "CREATE TABLE bare (key int PRIMARY KEY, revision bigint, data bytea) WITH (fillfactor = 80); "
    "INSERT INTO bare SELECT i, 0, repeat('x', 500)::bytea FROM generate_series(0, 10239) i";
constexpr char kBareUpdate[] =
    "\\set first random(0, 39) * 256 + :client_id * 128\n"
    "UPDATE bare SET revision = revision + 1, data = repeat('y', 500)::bytea WHERE key BETWEEN "
    ":first AND :first + 127;\n";

struct Arguments {
  int runs = 5;
  size_t nodes_max = 3;
  std::vector<std::string> stores;
};

template <typename T>
T OrExit(StatusOr<T> result) {
  if (result.ok()) return *std::move(result);
  std::cerr << "bench saves: " << result.status().message() << "\n";
  std::exit(1);
}

// Returns the rate of each load.
std::map<int, double> MeasureNodes(const std::string& store, ClusterNodeOptions options,
                                   size_t count, const Arguments& arguments,
                                   const std::string& folder) {
  options.cluster = absl::StrCat(store, count);
  options.kinds = {SavingKind()};
  options.log = LogLevel::kError;
  options.read_environment = false;
  std::vector<std::unique_ptr<ClusterNode>> nodes;
  while (nodes.size() < count) nodes.push_back(OrExit(ClusterNode::Start(options)));
  std::map<int, double> rates;
  for (const SaveLoad& load : kLoads) {
    std::vector<SaveResult> results;
    int failed = 0;
    while (std::ssize(results) < arguments.runs)
      failed += results.emplace_back(RunSaves(nodes, load, 1s, folder)).failed;
    std::ranges::sort(results, {}, &SaveResult::per_second);
    const SaveResult& median = results[results.size() / 2];
    rates[load.grains] = median.per_second;
    std::cout << absl::StrFormat(
                     "| %s | %d | %s | %.0f | %.0f to %.0f | %.2f | %.2f | %s | %d |", store, count,
                     load.name, median.per_second, results.front().per_second,
                     results.back().per_second, median.p50_ms, median.p99_ms,
                     median.syncs_per_call < 0 ? "unknown"
                                               : absl::StrFormat("%.3f", median.syncs_per_call),
                     failed)
              << std::endl;
  }
  return rates;
}

std::vector<std::string> RunTool(const LocalPostgres& server, const std::string& name,
                                 std::vector<std::string> words) {
  words.insert(words.begin(), {LocalPostgres::FindProgram(name), "-h127.0.0.1",
                               absl::StrCat("-p", server.port()), "-Uquern"});
  words.emplace_back("postgres");
  const auto tool =
      support::Subprocess::Start({.command = words,
                                  .environment = {{"PGPASSWORD=" + server.password()}},
                                  .capture = support::Subprocess::Capture::kPipe});
  if (tool == nullptr || tool->Reap().number != 0)
    OrExit<int>(absl::UnavailableError(name + " has failed"));
  return tool->ReadLines();
}

// Returns the rows per second that pgbench updates.
double MeasureBarePostgres(const LocalPostgres& server, const Arguments& arguments,
                           const std::string& folder) {
  RunTool(server, "psql", {"-c", kBareTable});
  std::ofstream(folder + "/bare.sql") << kBareUpdate;
  std::vector<double> rates;
  for (int run = 0; run < arguments.runs; ++run) {
    for (const std::string& line : RunTool(
             server, "pgbench", {"-n", "-c2", "-T1", "-Mprepared", "-f" + folder + "/bare.sql"})) {
      if (line.starts_with("tps = ")) rates.push_back(std::stod(line.substr(6)) * kBareBatch);
    }
  }
  std::ranges::sort(rates);
  const double median = rates.at(rates.size() / 2);
  std::cout
      << absl::StrFormat(
             "| pgbench | | batches of 128 rows, 2 connections | %.0f | %.0f to %.0f | | | | |",
             median, rates.front(), rates.back())
      << std::endl;
  return median;
}

void Measure(const Arguments& arguments, const std::string& folder) {
  const auto is_chosen = [&](const char* store) {
    return arguments.stores.empty() || std::ranges::count(arguments.stores, store) != 0;
  };
  std::cout
      << "| Store | Nodes | Load | Saves/s | Range | p50 ms | p99 ms | Syncs per call | Failed |\n"
         "| --- | ---: | --- | ---: | ---: | ---: | ---: | ---: | ---: |"
      << std::endl;
  if (is_chosen("sqlite"))
    MeasureNodes("SQLite", {.data = folder + "/sqlite"}, 1, arguments, folder);
  const auto nats = OrExit(cluster::NatsServer::Start({.data_folder = folder + "/nats"}));
  std::map<int, double> on_nats;
  for (size_t count = 1; is_chosen("nats") && count <= arguments.nodes_max; count += 2) {
    on_nats.merge(MeasureNodes("NATS", {.control_plane = nats->url()}, count, arguments, folder));
  }
  if (!is_chosen("postgres")) return;
  const auto server = OrExit(LocalPostgres::Start({.folder = folder + "/postgres"}));
  const char* const query = std::getenv("QUERN_BENCH_POSTGRES_QUERY");  // such as ?connections=4
  const ClusterNodeOptions options{.control_plane = nats->url(),
                                   .state_store = server->url() + (query != nullptr ? query : "")};
  std::map<int, double> rates;
  for (size_t count = 1; count <= arguments.nodes_max; count += 2) {
    rates.merge(MeasureNodes("PostgreSQL", options, count, arguments, folder));
  }
  const double bare = MeasureBarePostgres(*server, arguments, folder);
  std::cout << "\n| PostgreSQL, one node | Ratio | Target |\n| --- | ---: | ---: |\n";
  for (const int grains : {1000, 10'000}) {
    std::cout << absl::StrFormat("| %d grains, against pgbench | %.2f | 0.4 |\n", grains,
                                 rates[grains] / bare);
    if (!on_nats.empty())
      std::cout << absl::StrFormat("| %d grains, against NATS | %.1f | 10 |\n", grains,
                                   rates[grains] / on_nats[grains]);
  }
  std::cout << absl::StrFormat("| A new grain per call, against 10000 grains | %.2f | 0.33 |\n",
                               rates[0] / rates[10'000]);
}

int Run(const std::vector<std::string>& words) {
  Arguments arguments;
  for (const std::string& word : words) {
    if (word == "--quick") {
      arguments.runs = 1;
    } else if (word == "--one-node") {
      arguments.nodes_max = 1;
    } else if (word == "sqlite" || word == "nats" || word == "postgres") {
      arguments.stores.push_back(word);
    } else {
      (word == "--help" ? std::cout : std::cerr) << kUsage;
      return word == "--help" ? 0 : 2;
    }
  }
  const char* const root = std::getenv("TMPDIR");
  std::string folder = std::string(root != nullptr ? root : "/var/tmp") + "/quern-saves-XXXXXX";
  if (mkdtemp(folder.data()) == nullptr || chmod(folder.c_str(), 0711) != 0) {
    OrExit<int>(absl::ErrnoToStatus(errno, "cannot create " + folder));
  }
  Measure(arguments, folder);
  std::filesystem::remove_all(folder);
  return 0;
}

}  // namespace
}  // namespace quern::bench

int main(int argc, char** argv) { return quern::bench::Run({argv + 1, argv + argc}); }
