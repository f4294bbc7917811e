#include "load.h"

#include <sys/stat.h>
#include <sys/sysmacros.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <fstream>

#include <absl/strings/str_cat.h>

#include "quern/quern.h"

namespace quern::bench {

struct SaverApi : Protocol<int64_t(int64_t)> {
  static constexpr std::string_view kKind = "saver";
};

namespace {

using namespace std::chrono_literals;

struct Saver : Grain<SaverApi> {
  explicit Saver(bool is_held) : held(is_held) {}
  StatusOr<int64_t> On(const int64_t& n) {
    *bytes = std::to_string(n);
    bytes->resize(kSavedBytes, 'x');
    if (key().starts_with("new")) DeactivateSoon();
    return held ? bytes.ReplyWhenSaved(n) : bytes.SaveThen(n);
  }
  const bool held;
  State<std::string> bytes{this};
};

// The callers take the grains in turn.
struct Calls {
  SaveLoad load;
  std::atomic<int64_t>* next;
  Time until;
  int64_t last = INT64_MAX;
};
using Latencies = std::vector<Duration>;  // negative for a failure

struct Caller : Actor<Protocol<Latencies(Calls)>> {
  Latencies On(const Calls& calls, Context& context) const {
    const SaveLoad& load = calls.load;
    Latencies latencies;
    for (Time began = SystemClock().Now(); began < calls.until;) {
      const int64_t n = calls.next->fetch_add(1, std::memory_order_relaxed);
      if (n > calls.last) break;
      const std::string key =
          load.grains == 0 ? absl::StrCat("new", n) : absl::StrCat(n % load.grains * load.stride);
      const bool is_saved =
          context.Grain<SaverApi>(key, load.held ? "held" : "saver").Ask(n, 30s).ok();
      const Time ended = SystemClock().Now();
      latencies.push_back(is_saved ? ended - began : Duration(-1));
      began = ended;
    }
    return latencies;
  }
};

// The 16th number of the device: Documentation/block/stat.rst of Linux 5.5 and later.
double CountFlushes(const std::string& folder) {
  struct stat file{};
  if (stat(folder.c_str(), &file) != 0) return -1;
  std::ifstream counts(
      absl::StrCat("/sys/dev/block/", major(file.st_dev), ":", minor(file.st_dev), "/stat"));
  double count = -1;
  for (int i = 0; i < 16; ++i) counts >> count;
  return counts && count > 0 ? count : -1;
}

Latencies CallAll(const std::vector<Ref<Protocol<Latencies(Calls)>>>& callers, const Calls& calls) {
  std::vector<Pending<Latencies>> running;
  running.reserve(callers.size());
  for (const auto& caller : callers) running.push_back(caller.AskAsync(calls, 10min));
  Latencies all;
  for (Pending<Latencies>& pending : running) {
    const Latencies some = pending.Await().value();
    all.insert(all.end(), some.begin(), some.end());
  }
  return all;
}

}  // namespace

ClusterNodeOptions NodeOptions(const std::string& cluster) {
  ClusterNodeOptions options;
  options.cluster = cluster;
  options.kinds = {KindOf<Saver>({}, false), KindOf<Saver>({.kind = "held"}, true)};
  options.log = LogLevel::kError;
  options.read_environment = false;
  options.allow_old_nats_server = true;
  return options;
}

SaveResult RunSaves(const std::vector<std::unique_ptr<ClusterNode>>& nodes, const SaveLoad& load,
                    Duration length, const std::string& folder) {
  std::vector<Ref<Protocol<Latencies(Calls)>>> callers;
  callers.reserve(static_cast<size_t>(load.callers));
  static int spawned = 0;  // the callers of the last run may still hold their names
  for (size_t i = 0; std::cmp_less(i, load.callers); ++i) {
    callers.push_back(
        nodes[i % nodes.size()]->Spawn<Caller>(absl::StrCat("caller-", ++spawned)).value());
  }
  std::atomic<int64_t> next =
      SystemClock().Now().time_since_epoch().count();           // above all earlier numbers
  CallAll(callers, {load, &next, kNever, next + load.grains});  // activates the grains
  const double flushes_before = CountFlushes(folder);
  const Time began = SystemClock().Now();
  Latencies latencies = CallAll(callers, {load, &next, began + length});
  const std::chrono::duration<double> took = SystemClock().Now() - began;
  const double flushes = CountFlushes(folder) - flushes_before;
  for (const auto& caller : callers) caller.Stop();

  SaveResult result;
  result.failed = static_cast<int>(std::erase(latencies, Duration(-1)));
  if (latencies.empty()) return result;
  std::ranges::sort(latencies);
  const auto count = static_cast<double>(latencies.size());
  const auto milliseconds = [&](size_t percent) {
    return std::chrono::duration<double, std::milli>(latencies[latencies.size() * percent / 100])
        .count();
  };
  result.per_second = count / took.count();
  result.p50_ms = milliseconds(50);
  result.p99_ms = milliseconds(99);
  result.syncs_per_call = flushes_before < 0 ? -1 : flushes / count;
  return result;
}

}  // namespace quern::bench
