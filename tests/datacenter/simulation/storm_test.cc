// Random faults over three datacenters under load (docs/internals/testing.md). QUERN_SIM_SEEDS sets
// the number of seeds and QUERN_SIM_FIRST the first one. QUERN_SIM_LOG shows the logs.

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <functional>
#include <iostream>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "../../runtime/test_size.h"
#include "faults.h"
#include "ledger.h"

namespace quern::testing {
namespace {

using namespace std::chrono_literals;

constexpr Duration kLease = 4s;
// After the last fault, nodes must join, a home waits for one lease before it returns, and its
// hand-over may wait for another.
constexpr Duration kRecoveryMax = 5 * kLease;

const std::vector<std::string>& DatacenterNames() {
  static const std::vector<std::string> names = {"eu", "us", "ap"};
  return names;
}

// The state that the callers of all nodes share.
struct Load {
  Journal& journal;
  std::function<bool(int node)> is_member;
  std::vector<GrainId> grains{};
  size_t in_use = 0;  // it grows, so that grains are also claimed during faults
  bool running = true;
};

// Asks and tells ledgers at a steady rate. Many asks may be under way.
struct Caller : Actor<Protocol<void(int)>> {
  Caller(Load* load_in, int node_in)
      : load(*load_in), node(node_in), process(load.journal.NewCall()) {
    EveryAtFixedRate(150ms, 0);
  }

  void On(const int&, Context& context) {
    started = started || load.is_member(node);
    if (!started || !load.running) return;
    Random& random = context.random();
    const auto ledger = LedgerOf(context.system(), load.grains[random.Below(load.in_use)]);
    if (random.Below(3) > 0) return Ask(ledger, random);
    for (int i = 0; i < 3; ++i) {
      ledger.Tell(Entry{.call = load.journal.NewCall(), .teller = process, .saves = i == 1});
    }
  }

  // A slow handler is still running when its grain is superseded.
  void Ask(const Ref<LedgerApi>& ledger, Random& random) {
    const Entry entry = {
        .call = load.journal.NewCall(),
        .delay_ms = random.Below(150) == 0 ? static_cast<int64_t>(random.Below(8000)) : 0,
        .saves = random.Below(2) == 0};
    const StatusOr<Receipt> receipt = ledger.Ask(entry, 10s);
    if (receipt.ok()) return load.journal.OnReply(process, receipt->grain, receipt->epoch());
    if (ReasonOf(receipt.status()) == Reason::kStaleEpoch) load.journal.Count("old epoch refused");
  }

  Load& load;
  const int node;
  const int64_t process;
  bool started = false;  // a program has no System before ClusterNode::Start() has returned
};

class Storm {
 public:
  Storm(uint64_t seed, Journal& journal)
      : random_(SeededRandom(seed)), journal_(journal), cluster_(Options(seed)) {
    journal_.Attach(cluster_.global_plane(), cluster_.clock());
    for (const std::string& home : DatacenterNames()) {
      load_.grains.insert(load_.grains.end(), {{kRuled, home + "-1"},
                                               {kMirrored, home + "-1"},
                                               {kMirrored, home + "-2"},
                                               {kClaimed, home}});
    }
    load_.grains.insert(load_.grains.end(), {{kLocal, "1"}, {kLocal, "2"}});
    load_.in_use = load_.grains.size();
    for (int i = 0; i < 8; ++i) load_.grains.emplace_back(kClaimed, std::to_string(i));
    for (int node = 0; node < cluster_.size(); ++node) Equip(node);
    cluster_.RunFor(1s);
  }
  ~Storm() { journal_.Detach(); }

  // Injects faults that overlap. Each seed uses only some kinds, and so repeats them more often (swarm
  // testing; Groce et al., 2012).
  void Rage() {
    std::vector<std::string_view> kinds;
    for (const uint64_t count = 3 + random_->Below(10); kinds.size() < count;) {
      kinds.push_back(Pick(Faults::All()));
    }
    if (random_->Below(2) == 0) kinds.insert(kinds.end(), 2, "drain datacenter");
    for (int i = 0; i < 16; ++i) {
      random_->Below(5) < faults_.active() ? faults_.MendOne() : faults_.Inject(Pick(kinds));
      Wait(random_->Below(2) == 0 ? kLease / 8 : kLease * 3 / 2);
    }
    Recover();
  }

