// Each rule of the peer lease, with a scenario that needs it. As in scenarios_test.cc, each one runs
// unchanged, when no violation may occur, and with a planted bug that the oracles must detect.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "fault_injection.h"
#include "outage_world.h"

namespace quern::testing {
namespace {

using namespace std::chrono_literals;
using cluster::internal::ProtocolFault;
using ::testing::HasSubstr;

void ExpectOnlyTheBugToBreak(ProtocolFault bug, std::string (*scenario)()) {
  EXPECT_EQ(scenario(), "");
  cluster::internal::injected = bug;
  EXPECT_THAT(scenario(), HasSubstr("which may still serve"));
  cluster::internal::injected = ProtocolFault::kNone;
}

// "a" and "b" have only each other, and "c" has only the store.
std::string MajorityBehindACut() {
  LongOutageWorld world({"a", "b", "c"});
  world.CutOff({"a", "b"});
  world.Split({"a", "b"}, {"c"});
  world.RunFor(10s);
  return world.Finish();
}

TEST(PeerLeaseBugTest, AnEvictionNeedsPromises) {
  ExpectOnlyTheBugToBreak(ProtocolFault::kEvictWithoutPromises, MajorityBehindACut);
}

// "b" acknowledges "a" until "c" asks for its promise. Then "c" loses the store as well, so that the
// view is written much later.
std::string PromiseWithoutAWrite() {
  LongOutageWorld world({"a", "b", "c"});
  world.CutOff({"a"});
  world.Split({"a"}, {"c"});
  world.RunFor(1s);
  world.CutOff({"b"});
  world.RunFor(1600ms);
  world.CutOff({"c"});
  EXPECT_TRUE(world.ServeFor({"b", "c"}, 10s));
  world.CutOff({"c"}, false);
  world.RunFor(1s);
  return world.Finish();
}

TEST(PeerLeaseBugTest, AnEvictionWaitsForTheLastAcknowledgement) {
  ExpectOnlyTheBugToBreak(ProtocolFault::kEvictWithoutWaiting, PromiseWithoutAWrite);
}

TEST(PeerLeaseBugTest, APromiseOutlastsAnOutageAndStopsOnlyItsVictim) {
  ExpectOnlyTheBugToBreak(ProtocolFault::kBreakPromise, PromiseWithoutAWrite);
}

// "a" and "b" are a majority of the view that they know, but not of the newest.
std::string JoinsBehindACut() {
  LongOutageWorld world({"a", "b", "c"});
  world.CutOff({"a", "b"});
  world.Split({"a", "b"}, {"c", "d", "e", "f"});
  for (const char* const name : {"d", "e", "f"}) world.Boot(name);
  world.RunFor(10s);
  EXPECT_NE(world.ViewOf("c").FindNode("f"), nullptr);
  return world.Finish();
}

TEST(PeerLeaseBugTest, PromisesMustCoverTheOlderViews) {
  ExpectOnlyTheBugToBreak(ProtocolFault::kPromisesOfNewestView, JoinsBehindACut);
}

// "y" is evicted with the promise of "p". "x", "y" and "p" never learn of that, and stay in touch.
std::string EvictedVoter() {
  LongOutageWorld world({"x", "y", "p", "q", "r"});
  world.CutOff({"y"});
  world.Split({"y"}, {"q", "r"});
  world.RunFor(1500ms);
  world.CutOff({"x", "p"});
  world.Split({"x"}, {"q", "r"});
  world.RunFor(1400ms);
  world.Split({"p"}, {"q", "r"});
  world.RunFor(10s);
  EXPECT_EQ(world.ViewOf("q").members.size(), 2u);
  return world.Finish();
}

TEST(PeerLeaseBugTest, AMemberThatMayHaveBeenEvictedDoesNotCount) {
  ExpectOnlyTheBugToBreak(ProtocolFault::kCountBarredVoters, EvictedVoter);
}

// "b" exits right after it has acknowledged "a".
std::string ExitOfAVoter() {
  LongOutageWorld world({"a", "b", "c"}, {.one_machine = true});
  world.CutOff({"a", "b"});
  world.Split({"a", "b"}, {"c"});
  world.RunFor(5s);
  world.Kill("b");
  EXPECT_LT(world.TimeUntil([&] { return world.ViewOf("c").members.size() == 1; }), 2500ms);
  return world.Finish();
}

TEST(PeerLeaseBugTest, AnAcknowledgementOutlivesItsSender) {
  ExpectOnlyTheBugToBreak(ProtocolFault::kForgetDepartedVoters, ExitOfAVoter);
}

// "y" knows of three more members than "x", and is evicted with their promises.
std::string VoterWithANewerView() {
  LongOutageWorld world({"x", "y", "c"});
  world.CutOff({"x"});
  world.Split({"x"}, {"c", "d", "e", "f"});
  for (const char* const name : {"d", "e", "f"}) world.Boot(name);
  world.RunFor(700ms);
  world.CutOff({"y"});
  world.Split({"y"}, {"c", "d", "e", "f"});
  world.RunFor(10s);
  EXPECT_EQ(world.ViewOf("c").members.size(), 4u);
  return world.Finish();
}

TEST(PeerLeaseBugTest, OnlyMembersOfTheSameViewAcknowledgeEachOther) {
  ExpectOnlyTheBugToBreak(ProtocolFault::kAcknowledgeAnyView, VoterWithANewerView);
}

// Only "c" learns that the store has lost its writes. The oracles do not cover such a loss.
std::string LossBehindACut() {
  LongOutageWorld world({"a", "b", "c"}, {.opens_store = true, .recovers = true});
  world.Split({"a", "b"}, {"c"});
  world.CutOff({"a", "b"});
  world.store().LoseUnflushed(cluster::Table::kControl);
  EXPECT_TRUE(world.ServeFor({"a", "b"}, 10s));
  const bool twice = world.node("c").MayServe();
  world.HealAll();
  world.RunFor(1s);
  EXPECT_LT(world.TimeUntilQuiet(), 4s);
  return twice ? "c serves beside a, which may still serve" : "";
}

TEST(PeerLeaseBugTest, ARecoveryWaitsForPeerLeases) {
  ExpectOnlyTheBugToBreak(ProtocolFault::kRecoverDespitePeers, LossBehindACut);
}

}  // namespace
}  // namespace quern::testing
