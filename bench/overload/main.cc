// One run on a new store: its capacity, and then asks at twice and at ten times that rate. RESULTS.md has
// the method, and overload_rows.py repeats the runs.

#include <algorithm>
#include <atomic>
#include <chrono>
#include <iostream>
#include <memory>
#include <random>
#include <string>
#include <thread>
#include <vector>

#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>

#include "local_postgres.h"
#include "quern/bench/process.h"
#include "quern/cluster/nats_server.h"
#include "quern/cluster_node.h"
#include "quern/quern.h"
#include "quern/runtime/future.h"
#include "slow_link.h"

namespace quern::bench::overload {

using namespace std::chrono_literals;

constexpr int64_t kLinkBytesPerSecond = 300'000;
constexpr size_t kStateBytes = 1'000;
constexpr int kActiveGrains = 5'000;
constexpr int kCallers = 32;  // a node sends so many calls to a store without pacing

struct Counts {
  int64_t ended() const { return answered + refused + unknown; }

  int64_t sent = 0;
  std::atomic<int64_t> ran = 0;
  std::atomic<int64_t> answered = 0;
  std::atomic<int64_t> refused = 0;
  std::atomic<int64_t> unknown = 0;
  std::atomic<int64_t> refusal_micros = 0;
};

struct Note {};
struct NoteApi : Protocol<void(Note)> {
  static constexpr std::string_view kKind = "note";
};
struct NoteGrain : Grain<NoteApi> {
  explicit NoteGrain(Counts* its_counts) : counts(its_counts) {}

  Status On(const Note&) {
    text->assign(kStateBytes, static_cast<char>('a' + ++counts->ran % 26));
    return text.Save();
  }

  Counts* const counts;
  State<std::string> text{this};
};

template <typename T>
T Started(StatusOr<T> result) {
  if (result.ok()) return *std::move(result);
  std::cerr << "bench overload: " << result.status() << "\n";
  std::_Exit(1);  // the servers end with the process
}

double Seconds(Duration time) { return std::chrono::duration<double>(time).count(); }
double Ratio(int64_t part, int64_t whole) {
  return static_cast<double>(part) / static_cast<double>(std::max<int64_t>(whole, 1));
}

class Load {
 public:
  Load(ClusterNodeOptions options, bool new_grains) : new_grains_(new_grains) {
    options.kinds = {KindOf<NoteGrain>({.idle_timeout = new_grains ? 2s : kNeverIdle}, &counts_)};
    node_ = Started(ClusterNode::Start(options));
    while (!new_grains && counts_.sent < kActiveGrains) {
      counts_.sent - counts_.ended() < 500 ? Ask(counts_.sent) : Pause();
    }
    AwaitAnswers();
  }

  // Returns the answers per second for callers that wait for them.
  double Capacity(Duration length) {
    const auto until = [&](Time end) {
      while (Now() < end) counts_.sent - counts_.ended() < kCallers ? AskAny() : Pause();
    };
    until(Now() + 1s);
    const int64_t before = counts_.answered;
    until(Now() + length);
    const double rate = static_cast<double>(counts_.answered - before) / Seconds(length);
    AwaitAnswers();
    return rate;
  }

