// Random faults over two regions, with callers that add to counters, read them, and read them locally.
// QUERN_SIM_SEEDS sets the number of seeds, and QUERN_SIM_FIRST the first one.

#include <algorithm>
#include <cstdlib>
#include <iterator>
#include <map>
#include <set>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "../../../runtime/test_size.h"
#include "quern/quern.h"
#include "quern/testing/test_cluster.h"

namespace quern::testing::region_storm_test {

using namespace std::chrono_literals;

constexpr const char* kDatacenters[] = {"eu-1", "eu-2", "us-1",
                                        "us-2"};  // a counter has such a key
constexpr int kNodes = 4;
constexpr Duration kAge = 1s;

struct Add {};
struct Get {
  static constexpr bool kQuernRead = true;
};
struct CounterApi : Protocol<int64_t(Add), int64_t(Get)> {
  static constexpr std::string_view kKind = "counter";
};
struct Counter : Grain<CounterApi> {
  StatusOr<int64_t> On(const Add&) {
    return total.UpdateSoon([](int64_t& value) { return ++value; });
  }
  int64_t On(const Get&) const { return *total; }

  State<int64_t> total{this};
};

// The calls of one counter. They are linearizable if no two adds have the same result, no result exceeds the adds
// begun, and each call sees the results of those that ended before it began.
struct History {
  int64_t Newest() const { return results.empty() ? 0 : results.rbegin()->second; }
  int64_t NewestBefore(Time time) const {
    const auto after = results.lower_bound(time);
    return after == results.begin() ? 0 : std::prev(after)->second;
  }

  int64_t adds_begun = 0;
  std::set<int64_t> added;
  std::map<Time, int64_t> results;        // the highest until each time
  std::map<const System*, int64_t> read;  // the highest of the local reads of each process
};

struct Journal {
  Duration checked_age = kAge;
  std::map<std::string, History> counters = {};
  std::string violations = {};
  int stale_reads = 0;
  int failovers = 0;
};

enum class Call : uint8_t { kAdd, kGet, kLocalGet };

bool CallAndCheck(System& system, const Clock& clock, const std::string& key, Call call,
                  Journal& journal) {
  History& history = journal.counters[key];
  const int64_t newest = history.Newest();
  const int64_t least =
      call == Call::kLocalGet
          ? std::max(history.NewestBefore(clock.Now() - journal.checked_age), history.read[&system])
          : newest + (call == Call::kAdd ? 1 : 0);
  history.adds_begun += call == Call::kAdd ? 1 : 0;
  const auto counter = system.Grain<CounterApi>(key);
  const AskOptions options{.timeout = 2s,
                           .max_age = call == Call::kLocalGet ? kAge : Duration::zero()};
  const StatusOr<int64_t> result =
      call == Call::kAdd ? counter.Ask(Add{}, options) : counter.Ask(Get{}, options);
  if (!result.ok()) return false;
  if (*result < least || *result > history.adds_begun ||
      (call == Call::kAdd && !history.added.insert(*result).second)) {
    journal.violations += key + ": call " + std::to_string(static_cast<int>(call)) + " returned " +
                          std::to_string(*result) + " after " + std::to_string(least) + "\n";
  }
  if (*result > history.Newest()) history.results[clock.Now()] = *result;
  if (call == Call::kLocalGet) history.read[&system] = std::max(history.read[&system], *result);
  journal.stale_reads += *result < newest ? 1 : 0;
  return true;
}

struct Caller : Actor<Protocol<void(int)>> {
  explicit Caller(Journal* journal_in) : journal(*journal_in) { After(1ms, 0); }

  void On(const int&, Context& context) {
    constexpr Call kCalls[] = {Call::kAdd, Call::kGet, Call::kLocalGet, Call::kLocalGet,
                               Call::kLocalGet};
    CallAndCheck(context.system(), context.clock(), kDatacenters[context.random().Below(kNodes)],
                 kCalls[context.random().Below(std::size(kCalls))], journal);
    After(150ms, 0);
  }

  Journal& journal;
};

class RegionStorm {
 public:
  RegionStorm(uint64_t seed, Journal& journal)
      : random_(SeededRandom(seed)),
        journal_(journal),
        cluster_({.seed = seed,
                  .nodes = 1,
                  .kinds = {KindOf<Counter>({.placement = {.scope = GrainScope::kGlobal}})},
                  .configure = Configure,
                  .datacenters = {std::begin(kDatacenters), std::end(kDatacenters)}}) {
    cluster_.SetRoundTrip("eu-1", "eu-2", 10ms);
    cluster_.SetRoundTrip("us-1", "us-2", 10ms);
    for (int node = 0; node < kNodes; ++node) Equip(node);
  }