  // Injects one fault at a time, during drains. None of them loses a datacenter, so there must be no
  // verdict, and therefore no loss of mirrored state.
  void Drizzle() {
    for (int i = 0; i < 4; ++i) {
      const std::string_view fault =
          Pick({"crash node", "crash coordinator", "crash deputy", "stop coordinator", "pause node",
                "pause coordinator", "pause deputy", "isolate coordinator", "partition node",
                "drain coordinator", "cut coordinator from global", "cut", "cut one way",
                "outage of global", "stall global", "shift wall clocks"});
      if (random_->Below(2) == 0) faults_.Inject("drain datacenter");
      Wait(kLease / 10);
      faults_.Inject(fault);
      Wait(kLease * 3);
      faults_.MendAll();
      Settle();
      Wait(kLease);
    }
    Recover();
    if (journal_.count("verdict") > 0) journal_.Fail(Promise::kNoFailover, "there was a verdict");
  }

  // Empties the global control plane or restores an older copy, between other faults. A loss may follow
  // before the recovery from the last one has ended.
  void Amnesia() {
    for (int i = 0; i < 12; ++i) {
      if (random_->Below(6) == 0) cluster_.BackUpGlobalStore();
      if (i == 6 || random_->Below(6) == 0) faults_.LoseGlobalWrites();
      Wait(random_->Below(2) == 0 ? kLease / 4 : kLease * 2);
      const std::string_view fault =
          Pick({"crash node", "crash keepers", "crash datacenter", "stop datacenter",
                "pause coordinator", "pause datacenter", "cut datacenter from global",
                "outage of global", "stall datacenter at global", "lost answers", "deaf watches",
                "isolate datacenter", "drain datacenter", "shift wall clocks"});
      random_->Below(3) < faults_.active() ? faults_.MendOne() : faults_.Inject(fault);
      Wait(kLease);
    }
    faults_.MendAll();
    cluster_.RunFor(2 * kLease);
    Recover();
  }

  const std::string& history() const { return faults_.history(); }

 private:
  TestClusterOptions Options(uint64_t seed) {
    const GrainOptions ledger = {
        .idle_timeout = random_->Below(3) == 0 ? 500ms : kNeverIdle,
        .placement = {.strategy = static_cast<PlacementStrategy>(random_->Below(5))}};
    const bool in_a_cycle = random_->Below(3) == 0;
    const Duration mirror_every = random_->Below(2) == 0 ? 100ms : 2s;
    const auto configure = [=, this](int, ClusterNodeOptions& node) {
      const std::map<std::string, std::string> next = {{"eu", "us"}, {"us", "ap"}, {"ap", "eu"}};
      HostLedgers(journal_, node, ledger);
      if (in_a_cycle) node.successors = {next.at(node.datacenter)};
      node.lease = kLease;
      node.mirror_every = mirror_every;
      node.log = std::getenv("QUERN_SIM_LOG") != nullptr ? LogLevel::kDebug : LogLevel::kOff;
    };
    return {.seed = seed,
            .nodes = 3,
            .configure = configure,
            .datacenters = DatacenterNames(),
            .round_trip = 1ms * (5 + random_->Below(76)),
            .global_round_trip = 1ms * (2 + random_->Below(79))};
  }

  std::string_view Pick(const std::vector<std::string_view>& names) {
    return names[random_->Below(names.size())];
  }

  void Wait(Duration at_most) {
    load_.in_use = std::min(load_.in_use + 1, load_.grains.size());
    cluster_.RunFor(Duration(random_->Below(static_cast<uint64_t>(at_most.count()))));
  }

  void Equip(int node) {
    System& system = cluster_.system(node);
    ASSERT_TRUE(
        system.Spawn<Caller>({.reentrancy = Reentrancy::kAllowAll}, "caller", &load_, node).ok());
  }

  void Settle() {
    const Status settled = cluster_.Settle();
    if (!settled.ok()) journal_.Fail(Promise::kRecovery, settled.ToString());
  }

  // Returns a text about a home that some node does not know to be with its namesake, or "".
  std::string FirstHomeAway() const {
    for (int node = 0; node < cluster_.size(); ++node) {
      for (const datacenter::HomeInfo& home : cluster_.Homes(node)) {
        if (home.holder == home.name && !home.moving) continue;
        return "node " + std::to_string(node) + " sees the home " + home.name + " in " +
               home.holder + (home.moving ? ", moving" : "");
      }
    }
    return "";
  }

