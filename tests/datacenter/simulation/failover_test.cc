// When homes fail over between whole nodes, when they do not, and what it costs.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <iostream>
#include <map>
#include <numeric>
#include <string>
#include <vector>

#include "../../runtime/test_size.h"
#include "quern/testing/status_matchers.h"
#include "scenario.h"

namespace quern::testing::failover_test {
namespace {

using namespace std::chrono_literals;
using ::testing::AllOf;
using ::testing::HasSubstr;

constexpr Duration kLease = Scenario::kLease;
constexpr Duration kNeverMoved = Duration::max();

GrainId OfEurope() { return {kRuled, "eu-1"}; }

// ---- A datacenter that was cut off returns

// The effects of the activations of one reporter.
struct Outcome {
  bool may_continue = false;    // the first activation waits for this
  std::vector<uint64_t> heard;  // the terms in the tells that the witness has handled
  std::vector<Status> saves;
};

struct WitnessApi : Protocol<void(uint64_t)> {
  static constexpr std::string_view kKind = "witness";
};

struct Witness : Grain<WitnessApi> {
  explicit Witness(Outcome* outcome_in) : outcome(*outcome_in) {}
  void On(const uint64_t& term) { outcome.heard.push_back(term); }

  Outcome& outcome;
};

// The message says whether the handler hangs first. The answer is its term.
struct ReporterApi : Protocol<uint64_t(bool)> {
  static constexpr std::string_view kKind = "reporter";
};

// Tells, saves and answers, whatever has become of its home.
struct Reporter : Grain<ReporterApi> {
  explicit Reporter(Outcome* outcome_in) : outcome(*outcome_in) {}

  uint64_t On(const bool& hangs, Context& context) {
    const auto witness = context.system().Grain<WitnessApi>("w");
    while (hangs && !outcome.may_continue && context.Sleep(10ms).ok()) witness.Tell(*term);
    *term = epoch().home_term;
    witness.Tell(*term);
    outcome.saves.push_back(term.Save());
    return epoch().home_term;
  }