  // Asks at a multiple of the capacity, whatever the answers are, and prints the figures.
  void Overload(int times, double capacity, Duration length) {
    counts_.sent = counts_.ran = counts_.answered = counts_.refused = counts_.unknown =
        counts_.refusal_micros = 0;
    const Time began = Now();
    double fenced = 0;
    const auto until = [&](Time end) {
      for (int pauses = 0; Now() < end; Pause()) {
        const auto due = static_cast<int64_t>(Seconds(Now() - began) * capacity * times);
        while (counts_.sent < due) AskAny();
        if (++pauses % 20 == 0)
          fenced =
              std::max(fenced, node_->system().Metrics().Value("quern_cluster_fenced_seconds"));
      }
    };
    until(began + length / 2);
    const int64_t answered_at_half = counts_.answered;
    const int64_t bytes_at_half = ResidentBytes();
    until(began + length);
    const double rate =
        static_cast<double>(counts_.answered - answered_at_half) / Seconds(length / 2);
    const int64_t bytes = ResidentBytes();
    AwaitAnswers();
    std::cout << absl::StrCat(
                     R"({"name": ")", times, R"(", "capacity": )", capacity, R"(, "rate": )", rate,
                     R"(, "unknown": )", 100 * Ratio(counts_.unknown, counts_.sent),
                     R"(, "refused_but_ran": )",
                     std::max<int64_t>(counts_.ran - counts_.answered - counts_.unknown, 0),
                     R"(, "refusal_ms": )", Ratio(counts_.refusal_micros, counts_.refused) / 1000,
                     R"(, "half_mib": )", Ratio(bytes_at_half, 1 << 20), R"(, "end_mib": )",
                     Ratio(bytes, 1 << 20), R"(, "fenced": )", fenced, "}")
              << std::endl;
  }

 private:
  Time Now() const { return node_->system().clock().Now(); }
  static void Pause() { std::this_thread::sleep_for(10ms); }
  void AwaitAnswers() const {
    while (counts_.ended() < counts_.sent) Pause();
  }

  void AskAny() {
    Ask(new_grains_ ? ++last_key_ : static_cast<int64_t>(random_() % kActiveGrains));
  }
  void Ask(int64_t key) {
    ++counts_.sent;
    AskThen(node_->Grain<NoteApi>(std::to_string(key)), Note{}, kAskTimeoutDefault,
            [this, sent = Now()](const Status& status) {
              const bool is_refused = absl::IsUnavailable(status);
              if (is_refused) counts_.refusal_micros += (Now() - sent) / 1us;
              ++(status.ok() ? counts_.answered : is_refused ? counts_.refused : counts_.unknown);
            });
  }

  const bool new_grains_;
  Counts counts_;
  int64_t last_key_ = 0;
  std::minstd_rand random_;
  std::unique_ptr<ClusterNode> node_;
};

int Run(const std::vector<std::string>& words) {
  int seconds = 0;
  if (words.size() != 4 || (words[0] != "nats" && words[0] != "postgres") ||
      (words[1] != "active" && words[1] != "new") || !absl::SimpleAtoi(words[2], &seconds) ||
      seconds < 1) {
    std::cerr << "Usage: quern_overload_bench nats|postgres active|new SECONDS FOLDER\n\n"
                 "FOLDER must be empty. ./dev bench overload runs this program.\n";
    return 2;
  }
  // The link is the bottleneck, so the disk is left out.
  const auto nats = Started(cluster::NatsServer::Start(
      {.data_folder = words[3] + "/nats", .sync_always = false, .insecure = true}));
  std::unique_ptr<postgres::LocalPostgres> database;
  if (words[0] == "postgres") {
    database = Started(postgres::LocalPostgres::Start(
        {.folder = words[3] + "/postgres", .settings = {"fsync=off"}}));
  }
  SlowLink link(database ? database->port() : nats->port());
  ClusterNodeOptions options;
  options.cluster = "overload";
  options.log = LogLevel::kError;
  options.read_environment = false;
  options.allow_old_nats_server = options.allow_unsynced_database = true;
  options.control_plane = database ? nats->url() : "nats://" + link.address();
  if (database) options.state_store = database->url(link.address());

  Load load(options, words[1] == "new");
  link.Limit(kLinkBytesPerSecond);
  const Duration length = std::chrono::seconds(seconds);
  const double capacity = load.Capacity(length / 4);
  for (const int times : {2, 10}) load.Overload(times, capacity, length);
  return 0;
}

}  // namespace quern::bench::overload

int main(int argc, char** argv) { return quern::bench::overload::Run({argv + 1, argv + argc}); }
