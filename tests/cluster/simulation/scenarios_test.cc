// Seven scenarios that membership and directory protocols are known to get wrong. Each one runs
// twice: unchanged, when no violation may occur, and with an injected fault, which the same oracles
// must detect.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "fault_injection.h"
#include "quern/testing/sim_cluster.h"

namespace quern::testing {
namespace {

using cluster::internal::ProtocolFault;
using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr uint64_t kSeed = 1;
constexpr char kActivateRequest[] = "quern.cluster.v1.ActivateRequest";

class InjectedFault {
 public:
  explicit InjectedFault(ProtocolFault fault) { cluster::internal::injected = fault; }
  ~InjectedFault() { cluster::internal::injected = ProtocolFault::kNone; }
};

// Runs a scenario and returns the violations that the oracles have detected.
using Scenario = std::string (*)();

std::string With(ProtocolFault fault, Scenario scenario) {
  const InjectedFault injected(fault);
  return scenario();
}

// ---- 1

std::string DeafObserver() {
  SimOptions options;
  options.lease.outage_max = {};  // the promises of peer leases would hide the bug
  SimCluster sim(kSeed, options);
  EXPECT_TRUE(sim.Start({"a", "b", "c"}));

  // "a" reads leases as they were, for far longer than a lease, and notices nothing. Then it reads
  // the newest, at one moment or another of an eviction that it has begun.
  sim.store().Deafen("a", true);
  for (int i = 0; i < 10; ++i) {
    sim.store().ServeStaleReads("a", true);
    sim.RunFor(milliseconds(3000 + 17 * i));
    sim.store().ServeStaleReads("a", false);
    sim.RunFor(milliseconds(300));
  }

  sim.HealAll();
  sim.RunUntilQuiet();
  return sim.oracles().violations();
}

TEST(ScenarioTest, ADeafObserverCannotEvictANodeThatRenews) { EXPECT_EQ(DeafObserver(), ""); }

TEST(ScenarioTest, EvictingAtARevisionJustReadIsDetected) {
  EXPECT_THAT(With(ProtocolFault::kEvictAtFreshRevision, DeafObserver),
              ::testing::HasSubstr("which may still serve"));
}

// ---- 2

std::string SkippedView() {
  SimOptions options;
  options.placement = cluster::PlacementStrategy::kLocal;
  SimCluster sim(kSeed, options);
  EXPECT_TRUE(sim.Start({"a", "h"}));
  // A grain of a partition that "a" owns and "b" will take over, active on "h".
  GrainId id;
  cluster::View with_b = *sim.node("a").membership().view();
  cluster::Member b = with_b.members.front();
  b.node_id = "b";
  with_b.members.push_back(b);
  for (int i = 0; id.key.empty() || sim.OwnerOf(id) != "a" ||
                  cluster::OwnerOf(cluster::PartitionOf(id, with_b), with_b)->node_id != "b";
       ++i) {
    id = GrainId("sim", std::to_string(i));
  }
  EXPECT_TRUE(sim.AskFrom("h", id).ok());
  EXPECT_EQ(sim.Where(id), "h");

  // "b" joins and leaves without "a" learning of any view in between. Meanwhile the grain ends, and
  // "h" reports that to the owner of that time.
  sim.store().Deafen("a", true);
  sim.store().ServeStaleReads("a", true);
  sim.net().Cut("h", "a");
  cluster::Membership& joiner = sim.Boot("b").membership();
  EXPECT_TRUE(
      sim.RunUntil([&] { return joiner.view() && joiner.view()->FindNode("b"); }, seconds(2)));
  sim.net().Cut("b", "a");
  EXPECT_TRUE(sim.RunUntil([&] { return sim.node("b").IsServing(); }, seconds(2)));
  EXPECT_EQ(sim.OwnerOf(id), "b");
  sim.node("h").host().Deactivate(id);
  EXPECT_TRUE(
      sim.RunUntil([&] { return sim.node("h").directory().stats().hosted == 0; }, seconds(1)));
  sim.RunFor(milliseconds(20));
  sim.node("b").Leave();
  EXPECT_TRUE(sim.RunUntil([&] { return sim.node("b").left(); }, seconds(2)));
  sim.Kill("b");
  EXPECT_EQ(sim.OwnerOf(id), "a");

  sim.HealAll();
  sim.RunUntilQuiet();
  return sim.oracles().violations();
}

TEST(ScenarioTest, AnOwnerThatSkippedAViewRebuilds) { EXPECT_EQ(SkippedView(), ""); }

TEST(ScenarioTest, KeepingAPartitionAcrossASkippedViewIsDetected) {
  EXPECT_THAT(With(ProtocolFault::kOwnAcrossSkippedView, SkippedView),
              ::testing::HasSubstr("an entry without activation"));
}

// ---- 3

std::string OldOrder() {
  SimOptions options;
  options.placement = cluster::PlacementStrategy::kLocal;
  SimCluster sim(kSeed, options);
  EXPECT_TRUE(sim.Start({"a", "h"}));
  GrainId id;
  cluster::View with_b = *sim.node("a").membership().view();
  cluster::Member b = with_b.members.front();
  b.node_id = "b";
  with_b.members.push_back(b);
  for (int i = 0; id.key.empty() || sim.OwnerOf(id) != "a" ||
                  cluster::OwnerOf(cluster::PartitionOf(id, with_b), with_b)->node_id != "b";
       ++i) {
    id = GrainId("sim", std::to_string(i));
  }

  // "a" orders the grain on "h" under the old view; the order is stuck on the way.
  sim.net().Hold("h", kActivateRequest);
  EXPECT_FALSE(sim.AskFrom("h", id, milliseconds(300)).ok());
  EXPECT_EQ(sim.net().held(), 1u);
  // The partition moves to "b", to which "h" reports that it has no such activation.
  sim.Boot("b");
  EXPECT_TRUE(sim.RunUntil([&] { return sim.WhyNotQuiet().empty(); }, seconds(2)));
  EXPECT_EQ(sim.OwnerOf(id), "b");
  // Now the order arrives, and then the grain is called.
  sim.net().Release();
  sim.RunFor(milliseconds(500));
  EXPECT_TRUE(sim.AskFrom("b", id).ok());

  sim.RunUntilQuiet();
  return sim.oracles().violations();
}

TEST(ScenarioTest, AnOrderOfAnOldViewIsRefusedAfterTheReport) { EXPECT_EQ(OldOrder(), ""); }

TEST(ScenarioTest, AcceptingAnOldOrderIsDetected) {
  EXPECT_THAT(With(ProtocolFault::kAcceptOldOrders, OldOrder),
              ::testing::HasSubstr("serves elsewhere"));
}

// ---- 4

std::string LateSave(bool blind_saves, uint64_t* refused) {
  SimOptions options;
  options.placement = cluster::PlacementStrategy::kLocal;
  options.blind_saves = blind_saves;
  SimCluster sim(kSeed, options);
  EXPECT_TRUE(sim.Start({"a", "b"}));
  const GrainId id("sim", "x");
  EXPECT_TRUE(sim.AskFrom("a", id).ok());
  EXPECT_EQ(sim.Where(id), "a");

  // "a" cannot renew. Shortly before it fences itself it handles an event, whose save is stuck.
  sim.store().CutOff("a.lease", true);
  sim.RunFor(milliseconds(1350));
  sim.store().Stall("a.state", true);
  sim.node("a").Ask(id, seconds(5), [](const Status&) {});
  sim.RunFor(milliseconds(10));
  // "b" evicts it, claims the state and continues.
  EXPECT_TRUE(sim.RunUntil([&] { return sim.node("b").membership().view()->members.size() == 1; },
                           seconds(3)));
  for (int i = 0; i < 3; ++i) EXPECT_TRUE(sim.AskFrom("b", id).ok());
  // Now the save arrives.
  sim.store().Stall("a.state", false);
  sim.RunFor(seconds(1));

  *refused = sim.node("a").host().refused_saves();
  sim.HealAll();
  sim.RunUntilQuiet();
  return sim.oracles().violations();
}

TEST(ScenarioTest, ASaveThatArrivesAfterTheClaimIsRefused) {
  uint64_t refused = 0;

  EXPECT_EQ(LateSave(false, &refused), "");

  EXPECT_EQ(refused, 1u);
}

TEST(ScenarioTest, ASaveWithoutAComparisonIsDetected) {
  uint64_t refused = 0;
  EXPECT_THAT(LateSave(true, &refused), ::testing::HasSubstr("is acknowledged twice"));
}

// ---- 5

std::string ReactivatedInOneView(uint64_t seed) {
  SimOptions options;
  options.placement = cluster::PlacementStrategy::kLocal;
  options.net.repeat = 1;
  SimCluster sim(seed, options);
  EXPECT_TRUE(sim.Start({"a", "b", "c"}));
  sim.RunFor(seconds(2));
  const GrainId id = sim.GrainOwnedBy("c");
  const uint64_t version = sim.node("a").membership().view()->version;

  // Active on "a", passivated, active again on "b", all in one view. Every call is delivered a
  // second time a second later: the order to "a" when the activation there has ended.
  EXPECT_TRUE(sim.AskFrom("a", id).ok());
  EXPECT_EQ(sim.Where(id), "a");
  sim.node("a").host().Deactivate(id);
  EXPECT_TRUE(
      sim.RunUntil([&] { return sim.node("a").directory().stats().hosted == 0; }, seconds(1)));
  sim.RunFor(milliseconds(1500));
  EXPECT_TRUE(sim.AskFrom("b", id).ok());
  sim.RunFor(seconds(2));

  EXPECT_EQ(sim.node("a").membership().view()->version, version);
  sim.HealAll();
  sim.RunUntilQuiet();
  return sim.oracles().violations();
}

// The order that comes a second time meets an ended activation in about two seeds of three.
std::string ReactivatedInOneView() {
  std::string seen;
  for (uint64_t seed = 1; seed <= 8; ++seed) seen += ReactivatedInOneView(seed);
  return seen;
}

TEST(ScenarioTest, PassivatingAndReactivatingInOneViewRaisesTheEpoch) {
  EXPECT_EQ(ReactivatedInOneView(), "");
}

TEST(ScenarioTest, UsingTheSameEpochAgainIsDetected) {
  EXPECT_THAT(With(ProtocolFault::kMintSameEpoch, ReactivatedInOneView),
              ::testing::HasSubstr("after one at"));
}

TEST(ScenarioTest, StartingAnEndedActivationAgainIsDetected) {
  EXPECT_THAT(With(ProtocolFault::kForgetEndedEpochs, ReactivatedInOneView),
              ::testing::HasSubstr("a activates sim/"));
}

// ---- 6

// `how` is how the victim's sessions end, `provable` whether its exit can be proven, and
// `seen_by_all` whether both other nodes lose their session.
std::string RefusingAddress(remoting::StreamEnd how, bool provable, bool seen_by_all) {
  SimOptions options;
  options.exit_provable = provable;
  options.lease.outage_max = {};  // the promises of peer leases would hide the bug
  SimCluster sim(kSeed, options);
  EXPECT_TRUE(sim.Start({"a", "b", "c"}));
  const remoting::ProcessId victim = sim.node("c").process();

  sim.net().Refuse(sim.node("c").peer().address, true);
  sim.net().EndSession(sim.node("a").process(), victim, how);
  if (seen_by_all) sim.net().EndSession(sim.node("b").process(), victim, how);
  sim.RunFor(seconds(1));

  sim.HealAll();
  sim.RunUntilQuiet();
  return sim.oracles().violations();
}

TEST(ScenarioTest, ARefusingAddressAloneIsNoProofOfExit) {
  EXPECT_EQ(RefusingAddress(remoting::StreamEnd::kTimeout, true, true), "") << "silent sessions";
  EXPECT_EQ(RefusingAddress(remoting::StreamEnd::kReset, true, false), "") << "one witness";
  EXPECT_EQ(RefusingAddress(remoting::StreamEnd::kReset, false, true), "") << "not provable";
}

std::string SilentSessions() { return RefusingAddress(remoting::StreamEnd::kTimeout, true, true); }

TEST(ScenarioTest, TakingARefusalAsProofIsDetected) {
  EXPECT_THAT(With(ProtocolFault::kRefusalIsExit, SilentSessions),
              ::testing::HasSubstr("which may still serve"));
}

// ---- 7

std::string OverwrittenJoin() {
  SimCluster sim(kSeed);
  EXPECT_TRUE(sim.Start({"a", "b"}));

  // The write that adds "c" is applied, but its reply is lost. Before "c" can read the view, "d"
  // has written it twice.
  sim.store().NextMutations("c", cluster::EmbeddedFate::kAppliedUnanswered);
  sim.Boot("c");
  EXPECT_TRUE(sim.RunUntil(
      [&] { return sim.node("a").membership().view()->FindNode("c") != nullptr; }, seconds(1)));
  EXPECT_FALSE(sim.node("c").IsServing());
  sim.Boot("d");
  EXPECT_TRUE(sim.RunUntil([&] { return sim.node("d").IsServing(); }, milliseconds(150)));

  sim.RunUntilQuiet();
  return sim.oracles().violations();
}

TEST(ScenarioTest, AJoinThatTimedOutAndWasOverwrittenIsRecognised) {
  EXPECT_EQ(OverwrittenJoin(), "");
}

TEST(ScenarioTest, JudgingAJoinByTheLastWriteAloneIsDetected) {
  EXPECT_THAT(With(ProtocolFault::kJoinTrustsLastWrite, OverwrittenJoin),
              ::testing::HasSubstr("has c twice"));
}

TEST(ScenarioTest, AJoinerEvictedBeforeItServesJoinsAsANewProcess) {
  SimCluster sim(kSeed);
  ASSERT_TRUE(sim.Start({"a", "b"}));

  sim.store().NextMutations("c", cluster::EmbeddedFate::kAppliedUnanswered);
  const remoting::ProcessId first = sim.Boot("c").process();
  ASSERT_TRUE(sim.RunUntil(
      [&] { return sim.node("a").membership().view()->FindNode("c") != nullptr; }, seconds(1)));
  sim.node("c").Freeze();
  ASSERT_TRUE(sim.RunUntil(
      [&] { return sim.node("a").membership().view()->FindNode("c") == nullptr; }, seconds(4)));
  sim.node("c").Thaw();

  EXPECT_TRUE(sim.RunUntilQuiet());
  EXPECT_NE(sim.node("c").process(), first);
  EXPECT_EQ(sim.oracles().violations(), "");
}

TEST(ScenarioTest, AJoinerEvictedDuringALongOutageJoinsAsANewProcess) {
  SimCluster sim(kSeed);
  ASSERT_TRUE(sim.Start({"a", "b"}));

  sim.store().NextMutations("c", cluster::EmbeddedFate::kAppliedUnanswered);
  sim.Boot("c");
  ASSERT_TRUE(sim.RunUntil(
      [&] { return sim.node("a").membership().view()->FindNode("c") != nullptr; }, seconds(1)));
  for (const char* const link : {"c", "c.lease"}) sim.store().CutOff(link, true);
  sim.RunFor(seconds(15));
  sim.store().CutOff("c", false);
  sim.RunFor(seconds(1));

  sim.HealAll();
  EXPECT_TRUE(sim.RunUntilQuiet());
  EXPECT_EQ(sim.oracles().violations(), "");
}

TEST(ScenarioTest, TheCopyOfAnOrderThatAFencedHostHasRefusedStartsNothing) {
  SimOptions options;
  options.placement = cluster::PlacementStrategy::kLocal;
  options.net.repeat = 1;
  SimCluster sim(kSeed, options);
  ASSERT_TRUE(sim.Start({"a", "h"}));
  const GrainId id = sim.GrainOwnedBy("a");
  sim.store().CutOff("h.lease", true);
  ASSERT_TRUE(sim.RunUntil([&] { return !sim.node("h").MayServe(); }, seconds(2)));

  // The grain is placed on "a" instead, whose claim would stop the copy if it were faster.
  sim.Stall("a.state", true);
  sim.node("h").Ask(id, seconds(5), [](const Status&) {});
  sim.RunFor(milliseconds(50));
  sim.store().CutOff("h.lease", false);
  const auto has_it = [&](const char* name) {
    return sim.node(name).directory().stats().hosted > 0;
  };
  EXPECT_TRUE(has_it("a"));
  EXPECT_FALSE(sim.RunUntil([&] { return has_it("a") && has_it("h"); }, milliseconds(1200)));

  EXPECT_EQ(sim.node("h").evictions(), 0);
  EXPECT_EQ(sim.oracles().violations(), "");
}

// ---- The checks within the protocols

TEST(ProtocolCheckDeathTest, ANodeMayNotCallTheDirectoryOfAnother) {
  SimCluster sim(kSeed, {});
  ASSERT_TRUE(sim.Start({"a", "b"}));
  const auto call_b_from = [&](const std::string& caller) {
    sim.node(caller).executor().Post(
        [&] { sim.node("b").directory().OnServingUntil(Time::min()); });
    sim.RunFor(milliseconds(1));
  };

  call_b_from("b");

  EXPECT_DEATH(call_b_from("a"), "bug: .*IsCallerSerialized");
}

}  // namespace
}  // namespace quern::testing