  Outcome& outcome;
  State<uint64_t> term{this};
};

// Returns how many tells, saves and replies of the old activation were accepted after those of the new.
int OldEpochsAccepted(uint64_t seed) {
  Outcome outcome;
  const auto random = SeededRandom(seed);
  Scenario world({.seed = seed,
                  .nodes = 2,
                  .kinds = {KindOf<Reporter>({}, &outcome), KindOf<Witness>({}, &outcome)},
                  .configure = [](int, ClusterNodeOptions& node) { node.lease = 4s; },
                  .datacenters = {"eu", "us"}});
  const auto reporter = world.In("us").Grain<ReporterApi>("r");
  world.In("us").Grain<WitnessApi>("w").Tell(uint64_t{0});
  world.cluster.RunFor(1s);
  const uint64_t old_term = world.In("eu").Grain<ReporterApi>("r").Ask(false).value();
  EXPECT_THAT(reporter.Ask(false), IsOkAndHolds(old_term));
  auto late_answer = reporter.AskAsync(true, 60s);
  world.cluster.RunFor(500ms + 1ms * random->Below(1000));

  world.cluster.IsolateDatacenter("eu");
  EXPECT_NE(world.AwaitHolder("eu", "us"), kNeverMoved);
  world.cluster.RunFor(100ms);
  const uint64_t new_term = reporter.Ask(false).value();
  world.cluster.RunFor(10ms + 1ms * random->Below(500));
  outcome.may_continue = random->Below(2) == 0;
  world.cluster.RunFor(20ms);
  world.cluster.Heal();
  world.cluster.RunFor(1ms * random->Below(100));
  outcome.may_continue = true;
  const bool answered = late_answer.Await().ok();
  world.cluster.RunFor(10s);

  EXPECT_GT(new_term, old_term);
  EXPECT_EQ(outcome.saves.size(), 4u) << "the old activation has tried to save";
  const auto first_new = std::ranges::find(outcome.heard, new_term);
  EXPECT_NE(first_new, outcome.heard.end());
  return static_cast<int>(std::count(first_new, outcome.heard.end(), old_term)) +
         (outcome.saves.back().ok() ? 1 : 0) + (answered ? 1 : 0);
}

TEST(FailoverTest, ADatacenterThatWasCutOffGetsNoOldEpochAcceptedInAHundredSeeds) {
  for (uint64_t seed = 1; seed <= Rounds(100, 5); ++seed) {
    EXPECT_EQ(OldEpochsAccepted(seed), 0) << "seed " << seed;
  }
}

// ---- A home moves under a call

TEST(FailoverTest, AMirroredSaveThatOutlastsAHandOverIsNotAcknowledged) {
  Scenario world;
  const GrainId id(kMirrored, "eu-1");
  ASSERT_EQ(world.Add("eu", id), "1 in eu");
  const Entry slow = {.call = world.journal.NewCall(), .hang_ms = 2 * kLease / 1ms};
  auto receipt = LedgerOf(world.In("eu"), id).AskAsync(slow, 3 * kLease);
  world.cluster.RunFor(1s);

  ASSERT_TRUE(world.cluster.DrainDatacenter("eu").ok());
  ASSERT_LT(world.AwaitHolder("eu", "us"), kLease + 2s);
  world.cluster.RunFor(1s);

  EXPECT_EQ(world.Add("us", id), "2 in us");
  EXPECT_THAT(receipt.Await(), StatusIs(absl::StatusCode::kDeadlineExceeded));
  EXPECT_EQ(world.journal.count("old write refused"), 1);
}

TEST(FailoverTest, ASearchAtASilentHolderFollowsItsHomeAtOnce) {
  Scenario world;
  world.cluster.CutBetween("ap", "eu");
  const Time began = world.now();
  auto receipt = LedgerOf(world.In("ap"), OfEurope()).AskAsync(Entry{world.journal.NewCall()}, 5s);

  ASSERT_TRUE(world.cluster.DrainDatacenter("eu").ok());

  EXPECT_THAT(receipt.Await(), IsOkAndHolds(::testing::Field(&Receipt::datacenter, "us")));
  EXPECT_LT(world.now() - began, 1500ms);
}

// ---- The cost of a loss

// Asks each of the ledgers "0" to "count - 1" until it has answered with `total`, for up to a minute.
void AskAll(Scenario& world, std::string_view from, int count, bool saves, int64_t total) {
  const std::vector<int> nodes = world.cluster.NodesIn(from);
  std::vector<int> open(static_cast<size_t>(count));
  std::iota(open.begin(), open.end(), 0);
  for (const Time began = world.now(); !open.empty() && world.now() - began < 60s;) {
    std::vector<std::pair<int, Pending<Receipt>>> asks;
    for (const int key : std::exchange(open, {})) {
      System& system = world.cluster.system(nodes[static_cast<size_t>(key) % nodes.size()]);
      const Entry entry = {.call = world.journal.NewCall(), .saves = saves};
      asks.emplace_back(key,
                        LedgerOf(system, {kClaimed, std::to_string(key)}).AskAsync(entry, 30s));
    }
    for (auto& [key, ask] : asks) {
      const StatusOr<Receipt> receipt = ask.Await();
      if (!receipt.ok()) open.push_back(key);
      ASSERT_EQ(receipt.ok() ? receipt->total : total, total) << key;
    }
    if (!open.empty()) world.cluster.RunFor(10ms);
  }
  EXPECT_EQ(open.size(), 0u);
}

TEST(FailoverTest, TenThousandGrainsMoveWithOneWriteAndAnswerWithinTenSeconds) {
  constexpr int kGrains = Rounds(10'000, 500);
  Scenario world;
  TestCluster& cluster = world.cluster;
  AskAll(world, "eu", kGrains, /*saves=*/true, 1);
  cluster.CrashDatacenter("eu");
  const uint64_t to_lease = cluster.GlobalWrites("test.homes.eu");
  const uint64_t to_claims = cluster.GlobalWrites("test.claim.");

  const Duration until_verdict = world.AwaitHolder("eu", "us");
  const Time verdict = world.now();
  const uint64_t to_states = cluster.GlobalWrites("test.state.");
  const uint64_t to_others = cluster.GlobalWrites() - to_states;
  AskAll(world, "us", kGrains, /*saves=*/false, 1);

  const uint64_t states = cluster.GlobalWrites("test.state.") - to_states;
  const uint64_t others = cluster.GlobalWrites() - to_states - states - to_others;
  std::cout << "verdict after " << until_verdict / 1ms << " ms; all answer "
            << (world.now() - verdict) / 1ms << " ms later, with " << states
            << " writes of grain state and " << others << " renewals\n";
  EXPECT_LE(until_verdict, kLease + 2s);
  EXPECT_LE(world.now() - verdict, 10s);
  EXPECT_EQ(cluster.GlobalWrites("test.homes.eu") - to_lease, 1u);
  EXPECT_EQ(cluster.GlobalWrites("test.claim."), to_claims);
  EXPECT_LE(others, 49u);
  EXPECT_LE(states, uint64_t{kGrains}) << "each activation stores its epoch, and no more";
}

// ---- Faults that are no loss

// Returns a ledger of eu that is active on another node than `node`.
GrainId LedgerBeside(Scenario& world, int node) {
  for (int i = 0; i < 100; ++i) {
    GrainId id(kRuled, "eu-" + std::to_string(i));
    EXPECT_EQ(world.Add("us", id), "1 in eu");
    if (world.cluster.NodeOf(id) != node) return id;
  }
  return OfEurope();
}

TEST(FailoverTest, TheCrashOrPauseOfACoordinatorInterruptsNoGrainOnAnotherNode) {
  for (const auto fault : {&TestCluster::Crash, &TestCluster::Pause, &TestCluster::Isolate}) {
    Scenario world;
    const int coordinator = world.CoordinatorOf("eu");
    const GrainId ledger = LedgerBeside(world, coordinator);
    const Epoch epoch = world.Add(world.In("us"), ledger).value().epoch();

    (world.cluster.*fault)(coordinator);

    for (int i = 0; i < 60; ++i) {
      world.cluster.RunFor(1s);
      const StatusOr<Receipt> receipt = world.Add(world.In("us"), ledger);
      ASSERT_TRUE(receipt.ok()) << "after " << i << " s: " << receipt.status();
      ASSERT_EQ(receipt->epoch(), epoch);
    }
    EXPECT_EQ(world.cluster.FindHome("eu").value().generation, 1u);
  }
}

TEST(FailoverTest, ANodeThatJoinsAgainActivatesNoGrainOnItsOwn) {
  Scenario world;
  ASSERT_EQ(world.Add("eu", OfEurope()), "1 in eu");
  const int node = world.cluster.NodesIn("us").back();
  world.cluster.Pause(node);
  world.cluster.RunFor(2 * kLease);

  world.cluster.Resume(node);
  for (int i = 0; i < 500; ++i) {
    const GrainId id(kRuled, "eu-" + std::to_string(i));
    LedgerOf(world.In("us"), id).Tell(Entry{.call = world.journal.NewCall(), .saves = false});
    world.cluster.RunFor(200us);
  }

  ASSERT_TRUE(world.cluster.Settle().ok());
  EXPECT_EQ(world.In("us").CountGrains(), 0u);
  EXPECT_EQ(world.Add("us", OfEurope()), "2 in eu");
}

TEST(FailoverTest, AnOutageOfTheGlobalControlPlaneFencesGlobalGrainsButMovesNoHome) {
  for (const bool stalls : {true, false}) {
    Scenario world;
    ASSERT_EQ(world.Add("us", OfEurope()), "1 in eu");

    if (stalls) world.cluster.StallGlobalStore();
    for (const char* name : {"eu", "us", "ap"}) {
      if (!stalls) world.cluster.CutFromGlobalStore(name);
    }
    world.cluster.RunFor(5 * kLease);

    EXPECT_THAT(world.Add("eu", OfEurope()), HasSubstr("check the global control plane"));
    EXPECT_EQ(world.Add("eu", {kLocal, "1"}), "1 in eu");
    world.cluster.Heal();
    world.cluster.RunFor(5s);
    EXPECT_EQ(world.Add("us", OfEurope()), "2 in eu");
    world.cluster.RunFor(2 * kLease);
    EXPECT_EQ(world.journal.count("verdict") + world.journal.count("hand-over"), 0);
  }
}

TEST(FailoverTest, ACutBetweenDatacentersMovesNoHomeAndMakesNoSecondGrain) {
  Scenario world;
  ASSERT_EQ(world.Add("eu", {kClaimed, "1"}), "1 in eu");

  world.cluster.CutBetween("eu", "us");
  world.cluster.RunFor(3 * kLease);

  EXPECT_THAT(world.Add("us", {kClaimed, "1"}), HasSubstr("UNAVAILABLE"));
  EXPECT_EQ(world.Add("ap", {kClaimed, "1"}), "2 in eu");
}

// Returns the times and the results of a failover and a return.
std::string StoryWithClocksApart(Duration apart) {
  Scenario world;
  for (int node = 0; node < world.cluster.size(); ++node) {
    world.cluster.ShiftWallClock(node, apart * (node % 3 - 1) + apart * (node / 3 - 1));
  }
  world.cluster.RestartDatacenter("us");
  world.cluster.RunFor(3 * kLease);
  std::string story = world.Add("ap", OfEurope());
  world.cluster.IsolateDatacenter("eu");
  story += ", lost after " + std::to_string(world.AwaitHolder("eu", "us") / 1s) + " s, ";
  world.cluster.ShiftWallClock(world.CoordinatorOf("us"), -3 * apart);
  story += world.Add("us", OfEurope());
  world.cluster.Heal();
  story += ", back after " + std::to_string(world.AwaitHolder("eu", "eu") / 1s) + " s, ";
  return story + world.Add("ap", OfEurope());
}

TEST(FailoverTest, WallClocksThatAreDaysApartChangeNothing) {
  const std::string story = StoryWithClocksApart(0h);

  EXPECT_THAT(story, ::testing::MatchesRegex("1 in eu, .* 2 in us, .* 3 in eu"));
  EXPECT_EQ(StoryWithClocksApart(24h), story);
}

// ---- The policy

TestClusterOptions WithSuccessors(std::map<std::string, std::vector<std::string>> successors) {
  return {.nodes = 2, .configure = [successors](int, ClusterNodeOptions& node) mutable {
            node.successors = successors[node.datacenter];
          }};
}

TEST(FailoverTest, AHomeFollowsSuccessorsThatFormACycleOnlyAsFarAsLossesPushIt) {
  Scenario world(WithSuccessors({{"eu", {"us"}}, {"us", {"ap"}}, {"ap", {"eu"}}}));
  ASSERT_EQ(world.Add("ap", OfEurope()), "1 in eu");

  world.cluster.CrashDatacenter("eu");
  world.cluster.RunFor(3 * kLease);
  EXPECT_EQ(world.Add("ap", OfEurope()), "2 in us");
  world.cluster.CrashDatacenter("us");
  world.cluster.RunFor(3 * kLease);

  EXPECT_EQ(world.Add("ap", OfEurope()), "3 in ap");
  EXPECT_EQ(world.cluster.FindHome("eu").value().generation, 3u);
}

TEST(FailoverTest, DatacentersThatNameEachOtherKeepTheirHomesIfBothAreDrained) {
  Scenario world(WithSuccessors({{"eu", {"us"}}, {"us", {"eu"}}}));
  ASSERT_EQ(world.Add("ap", OfEurope()), "1 in eu");

  ASSERT_TRUE(world.cluster.DrainDatacenter("us").ok());
  ASSERT_NE(world.AwaitHolder("us", "eu"), kNeverMoved);
  ASSERT_TRUE(world.cluster.DrainDatacenter("eu").ok());
  world.cluster.RunFor(3 * kLease);

  EXPECT_EQ(world.Add("ap", OfEurope()), "2 in eu");
  EXPECT_EQ(world.journal.count("hand-over"), 1);
}

TEST(FailoverTest, AnUnknownSuccessorIsPassedOver) {
  Scenario world(WithSuccessors({{"eu", {"atlantis", "eu", "ap"}}}));
  ASSERT_EQ(world.Add("us", OfEurope()), "1 in eu");

  world.cluster.CrashDatacenter("eu");
  world.cluster.RunFor(kLease + 2s);

  EXPECT_EQ(world.Add("us", OfEurope()), "2 in ap");
}

TEST(FailoverTest, AHomeWhoseOnlySuccessorIsUnknownWaitsForADrainThatNamesOne) {
  Scenario world(WithSuccessors({{"eu", {"atlantis"}}}));
  ASSERT_EQ(world.Add("us", OfEurope()), "1 in eu");

  world.cluster.CrashDatacenter("eu");

  EXPECT_EQ(world.AwaitHolder("eu", "us"), kNeverMoved);
  EXPECT_EQ(ReasonOf(world.Add(world.In("us"), OfEurope()).status()), Reason::kDcStale);
  ASSERT_TRUE(world.cluster.DrainDatacenter("eu", "us").ok());
  EXPECT_LT(world.AwaitHolder("eu", "us"), 2s);
  EXPECT_EQ(world.Add("us", OfEurope()), "2 in us");
}

TEST(FailoverTest, ARuleThatNamesAnUnknownDatacenterFailsAtOnceAndNamesIt) {
  Scenario world;
  const Time began = world.now();

  EXPECT_THAT(world.Add("us", {kRuled, "atlantis-1"}),
              AllOf(HasSubstr("NOT_FOUND"), HasSubstr("atlantis is unknown; check the home rule")));

  EXPECT_LT(world.now() - began, 10ms);
  EXPECT_EQ(world.cluster.GlobalWrites("test.claim."), 0u);
}

TestClusterOptions WithFailoverAfter(Duration delay) {
  return {.nodes = 2, .configure = [delay](int, ClusterNodeOptions& node) {
            if (node.datacenter == "eu") node.failover_after = delay;
          }};
}

TEST(FailoverTest, SuccessorsWaitForTheDelayThatTheLostDatacenterHasSet) {
  Scenario world(WithFailoverAfter(45s));
  ASSERT_EQ(world.Add("us", OfEurope()), "1 in eu");

  world.cluster.CrashDatacenter("eu");

  const Duration waited = world.AwaitHolder("eu", "us");
  EXPECT_GE(waited, kLease - 2s + 45s);  // its last renewal was up to 2 s before the crash
  EXPECT_LE(waited, kLease + 2s + 45s);
  EXPECT_EQ(world.Add("us", OfEurope()), "2 in us");
}

TEST(FailoverTest, ADatacenterThatReturnsWithinItsDelayKeepsItsTerm) {
  Scenario world(WithFailoverAfter(45s));
  ASSERT_EQ(world.Add("us", OfEurope()), "1 in eu");

  world.cluster.IsolateDatacenter("eu");
  world.cluster.RunFor(kLease + 30s);
  world.cluster.Heal();
  world.cluster.RunFor(2 * kLease);

  EXPECT_EQ(world.Add("us", OfEurope()), "2 in eu");
  EXPECT_EQ(world.cluster.FindHome("eu").value().generation, 1u);
}

TEST(FailoverTest, WithoutALimitOfTheDelayOnlyADrainMovesTheHome) {
  Scenario world(WithFailoverAfter(Duration::max()));
  ASSERT_EQ(world.Add("us", OfEurope()), "1 in eu");

  world.cluster.CrashDatacenter("eu");
  world.cluster.RunFor(10min);

  EXPECT_EQ(world.HolderOf("eu"), "eu");
  ASSERT_TRUE(world.cluster.DrainDatacenter("eu").ok());
  EXPECT_LT(world.AwaitHolder("eu", "us"), 2s);
  EXPECT_EQ(world.Add("us", OfEurope()), "2 in us");
}

}  // namespace
}  // namespace quern::testing::failover_test
