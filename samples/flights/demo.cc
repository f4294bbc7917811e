// `flights demo`: the launcher. It reads the input, starts a cluster, has the flights counted, kills
// or pauses a node half way, and checks every number.

#include <absl/cleanup/cleanup.h>
#include <signal.h>
#include <stdlib.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <filesystem>
#include <format>
#include <functional>
#include <iostream>
#include <map>
#include <memory>
#include <ranges>
#include <set>
#include <string>
#include <utility>

#include "flights/airport.h"
#include "flights/cluster.h"
#include "flights/commands.h"
#include "flights/import.h"
#include "flights/process.h"
#include "flights/reader.h"
#include "flights/report.h"
#include "flights/verifier.h"
#include "quern/cluster/nats_control_plane.h"
#include "quern/datacenter/client.h"

namespace flights {
namespace {

using namespace std::chrono_literals;

constexpr auto kPollEvery = 20ms;
constexpr auto kAskTimeout = 1s;
constexpr auto kConnectTimeout = 20s;
constexpr auto kStallMax = 60s;  // a wait fails if no batch is answered for this long

double Seconds(quern::Duration duration) { return std::chrono::duration<double>(duration).count(); }

// One run. Its steps are the functions that Run() calls in order.
class Demo {
 public:
  Demo(const Options& options, std::string folder)
      : options_(options), folder_(std::move(folder)) {}

  quern::StatusOr<Result> Run() {
    const auto get_cluster = options_.attach ? &Demo::Attach : &Demo::StartCluster;
    for (const auto step : {&Demo::ReadInput, get_cluster, &Demo::StartReaders, &Demo::Count,
                            &Demo::CollectTotals, &Demo::CollectStats}) {
      if (WaitForInterrupt(0ms)) return absl::CancelledError("interrupted");
      const quern::Status status = (this->*step)();
      meter_.Clear();
      if (!status.ok()) return status;
    }
    result_.differences = Compare(Recount(options_.data, input_), result_.airports);
    return result_;
  }

  // Returns true if an option has caused the error of Run().
  bool wrong_usage() const { return wrong_usage_; }

 private:
  quern::Status ReadInput();
  quern::Status StartCluster();
  quern::Status Attach();
  quern::Status StartReaders();
  quern::Status Count();
  quern::Status CollectTotals();
  quern::Status CollectStats();

  quern::Status Connect(const quern::ClusterNodeOptions& settings);
  quern::Status KillNode();
  quern::Status PauseNode();
  void ChooseVictim(const std::string& wanted);

  quern::Status WaitUntil(const std::string& what, const std::function<bool()>& condition);
  quern::Status Poll();
  quern::Status AdvanceReaders();
  quern::Status AskForTotals();
  quern::StatusOr<NodeStats> AskProbe(const std::string& node, const ProbeArguments& arguments);
  void Say(const std::string& text);
  bool IsDone() const { return progress_[0].done && progress_[1].done; }
  uint64_t EventsAnswered() const {
    return progress_[0].events_answered + progress_[1].events_answered;
  }

  const Options& options_;
  const std::string folder_;
  quern::Clock& clock_ = quern::SystemClock();
  ProgressMeter meter_;
  Homes homes_;
  Imported input_;

  // Each of these needs the ones above it, and is destroyed before them.
  LocalCluster children_{options_, folder_};  // empty with --attach
  std::unique_ptr<quern::cluster::NatsControlPlane> global_;
  std::unique_ptr<quern::System> system_;
  std::unique_ptr<quern::datacenter::Client> client_;
  std::array<quern::Ref<ReaderApi>, 2> readers_;  // of the odd and of the even rows
  std::array<Progress, 2> progress_;