  // The write of a drain may be applied late, so the undrain follows the other faults by that long.
  void Recover() {
    faults_.MendAll();
    load_.running = false;
    Settle();
    cluster_.RunFor(cluster::EmbeddedStoreOptions().late_by);
    for (const std::string& name : DatacenterNames()) {
      const Status undrained = cluster_.UndrainDatacenter(name);
      if (!undrained.ok()) journal_.Fail(Promise::kRecovery, undrained.ToString());
    }
    const Time deadline = TimeAfter(cluster_.clock().Now(), kRecoveryMax);
    cluster_.RunFor(kLease);
    while (!FirstHomeAway().empty() && cluster_.clock().Now() < deadline) cluster_.RunFor(100ms);
    if (!FirstHomeAway().empty()) journal_.Fail(Promise::kRecovery, FirstHomeAway());
    for (const std::string& name : DatacenterNames()) CallAllFrom(name);
  }

  void CallAllFrom(const std::string& datacenter) {
    const std::vector<int> nodes = cluster_.NodesIn(datacenter);
    for (const GrainId& id : load_.grains) {
      const int node = nodes[random_->Below(nodes.size())];
      const auto receipt = LedgerOf(cluster_.system(node), id).Ask(Entry{journal_.NewCall()}, 30s);
      if (receipt.ok()) continue;
      return journal_.Fail(Promise::kRecovery, "node " + std::to_string(node) + " asks " +
                                                   id.ToString() + ": " +
                                                   receipt.status().ToString());
    }
  }

  const std::unique_ptr<Random> random_;
  Journal& journal_;
  Load load_{journal_, [this](int node) { return cluster_.datacenter_node(node) != nullptr; }};
  TestCluster cluster_;
  Faults faults_{cluster_, DatacenterNames(), *random_, journal_,
                 [this](int node) { Equip(node); }};
};

uint64_t NumberFromEnvironment(const char* name, uint64_t otherwise) {
  const char* const text = std::getenv(name);
  return text == nullptr ? otherwise : std::strtoull(text, nullptr, 10);
}

// Runs the seeds, and returns the sums of their events.
std::map<std::string, int64_t> RunStorms(void (Storm::*weather)(), uint64_t seeds_by_default) {
  const uint64_t first = NumberFromEnvironment("QUERN_SIM_FIRST", 1);
  const uint64_t seeds = NumberFromEnvironment("QUERN_SIM_SEEDS", seeds_by_default);
  std::map<std::string, int64_t> counts;
  for (uint64_t seed = first; seed < first + seeds; ++seed) {
    Journal journal;
    Storm storm(seed, journal);
    (storm.*weather)();
    if (!journal.violations().empty()) {
      ADD_FAILURE() << "seed " << seed << " broke\n" << journal.violations() << storm.history();
    }
    for (const auto& [event, count] : journal.counts()) counts[event] += count;
  }
  for (const auto& [event, count] : counts) {
    if (!event.starts_with("fault")) std::cout << event << ": " << count << "\n";
  }
  return counts;
}

bool RunsDefaultSeeds() { return std::getenv("QUERN_SIM_SEEDS") == nullptr; }

TEST(DatacenterStormTest, OverlappingFaultsBreakNoPromise) {
  std::map<std::string, int64_t> counts = RunStorms(&Storm::Rage, Rounds(10, 3));

  for (const char* event : {"ask", "tell", "save", "verdict", "hand-over"}) {
    EXPECT_TRUE(counts[event] > 0 || !RunsDefaultSeeds()) << "no seed has had: " << event;
  }
}

TEST(DatacenterStormTest, FaultsThatLoseNoDatacenterCauseNoFailoverAndLoseNoSave) {
  std::map<std::string, int64_t> counts = RunStorms(&Storm::Drizzle, 4);

  EXPECT_TRUE(counts["hand-over"] > 0 || !RunsDefaultSeeds());
}

TEST(DatacenterStormTest, LostWritesOfTheGlobalControlPlaneNeverGiveAGrainTwoHomes) {
  std::map<std::string, int64_t> counts = RunStorms(&Storm::Amnesia, Rounds(4, 1));

  EXPECT_GT(counts["lease sealed"], 0);
}

TEST(DatacenterSeedTest, TheSameSeedGivesTheSameRun) {
  const auto trace_of = [](uint64_t seed) {
    Journal journal;
    Storm(seed, journal).Rage();
    return journal.trace();
  };
  const uint64_t trace = trace_of(1);

  EXPECT_EQ(trace_of(1), trace);
  EXPECT_NE(trace_of(2), trace);
}

}  // namespace
}  // namespace quern::testing
