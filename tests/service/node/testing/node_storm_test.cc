// Eager grains under random faults of whole nodes, one at a time. The storm of tests/storm lets faults overlap,
// but its callers would hide an eager grain that is forgotten. QUERN_SIM_SEEDS sets the number of seeds.

#include <gtest/gtest.h>

#include <cstdlib>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "../../../runtime/test_size.h"
#include "quern/cluster/events.h"
#include "quern/quern.h"
#include "quern/testing/test_cluster.h"

namespace quern::testing {
namespace {

using namespace std::chrono_literals;

constexpr int kNodes = 5;
constexpr uint64_t kGrains = 12;

// The observations of a storm, which all nodes share.
struct Journal {
  void Fail(const std::string& what) { violations += what + "\n"; }

  std::string violations;
  int64_t last_call = 0;
  std::set<int64_t> handled;                       // calls that a handler has begun
  std::map<std::string, std::set<int64_t>> saved;  // by grain: the totals that were stored
  std::map<std::string, Epoch> newest;             // by grain: the epoch of the last activation
  std::map<cluster::MoveCause, int> moves;
};

// The message is the number of the call. The answer is the number of calls so far.
struct BookApi : Protocol<int64_t(int64_t)> {
  static constexpr std::string_view kKind = "book";
};

struct Book : Grain<BookApi> {
  explicit Book(Journal* journal_in) : journal(*journal_in) {}

  Status OnActivate() override {
    const std::set<int64_t>& saved = journal.saved[key()];
    if (epoch() < journal.newest[key()]) return absl::OkStatus();  // it was paused, and is fenced
    if (epoch() == journal.newest[key()]) journal.Fail(key() + " starts twice under one epoch");
    journal.newest[key()] = epoch();
    if (!saved.empty() && *total < *saved.rbegin()) journal.Fail(key() + " has lost a write");
    return absl::OkStatus();
  }

  StatusOr<int64_t> On(const int64_t& call) {
    if (!journal.handled.insert(call).second) journal.Fail("a call of " + key() + " runs twice");
    ++*total;
    if (Status saved = total.Save(); !saved.ok()) return saved;
    if (!journal.saved[key()].insert(*total).second) {
      journal.Fail(key() + " has stored " + std::to_string(*total) + " twice");
    }
    return *total;
  }

  Journal& journal;
  State<int64_t> total{this};
};

enum class Fault : uint8_t { kCrash, kStop, kPause, kIsolate, kDrain };

class NodeStorm {
 public:
  NodeStorm(uint64_t seed, Journal& journal)
      : random_(SeededRandom(seed)), journal_(journal), cluster_(Options(seed)) {
    for (int node = 0; node < kNodes; ++node) Equip(node);
  }

  // Removes one node at a time. Eager grains must come back without a call.
  void TakeTurns() {
    CallAll();
    for (int i = 0; i < 4; ++i) {
      const int node = static_cast<int>(random_->Below(kNodes));
      cluster_.RunFor(8s);
      Inject(static_cast<Fault>(random_->Below(5)), node);
      Settle();
      cluster_.RunFor(8s);
      CheckAllAreActive(/*except_on=*/node);
      Mend(node);
      Settle();
    }
    cluster_.RunFor(8s);
    CheckAllAreActive(/*except_on=*/-1);
  }

 private:
  TestClusterOptions Options(uint64_t seed) {
    const GrainOptions book{
        .idle_timeout = kNeverIdle,
        .placement = {.strategy = static_cast<PlacementStrategy>(random_->Below(5)),
                      .relocation = Relocation::kEager}};
    return {.seed = seed,
            .nodes = kNodes,
            .kinds = {KindOf<Book>(book, &journal_)},
            .configure = [](int, ClusterNodeOptions& node) {
              node.lease = 2s;
              node.log = std::getenv("QUERN_SIM_LOG") ? LogLevel::kDebug : LogLevel::kOff;
            }};
  }

  void Equip(int node) {
    System& system = cluster_.system(node);
    subscriptions_.push_back(system.events()
                                 .Subscribe<cluster::GrainMoved>(
                                     [&journal = journal_](const cluster::GrainMoved& moved) {
                                       ++journal.moves[moved.cause];
                                     })
                                 .value());
  }

  void Inject(Fault fault, int node) {
    switch (fault) {
      case Fault::kCrash:
        return cluster_.Crash(node);
      case Fault::kStop:
        return cluster_.Stop(node).IgnoreError();
      case Fault::kPause:
        return cluster_.Pause(node);
      case Fault::kIsolate:
        return cluster_.Isolate(node);
      case Fault::kDrain:
        return cluster_.Drain(node, 100ms).IgnoreError();
    }
  }

  void Mend(int node) {
    cluster_.Heal();
    cluster_.Resume(node);
    if (cluster_.IsRunning(node)) return cluster_.Undrain(node).IgnoreError();
    cluster_.Restart(node);
    Equip(node);
  }

  void Settle() {
    if (const Status settled = cluster_.Settle(); !settled.ok()) journal_.Fail(settled.ToString());
  }

  void CallAll() {
    for (uint64_t i = 0; i < kGrains; ++i) {
      System& system = cluster_.system(static_cast<int>(i % kNodes));
      const auto total = system.Grain<BookApi>(std::to_string(i)).Ask(++journal_.last_call);
      if (!total.ok()) journal_.Fail("without faults: " + total.status().ToString());
    }
  }

  void CheckAllAreActive(int except_on) {
    for (uint64_t i = 0; i < kGrains; ++i) {
      if (cluster_.NodeOf({"book", std::to_string(i)}).value_or(except_on) != except_on) continue;
      journal_.Fail("the eager grain " + std::to_string(i) + " is not active on another node");
    }
  }

  const std::unique_ptr<Random> random_;
  Journal& journal_;
  TestCluster cluster_;
  std::vector<EventSubscription> subscriptions_;
};

Journal RunStorm(uint64_t seed) {
  Journal journal;
  NodeStorm storm(seed, journal);
  storm.TakeTurns();
  return Journal(journal);  // a copy, before the crashed nodes are cleaned up
}

// Runs the seeds, and returns the sum of their moves.
std::map<cluster::MoveCause, int> RunStorms() {
  const char* const first_text = std::getenv("QUERN_SIM_FIRST");
  const char* const count_text = std::getenv("QUERN_SIM_SEEDS");
  const uint64_t first = first_text == nullptr ? 1 : std::strtoull(first_text, nullptr, 10);
  const uint64_t count =
      count_text == nullptr ? Rounds(30, 4) : std::strtoull(count_text, nullptr, 10);
  std::map<cluster::MoveCause, int> moves;
  for (uint64_t seed = first; seed < first + count; ++seed) {
    const Journal journal = RunStorm(seed);
    EXPECT_EQ(journal.violations, "") << "seed " << seed;
    for (const auto& [cause, moved] : journal.moves) moves[cause] += moved;
  }
  return moves;
}

TEST(NodeStormTest, EagerGrainsComeBackAfterEachFault) {
  EXPECT_EQ(RunStorms().size(), 4u) << "joins, drains, leaves and losses move grains";
}

}  // namespace
}  // namespace quern::testing