  bool is_counting_ = false;
  uint64_t events_max_ = UINT64_MAX;  // per reader
  quern::Time started_at_;
  quern::Time struck_at_;              // when the victim was killed or stopped
  std::set<std::string> lived_there_;  // the airports on the victim at that time
  std::set<std::string> moved_;        // the airports that have answered from elsewhere since
  int probes_ = 0;                     // each probe needs a new name
  bool wrong_usage_ = false;
  Result result_;
};

quern::Status Demo::ReadInput() {
  auto homes = Homes::Load(options_.airports_path, options_.border_west);
  if (!homes.ok()) return homes.status();
  homes_ = *std::move(homes);
  auto input = Import(options_.data, homes_, folder_);
  if (!input.ok()) return input.status();
  input_ = *std::move(input);
  result_.flights = input_.flights;
  result_.cross_dc_share =
      static_cast<double>(input_.crossing) / static_cast<double>(input_.flights);

  const uint64_t airports = input_.airports.size();
  const uint64_t west = std::ranges::count_if(
      input_.airports, [](const auto& entry) { return entry.second == kWest; });
  Say(std::format("flights demo   {} flights, {} airports: {} at home in us-west, {} in us-east\n",
                  WithCommas(input_.flights), WithCommas(airports), WithCommas(west),
                  WithCommas(airports - west)));
  if (input_.malformed > 0) {
    std::cerr << WithCommas(input_.malformed) << " malformed rows left out\n";
    for (const std::string& row : input_.first_malformed) std::cerr << "  " << row << "\n";
  }
  if (!input_.ambiguous_date.empty()) std::cerr << input_.ambiguous_date << "\n";
  return absl::OkStatus();
}

quern::Status Demo::StartCluster() {
  if (quern::Status started = children_.Start(); !started.ok()) return started;
  for (const auto& [name, process] : children_.nodes()) {
    const auto is_ready = [&process] { return process->LastLine(kNodeIsReady).has_value(); };
    if (quern::Status ready = WaitUntil(name + " to start", is_ready); !ready.ok()) return ready;
  }
  std::string names;
  for (int i = 1; i <= options_.nodes; ++i) names += std::format(" node-{}", i);
  Say(std::format("  nodes           us-west{0}   us-east{0}\n", names));
  return Connect(children_.settings());
}

// Makes the launcher a client of both datacenters, which it finds in the global control plane.
quern::Status Demo::Connect(const quern::ClusterNodeOptions& settings) {
  auto global = quern::cluster::NatsControlPlane::Connect(
      {.url = settings.global_control_plane, .cluster = settings.cluster});
  if (!global.ok()) return global.status();
  global_ = *std::move(global);
  system_ = std::make_unique<quern::System>("launcher");
  auto client = quern::datacenter::Client::Connect(
      *system_, {.cluster_id = settings.cluster,
                 .client_id = "launcher",
                 .global = global_.get(),
                 .home = [this](const quern::GrainId& id) { return homes_.Of(id.key); },
                 .lease = {.length = settings.lease,
                           .renew_every = settings.lease / 10,
                           .renew_timeout = settings.lease / 20,
                           .fence_at = settings.lease / 5 * 4},
                 .wait_for = {kWest, kEast},
                 .connect_timeout = kConnectTimeout,
                 .security = {.key_file = settings.key_file},
                 .wire = {.compression = settings.wire.compression}});
  if (!client.ok()) return client.status();
  client_ = *std::move(client);
  return absl::OkStatus();
}

quern::Status Demo::Attach() {
  const auto settings = DevSettings();
  if (!settings.ok()) return settings.status();
  const auto servers = quern::cluster::NatsControlPlane::Servers(settings->global_control_plane);
  Say(std::format("  attached to     {}   global control plane nats://{}\n", settings->cluster,
                  servers.value_or("")));
  quern::Status status = Connect(*settings);
  if (status.ok()) status = AskForTotals();
  // Airports remember the batches that they have counted, and would skip them in a second run.
  for (const auto& [airport, summary] : result_.airports) {
    if (summary.totals.departures + summary.totals.arrivals == 0) continue;
    status.Update(absl::FailedPreconditionError(airport + " has counted flights already"));
  }
  if (status.ok()) return status;
  return absl::FailedPreconditionError(std::string(status.message()) +
                                       "; the demo needs a new cluster: " + kDevCommand);
}

quern::Status Demo::StartReaders() {
  for (size_t i = 0; i < readers_.size(); ++i) {
    const std::string datacenter = i == 0 ? kWest : kEast;
    const std::string name = i == 0 ? "odd" : "even";
    quern::Datacenter place = system_->InDatacenter(datacenter);
    if (!options_.attach && options_.nodes > 1) {  // avoid the node that an option names
      const std::string first = datacenter + "/node-1";
      place = place.OnNode(options_.kill == first || options_.pause == first ? "node-2" : "node-1");
    }
    const auto reader = place.Spawn<ReaderApi>("reader-" + name, {name, input_.parts[i]});
    const auto progress = reader.ok() ? reader->Ask(SendUpTo{0}, kConnectTimeout) : reader.status();
    if (!progress.ok()) return progress.status();
    readers_[i] = *reader;
    progress_[i] = *progress;
  }
  Say(std::format("  readers         odd rows {}   even rows {}\n", progress_[0].node,
                  progress_[1].node));
  for (const auto& [flag, node] :
       {std::pair("--kill", options_.kill), {"--pause", options_.pause}}) {
    if (!std::ranges::contains(progress_, node, &Progress::node)) continue;
    wrong_usage_ = true;
    return absl::InvalidArgumentError(std::format(
        "{} {}: a reader runs there, and readers are not restarted; choose a node without one{}",
        flag, node, options_.nodes == 1 ? " (--nodes 2 or more)" : ""));
  }
  return absl::OkStatus();
}

quern::Status Demo::Count() {
  is_counting_ = true;
  started_at_ = clock_.Now();
  if (!options_.no_kill) {
    // Each reader has about as many events as there are flights. It holds a quarter of them back,
    // so that work is left for the failure, however fast the machine is.
    events_max_ = input_.flights * 3 / 4 + 1;
    const auto is_half_way = [this] { return EventsAnswered() >= input_.flights; };
    quern::Status status = WaitUntil("half of the flights", is_half_way);
    if (status.ok()) status = options_.pause.empty() ? KillNode() : PauseNode();
    if (!status.ok()) return status;
  }
  const quern::Status counted = WaitUntil("the readers", [this] { return IsDone(); });
  is_counting_ = false;
  result_.seconds = Seconds(clock_.Now() - started_at_);
  result_.batches_resent = progress_[0].batches_resent + progress_[1].batches_resent;
  return counted;
}

quern::Status Demo::KillNode() {
  ChooseVictim(options_.kill);
  // The readers continue first, so that batches are under way, but keep an eighth for afterwards.
  events_max_ = input_.flights * 7 / 8 + 1;
  if (quern::Status advanced = AdvanceReaders(); !advanced.ok()) return advanced;
  events_max_ = UINT64_MAX;
  if (result_.victim.empty()) {
    Say("nothing to kill: every node holds a reader (--nodes 2 or more)\n");
    return absl::OkStatus();
  }
  struck_at_ = clock_.Now();
  if (!options_.attach) {
    children_.Kill(result_.victim);
  } else if (quern::Status killed = KillOnDev(result_.victim, folder_); !killed.ok()) {
    return killed;
  }
  Say(std::format("kill {} (SIGKILL)   {} grains lived there\n", result_.victim,
                  WithCommas(lived_there_.size())));
  return absl::OkStatus();
}

// Has the node stop just before a save, and wakes it when that grain has a new owner.
quern::Status Demo::PauseNode() {
  const std::string& node = options_.pause;
  const Process& process = *children_.nodes().at(node);
  ChooseVictim(node);
  result_.paused = true;
  struck_at_ = clock_.Now();
  AskProbe(node, {.stop_before_save = true}).IgnoreError();  // the node may stop before it answers

  events_max_ = UINT64_MAX;
  std::optional<std::string> airport;
  const auto stopped = [&] { return (airport = process.LastLine(kStopsBeforeSave)) || IsDone(); };
  quern::Status status = WaitUntil(node + " to stop", stopped);
  if (!status.ok()) return status;
  if (!airport) return absl::FailedPreconditionError(node + " had no write left; give more rows");
  lived_there_.insert(*airport);
  Say(std::format("stop {} (SIGSTOP)   {} grains lived there, a write of {} under way\n", node,
                  WithCommas(lived_there_.size()), *airport));

  status = WaitUntil(*airport + " to move", [&] { return moved_.contains(*airport); });
  if (status.ok()) status = CollectTotals();  // this moves the grains that have no work left
  if (!status.ok()) return status;
  process.Signal(SIGCONT);
  Say(std::format(
      "wake {} (SIGCONT)   after {:.2f} s, its grains live elsewhere; its late writes go out now\n",
      node, Seconds(clock_.Now() - struck_at_)));
  return absl::OkStatus();
}

// Takes the wanted node, or else the one without a reader that has the most airports, if any.
void Demo::ChooseVictim(const std::string& wanted) {
  std::map<std::string, std::set<std::string>> airports_on;
  for (const auto& [name, process] : children_.nodes()) airports_on.try_emplace(name);
  for (const Progress& reader : progress_) {
    for (const auto& [airport, at] : reader.airports) airports_on[at.node].insert(airport);
  }
  for (const Progress& reader : progress_) airports_on.erase(reader.node);
  if (wanted.empty() && airports_on.empty()) return;

  const auto size = [](const auto& entry) { return entry.second.size(); };
  result_.victim = wanted.empty() ? std::ranges::max_element(airports_on, {}, size)->first : wanted;
  lived_there_ = airports_on[result_.victim];
}

quern::Status Demo::CollectTotals() {
  if (quern::Status asked = AskForTotals(); !asked.ok()) return asked;
  for (const std::string& airport : lived_there_) {
    if (result_.airports[airport].node != result_.victim) moved_.insert(airport);
  }
  result_.grains_moved = moved_.size();
  return absl::OkStatus();
}

quern::Status Demo::CollectStats() {
  uint64_t bytes_saved = 0;
  for (const auto& [node, process] : children_.nodes()) {
    // A paused node has to join again before it answers, and its late write must have failed.
    const bool was_paused = node == options_.pause;
    quern::StatusOr<NodeStats> stats;
    const auto has_stats = [&] {
      stats = AskProbe(node, {});
      return stats.ok() && (!was_paused || stats->refused_writes > 0);
    };
    const std::string what = (was_paused ? "a refused write of " : "the counters of ") + node;
    if (quern::Status status = WaitUntil(what, has_stats); !status.ok()) return status;
    result_.refused_writes += stats->refused_writes;
    bytes_saved += stats->bytes_saved;
  }
  if (options_.compression != "auto") result_.bytes_saved = bytes_saved;
  return absl::OkStatus();
}

// Keeps the run going until `condition` holds. Fails on Ctrl-C, a lost process or a stall.
quern::Status Demo::WaitUntil(const std::string& what, const std::function<bool()>& condition) {
  quern::Time progressed_at = clock_.Now();
  for (uint64_t answered = 0; !condition();) {
    if (WaitForInterrupt(kPollEvery)) return absl::CancelledError("interrupted");
    if (quern::Status polled = Poll(); !polled.ok()) return polled;
    if (is_counting_ && EventsAnswered() > answered) {
      answered = EventsAnswered();
      progressed_at = clock_.Now();
    } else if (clock_.Now() - progressed_at > kStallMax) {
      const std::string& error = progress_[progress_[0].done ? 1 : 0].last_error;
      return absl::DeadlineExceededError(
          std::format("waited {} s for {}; {}", kStallMax.count(), what,
                      error.empty() ? "run with --keep and see the logs" : "last error: " + error));
    }
  }
  return absl::OkStatus();
}

quern::Status Demo::Poll() {
  const auto news = children_.Supervise();
  if (!news.ok()) return news.status();
  Say(*news);
  if (!is_counting_) return absl::OkStatus();

  if (quern::Status advanced = AdvanceReaders(); !advanced.ok()) return advanced;
  result_.p99_ms = std::max(progress_[0].p99_ms, progress_[1].p99_ms);
  const uint64_t flights = EventsAnswered() / 2;
  meter_.Show(100 * flights / input_.flights,
              static_cast<double>(flights) / Seconds(clock_.Now() - started_at_), result_.p99_ms);
  return absl::OkStatus();
}

// Lets the readers continue, fetches their progress, and notes the airports that have moved.
quern::Status Demo::AdvanceReaders() {
  std::array asks = {readers_[0].AskAsync(SendUpTo{events_max_}, kAskTimeout),
                     readers_[1].AskAsync(SendUpTo{events_max_}, kAskTimeout)};
  for (auto [ask, reader] : std::views::zip(asks, progress_)) {
    auto answer = ask.Await();
    if (!answer.ok()) reader.last_error = answer.status().ToString();  // the next poll asks again
    if (answer.ok()) reader = *std::move(answer);
    if (reader.failed) return absl::AbortedError("a reader has failed: " + reader.last_error);

    for (const auto& [airport, location] : reader.airports) {
      const double ms = 1000 * Seconds(location.since - struck_at_.time_since_epoch());
      if (ms < 0 || location.node == result_.victim || !lived_there_.contains(airport)) continue;
      moved_.insert(airport);
      result_.first_answer_ms = std::min(ms, result_.first_answer_ms.value_or(ms));
    }
  }
  return absl::OkStatus();
}

quern::Status Demo::AskForTotals() {
  for (const auto& [airport, home] : input_.airports) {
    quern::StatusOr<Summary> summary;
    const auto has_answer = [&] {
      summary = system_->Grain<AirportApi>(airport).Ask(GetTotals{}, kAskTimeout);
      return summary.ok() || absl::IsNotFound(summary.status());  // no node hosts airports
    };
    const quern::Status waited = WaitUntil("the totals of " + airport, has_answer);
    if (!waited.ok()) return waited;
    if (!summary.ok()) return summary.status();
    result_.airports[airport] = *summary;
  }
  return absl::OkStatus();
}

quern::StatusOr<NodeStats> Demo::AskProbe(const std::string& node,
                                          const ProbeArguments& arguments) {
  const size_t slash = node.find('/');
  const auto place = system_->InDatacenter(node.substr(0, slash)).OnNode(node.substr(slash + 1));
  const auto probe = place.Spawn<ProbeApi>(std::format("probe-{}", ++probes_), arguments);
  return probe.ok() ? probe->Ask(GetStats{}, kAskTimeout) : probe.status();
}

void Demo::Say(const std::string& text) {
  if (options_.json || text.empty()) return;
  meter_.Clear();
  std::cout << text << std::flush;
}

// Makes the folder for the readers' files, the logs and the data of the control planes.
quern::StatusOr<std::string> MakeFolder() {
  constexpr uint64_t kFreeBytesMin = 256 << 20;
  std::error_code error;
  const std::filesystem::path parent = std::filesystem::temp_directory_path(error);
  if (!error && std::filesystem::space(parent, error).available >= kFreeBytesMin) {
    std::string path = std::filesystem::absolute(parent) / "quern-flights-XXXXXX";
    if (::mkdtemp(path.data()) != nullptr) return path;
  }
  return absl::FailedPreconditionError(
      "cannot make a temporary folder with 256 MiB of free space; set TMPDIR to another folder");
}

int Fail(const quern::Status& status, int exit_code) {
  const bool interrupted = WaitForInterrupt(0ms);
  std::cerr << "flights: " << (interrupted ? "interrupted" : status.message()) << "\n";
  return interrupted ? kExitInterrupted : exit_code;
}

}  // namespace

int RunDemo(const Options& options) {
  CatchInterrupts();
  const quern::StatusOr<std::string> folder = MakeFolder();
  if (!folder.ok()) return Fail(folder.status(), kExitFailure);
  if (options.keep) std::cerr << "logs and data stay in " << *folder << "\n";
  const absl::Cleanup remove_folder = [&] {
    std::error_code ignored;
    if (!options.keep) std::filesystem::remove_all(*folder, ignored);
  };

  Demo demo(options, *folder);
  const quern::StatusOr<Result> result = demo.Run();
  if (!result.ok()) return Fail(result.status(), demo.wrong_usage() ? kExitUsage : kExitFailure);
  std::cout << (options.json ? JsonReport(*result) : TextReport(*result)) << std::flush;
  return result->differences.empty() ? kExitOk : kExitFailure;
}

}  // namespace flights
