#include "large_store.h"

#include <poll.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <utility>
#include <vector>

#include <absl/strings/str_cat.h>

#include "bare.h"
#include "quern/bench/print_run.h"
#include "quern/cluster/nats_server.h"

namespace quern::bench {
namespace {

using namespace std::chrono_literals;
using postgres::LocalPostgres;

constexpr char kCluster[] = "large";
constexpr int kActive = 10'000;
constexpr int64_t kRowsPerInsert = 1'000'000;
constexpr uintmax_t kDiskBytesNeeded = uintmax_t{20} << 30;

// Returns the most memory that the process has had, or 0 if it has ended: proc_pid_status(5).
double PeakMebibytes(const std::string& process) {
  std::ifstream status("/proc/" + process + "/status");
  for (std::string line; std::getline(status, line);) {
    if (line.starts_with("VmHWM:")) return std::stod(line.substr(6)) / 1024;
  }
  return 0;
}

void Fill(const LocalPostgres& server, int64_t from, int64_t to) {
  for (; from < to; from += kRowsPerInsert) {
    std::cerr << "storing grains " << from << " to " << from + kRowsPerInsert << "\n";
    RunPostgresTool(
        server, "psql",
        {"-c", absl::StrCat("INSERT INTO quern.grain_state SELECT '", kCluster,
                            "', 'saver', i, 1, 0, 1, decode(repeat('00', 32), 'hex'), '', "
                            "repeat('x', 500)::bytea FROM generate_series(",
                            from, ", ", from + kRowsPerInsert - 1, ") i ON CONFLICT DO NOTHING")});
  }
  // Otherwise the server would do this work during the measurement.
  RunPostgresTool(server, "psql", {"-c", "VACUUM ANALYZE", "-c", "CHECKPOINT"});
}

// Returns the memory and the seconds that it takes.
std::pair<double, double> BackUp(const std::string& tool, const ClusterNodeOptions& options,
                                 const std::string& file) {
  const Time began = SystemClock().Now();
  const auto backup =
      support::Subprocess::Start({.command = {tool, "backup", file},
                                  .environment = {{"QUERN_CLUSTER=" + options.cluster,
                                                   "QUERN_STATE_STORE=" + options.state_store,
                                                   "QUERN_CONTROL_PLANE=" + options.control_plane}},
                                  .capture = support::Subprocess::Capture::kPipe});
  if (backup == nullptr) OrExit<int>(absl::NotFoundError("build " + tool + " first"));
  double peak = 0;
  while (backup->output_fd() >= 0) {
    peak = std::max(peak, PeakMebibytes(std::to_string(backup->pid())));
    pollfd output{.fd = backup->output_fd(), .events = POLLIN, .revents = 0};
    poll(&output, 1, /*timeout=*/20);
    for (const std::string& line : backup->ReadLines()) std::cerr << line << "\n";
  }
  if (backup->Reap().number != 0) OrExit<int>(absl::UnavailableError("the backup has failed"));
  std::filesystem::remove(file);
  return {peak, std::chrono::duration<double>(SystemClock().Now() - began).count()};
}

}  // namespace

// Each size has a new node in this process, so the peak of the second includes that of the first.
void MeasureLargeStore(const Table& table, const std::string& tool) {
  if (std::filesystem::space(table.folder).available < kDiskBytesNeeded) {
    OrExit<int>(absl::ResourceExhaustedError("it needs 20 GiB of disk: set TMPDIR"));
  }
  const auto nats = OrExit(cluster::NatsServer::Start({.data_folder = table.folder + "/nats"}));
  const auto server = OrExit(LocalPostgres::Start({.folder = table.folder + "/postgres"}));
  ClusterNodeOptions options = NodeOptions(kCluster);
  options.control_plane = nats->url();
  options.state_store = server->url();
  OrExit(ClusterNode::Start(options)).reset();  // creates the tables
  int64_t stored = 0;
  for (const int64_t millions : {1, 10}) {
    const int64_t before = std::exchange(stored, millions * kRowsPerInsert);
    Fill(*server, before, stored);
    std::vector<std::unique_ptr<ClusterNode>> nodes;
    nodes.push_back(OrExit(ClusterNode::Start(options)));
    const SaveLoad load{.name = "", .grains = kActive, .callers = 256, .stride = stored / kActive};
    const std::string name = absl::StrCat("10,000 of ", millions, " million grains");
    table.Measure("PostgreSQL", 1, name, [&] { return RunSaves(nodes, load, 1s, table.folder); });
    MeasureBareStatement(table, *server, kCluster, load.stride, "PostgreSQL with " + name);
    const auto [memory, seconds] = BackUp(tool, options, table.folder + "/large.backup");
    PrintRun(
        name,
        {{"node_mib", PeakMebibytes("self")}, {"backup_mib", memory}, {"backup_seconds", seconds}});
  }
}

}  // namespace quern::bench
