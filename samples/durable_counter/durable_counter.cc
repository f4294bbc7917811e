// A counter that survives kill -9. Three processes form a cluster, and this one calls it. It kills
// the process that has the counter, and another one continues with the saved count.
//
// Needs the program nats-server, which the control plane "local" starts and stops.

#include <quern/cluster_node.h>
#include <quern/quern.h>

#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <iostream>
#include <set>
#include <string>

struct Increment {};
struct WhichProcess {};
struct CounterApi : quern::Protocol<int64_t(Increment), int64_t(WhichProcess)> {
  static constexpr std::string_view kKind = "counter";
};

struct Counter : quern::Grain<CounterApi> {
  // The caller gets its answer only after the new count has been saved.
  quern::StatusOr<int64_t> On(const Increment&) { return count.SaveThen(++*count); }
  int64_t On(const WhichProcess&) const { return getpid(); }

  quern::State<int64_t> count{this};
};

// Starts a process that hosts counters until it gets SIGTERM. A program may fork only before it has
// threads, so this comes first.
pid_t StartNode(quern::ClusterNodeOptions options) {
  if (const pid_t child = fork(); child != 0) return child;
  prctl(PR_SET_PDEATHSIG, SIGTERM);
  options.kinds = {quern::KindOf<Counter>()};
  std::exit(quern::ClusterNode::Start(options).value()->RunUntilSignal().ok() ? 0 : 1);
}

void End(pid_t node, int signal) {
  kill(node, signal);
  waitpid(node, nullptr, 0);
}

quern::Status CountAndKill(const quern::ClusterNodeOptions& options) {
  std::set<pid_t> nodes = {StartNode(options), StartNode(options), StartNode(options)};
  if (nodes.contains(-1)) return absl::ResourceExhaustedError("cannot start a process");
  const auto caller = quern::ClusterNode::Start(options);  // a member that hosts nothing
  if (!caller.ok()) return caller.status();
  if (quern::Status all = (*caller)->WaitForMembers(4, std::chrono::seconds(30)); !all.ok()) {
    return all;
  }
  const quern::Ref<CounterApi> visits = (*caller)->Grain<CounterApi>("visits");
  for (int i = 0; i < 3; ++i) std::cout << "count " << visits.Ask(Increment{}).value() << "\n";

  auto evictions = (*caller)->system().events().Subscribe<quern::cluster::MemberEvicted>().value();
  const auto host = static_cast<pid_t>(visits.Ask(WhichProcess{}).value());
  std::cout << "kill -9 the node that has the counter\n";
  End(host, SIGKILL);
  nodes.erase(host);
  // A call at the very moment of a crash may fail, because its outcome is unknown.
  evictions.Next().value();
  std::cout << "the cluster has noticed\n";

  for (int i = 0; i < 2; ++i) std::cout << "count " << visits.Ask(Increment{}).value() << "\n";
  for (const pid_t node : nodes) End(node, SIGTERM);
  return absl::OkStatus();
}

int main() {
  std::string folder = std::filesystem::temp_directory_path() / "durable-counter-XXXXXX";
  if (mkdtemp(folder.data()) == nullptr) return 1;
  const quern::Status status = CountAndKill(
      {.cluster = "counter", .control_plane = "local:" + folder, .log = quern::LogLevel::kError});
  std::filesystem::remove_all(folder);
  if (!status.ok()) std::cerr << status.message() << "\n";
  return status.ok() ? 0 : 1;
}