  void Rage() {
    for (int i = 0; i < 8; ++i) {
      const int node = static_cast<int>(random_->Below(kNodes));
      random_->Below(4) == 0 ? Mend(node) : Inject(node);
      cluster_.RunFor(1ms * random_->Below(4000));
      CheckHolders();
    }
    for (int node = 0; node < kNodes; ++node) Mend(node);
    for (const char* key : kDatacenters) {
      int tries = 60;
      for (; tries > 0 &&
             !CallAndCheck(cluster_.system(0), cluster_.clock(), key, Call::kAdd, journal_);
           --tries)
        cluster_.RunFor(1s);
      if (tries == 0) journal_.violations += std::string(key) + " stays unavailable\n";
    }
  }

 private:
  static void Configure(int /*node*/, ClusterNodeOptions& node) {
    node.lease = 2s;
    node.log = std::getenv("QUERN_SIM_LOG") != nullptr ? LogLevel::kDebug : LogLevel::kOff;
    node.region = node.datacenter.substr(0, 2);
    node.region_state_store = "postgres://";
    node.home = [](const GrainId& id) { return id.key; };
  }

  void Equip(int node) {
    for (const char* name : {"first", "second"})
      ASSERT_TRUE(cluster_.system(node).Spawn<Caller>(name, &journal_).ok());
  }

  // An isolated datacenter still reaches its region's store, which then has to fence it.
  void Inject(int node) {
    const char* const datacenter = kDatacenters[node];
    const char* const other = kDatacenters[(node + 1 + random_->Below(kNodes - 1)) % kNodes];
    switch (random_->Below(7)) {
      case 0:
        return cluster_.CrashDatacenter(datacenter);
      case 1:
        return cluster_.Pause(node);
      case 2:
        return cluster_.IsolateDatacenter(datacenter);
      case 3:
        return cluster_.CutBetween(datacenter, other);
      case 4:
        return cluster_.CutFromGlobalStore(datacenter);
      case 5:
        return cluster_.ShiftWallClock(node, 1min * random_->Below(120) - 1h);
      default:
        return cluster_.DrainDatacenter(datacenter, other).IgnoreError();
    }
  }

  void Mend(int node) {
    cluster_.Heal();
    cluster_.Resume(node);
    if (cluster_.IsRunning(node))
      return cluster_.UndrainDatacenter(kDatacenters[node]).IgnoreError();
    cluster_.RebuildDatacenter(kDatacenters[node]);
    Equip(node);
  }

  void CheckHolders() {
    for (const std::string home : kDatacenters) {
      const auto tenure = cluster_.FindHome(home);
      if (!tenure.has_value() || tenure->holder == home) continue;
      ++journal_.failovers;
      if (!tenure->holder.starts_with(home.substr(0, 2)))
        journal_.violations += tenure->holder + " holds " + home + "\n";
    }
  }

  const std::unique_ptr<Random> random_;
  Journal& journal_;
  TestCluster cluster_;
};

Journal RunStorm(uint64_t seed, Duration checked_age) {
  Journal journal{.checked_age = checked_age};
  RegionStorm storm(seed, journal);
  storm.Rage();
  return Journal(journal);  // a copy, before the crashed nodes are cleaned up
}

uint64_t Setting(const char* name, uint64_t otherwise) {
  const char* const text = std::getenv(name);
  return text == nullptr ? otherwise : std::strtoull(text, nullptr, 10);
}

TEST(RegionStormTest, HistoriesAreLinearizableAndLocalReadsKeepTheirBound) {
  const uint64_t first = Setting("QUERN_SIM_FIRST", 1);
  int stale_reads = 0;
  int failovers = 0;

  for (uint64_t seed = first; seed < first + Setting("QUERN_SIM_SEEDS", Rounds(30, 5)); ++seed) {
    const Journal journal = RunStorm(seed, kAge);
    EXPECT_EQ(journal.violations, "") << "seed " << seed;
    stale_reads += journal.stale_reads;
    failovers += journal.failovers;
  }

  EXPECT_GT(stale_reads, 0);
  EXPECT_GT(failovers, 0);
}

TEST(RegionStormTest, TheCheckFindsReadsThatAreTooOld) {
  std::string violations;

  for (uint64_t seed = 1; seed <= 10 && violations.empty(); ++seed)
    violations = RunStorm(seed, kAge / 4).violations;

  EXPECT_NE(violations, "");
}

}  // namespace quern::testing::region_storm_test
