// Dead members are removed from the view, and live ones stay in it.

#include "membership_world.h"

namespace quern::cluster {
namespace {

using EvictionTest = MembershipTest;

// ---- Eviction

TEST_F(EvictionTest, ASilentMemberIsEvictedAfterItsLeaseAndNotBefore) {
  world_.proof_of_exit = false;
  Process& a = world_.Joined("a");
  Process& b = world_.Joined("b");
  time().RunFor(seconds(5));

  world_.store.CutOff("b.lease", true);
  world_.store.CutOff("b", true);
  world_.deaf = true;
  ASSERT_TRUE(Until([&] { return a.membership->view()->members.size() == 1; }, seconds(40)));

  EXPECT_LT(b.serving_until, time().Now()) << "it must fence itself before its eviction";
  EXPECT_EQ(world_.LeaseOf(b).state(), v1::Lease::STATE_EVICTED);
  EXPECT_EQ(world_.LeaseOf(b).evicted_by(), "a");
  EXPECT_EQ(world_.LeaseOf(b).evidence(), "its lease did not move");
  world_.store.CutOff("b.lease", false);
  time().RunFor(seconds(5));
  EXPECT_EQ(b.evicted.code(), absl::StatusCode::kAborted);
  EXPECT_THAT(std::string(b.evicted.message()), HasSubstr("evicted by a"));
}

// The new member never had a session with the dead one, so no lost session reveals the death.
TEST_F(EvictionTest, ANewMemberEvictsMembersThatDiedBeforeItJoined) {
  Process& a = world_.Joined("a");
  Process& b = world_.Joined("b");
  world_.Joined("c");
  world_.Kill(b);

  Process& d = world_.Join("d");
  d.gone = {"b"};

  ASSERT_TRUE(Until([&] { return d.membership->view() && !d.membership->view()->FindNode("b"); },
                    seconds(5)));
  time().RunFor(seconds(1));
  EXPECT_EQ(Names(a.membership->view()), "a(active) c(active) d(active) ");
}

TEST_F(EvictionTest, APausedObserverEvictsNoLiveMember) {
  Process& a = world_.Joined("a");
  world_.Joined("b");
  time().RunFor(seconds(5));

  // "a" is paused for longer than a lease, so the first messages after the pause are old.
  a.executor->Freeze();
  time().RunFor(seconds(15));
  a.executor->Thaw();
  time().RunFor(seconds(15));

  EXPECT_EQ(Names(a.membership->view()), "a(active) b(active) ");
}

TEST_F(EvictionTest, AnEvictedProcessRejoinsAsANewMember) {
  Process& a = world_.Joined("a");
  Process& b = world_.Joined("b");
  b.executor->Freeze();
  ASSERT_TRUE(Until([&] { return a.membership->view()->members.size() == 1; }, seconds(40)));
  b.executor->Thaw();
  time().RunFor(seconds(3));
  ASSERT_EQ(b.evicted.code(), absl::StatusCode::kAborted);
  EXPECT_EQ(b.serving_until, Time::min());

  world_.Kill(b);
  const Process& again = world_.Joined("b");
  time().RunFor(milliseconds(10));

  EXPECT_EQ(Names(a.membership->view()), "a(active) b(active) ");
  EXPECT_GT(again.serving_until, time().Now());
}

TEST_F(EvictionTest, AnotherMemberFinishesAnInterruptedEviction) {
  Process& a = world_.Joined("a");
  Process& b = world_.Joined("b");
  // The evictor died between its two compare-and-sets.
  const std::string key = world_.keys.Key("lease", "02" + std::string(30, '0'));
  auto [lease, revision] = world_.Read<v1::Lease>(Table::kLease, key);
  lease.set_state(v1::Lease::STATE_EVICTED);
  world_.Overwrite(Table::kLease, key, lease.SerializeAsString(), revision);

  time().RunFor(seconds(3));

  EXPECT_EQ(Names(a.membership->view()), "a(active) ");
  EXPECT_EQ(b.evicted.code(), absl::StatusCode::kAborted);
}

// ---- Proof of exit

TEST_F(EvictionTest, ResetsAndRefusalsProveNothing) {
  Process& a = world_.Joined("a");
  Process& b = world_.Joined("b");
  Process& c = world_.Joined("c");
  a.probe = b.probe = remoting::ProbeResult::kRefused;

  EndSession(a, c.Identity(), remoting::StreamEnd::kReset);
  EndSession(b, c.Identity(), remoting::StreamEnd::kReset);
  time().RunFor(seconds(10));

  EXPECT_EQ(Names(a.membership->view()), "a(active) b(active) c(active) ");
}

TEST_F(EvictionTest, TheKernelIsAskedAgainAfterTheSessionHasEnded) {
  world_.exit_provable = false;  // as on 0.0.0.0
  Process& a = world_.Joined("a");
  const remoting::NodeIdentity gone = world_.Joined("b").Identity();
  world_.Kill(*world_.FindNode("b"));

  EndSession(a, gone, remoting::StreamEnd::kFin);
  time().RunFor(milliseconds(5));
  a.gone = {"b"};

  EXPECT_TRUE(Until([&] { return a.membership->view()->members.size() == 1; }, milliseconds(50)));
}

TEST_F(EvictionTest, AMemberThatCannotLeaveTheViewSaysGoodbye) {
  Process& a = world_.Joined("a");
  Process& b = world_.Joined("b");
  world_.store.CutOff("b", true);
  std::optional<Status> closed;

  b.membership->Close([&](const Status& status) { closed = status; });
  world_.store.CutOff("b.lease", true);
  ASSERT_TRUE(Until([&] { return closed.has_value(); }, seconds(30)));

  EXPECT_FALSE(closed->ok());
  EXPECT_TRUE(Until([&] { return a.membership->view()->members.size() == 1; }, seconds(1)));
  EXPECT_EQ(world_.LeaseOf(b).evidence(), "it has said goodbye");
}

// ---- Trust in connection resets

TEST_F(EvictionTest, ASessionThatComesUpWithdrawsTheResets) {
  world_.trust_connection_resets = true;
  Process& a = world_.Joined("a");
  Process& b = world_.Joined("b");
  world_.CutAllOff(true);
  a.probe = remoting::ProbeResult::kRefused;
  EndSession(a, b.Identity(), remoting::StreamEnd::kReset);
  time().RunFor(seconds(3));

  a.membership->OnSessionUp(b.Identity());
  world_.CutAllOff(false);
  time().RunFor(seconds(30));

  EXPECT_EQ(Names(a.membership->view()), "a(active) b(active) ");
}

TEST_F(EvictionTest, AnExitAmongTwoMembersNeedsOneWitness) {
  world_.trust_connection_resets = true;
  Process& a = world_.Joined("a");
  Process& b = world_.Joined("b");
  const remoting::NodeIdentity gone = b.Identity();
  world_.Kill(b);
  a.probe = remoting::ProbeResult::kRefused;

  EndSession(a, gone, remoting::StreamEnd::kFin);

  EXPECT_TRUE(Until([&] { return a.membership->view()->members.size() == 1; }, seconds(1)));
}

TEST_F(EvictionTest, AnExitAmongThreeMembersNeedsTwoWitnesses) {
  world_.trust_connection_resets = true;
  Process& a = world_.Joined("a");
  Process& b = world_.Joined("b");
  Process& c = world_.Joined("c");
  const remoting::NodeIdentity gone = c.Identity();
  world_.Kill(c);
  a.probe = b.probe = remoting::ProbeResult::kRefused;

  EndSession(a, gone, remoting::StreamEnd::kReset);
  time().RunFor(seconds(3));
  EXPECT_EQ(a.membership->view()->members.size(), 3u) << "one witness is not enough";
  EndSession(b, gone, remoting::StreamEnd::kReset);

  EXPECT_TRUE(Until([&] { return a.membership->view()->members.size() == 2; }, seconds(1)));
}

TEST_F(EvictionTest, ASessionEndWithoutProofEvictsNoMember) {
  world_.trust_connection_resets = true;
  Process& a = world_.Joined("a");
  Process& b = world_.Joined("b");

  for (const remoting::ProbeResult probe :
       {remoting::ProbeResult::kSameProcess, remoting::ProbeResult::kInconclusive}) {
    a.probe = probe;
    EndSession(a, b.Identity(), remoting::StreamEnd::kFin);
    time().RunFor(seconds(4));  // probes that fail for half a lease are a partition
  }
  a.membership->OnSessionUp(b.Identity());
  a.probe = remoting::ProbeResult::kRefused;
  EndSession(a, b.Identity(), remoting::StreamEnd::kTimeout);
  EndSession(a, b.Identity(), remoting::StreamEnd::kLocal);
  time().RunFor(seconds(4));

  EXPECT_EQ(a.membership->view()->members.size(), 2u);
}

TEST_F(EvictionTest, TheOperatingSystemProvesAnExitOnTheSameMachine) {
  Process& a = world_.Joined("a");
  world_.Joined("b");
  Process& c = world_.Joined("c");
  const remoting::NodeIdentity gone = c.Identity();
  world_.Kill(c);
  a.gone = {"c"};

  EndSession(a, gone, remoting::StreamEnd::kReset);

  EXPECT_TRUE(Until([&] { return a.membership->view()->members.size() == 2; }, seconds(1)));
}

TEST_F(EvictionTest, ProofOfExitNeedsTheOptionAndAProvableMember) {
  for (const bool provable : {false, true}) {
    World world;
    world.exit_provable = provable;
    world.proof_of_exit = !provable;
    world.trust_connection_resets = true;
    Process& a = world.Joined("a");
    Process& b = world.Joined("b");
    const remoting::NodeIdentity gone = b.Identity();
    world.Kill(b);
    a.probe = remoting::ProbeResult::kRefused;
    if (!world.proof_of_exit) a.gone = {"b"};

    a.membership->OnSessionDown({gone, remoting::StreamEnd::kFin, remoting::CloseReason::kNone});
    world.time.RunFor(seconds(10));

    EXPECT_EQ(a.membership->view()->members.size(), 2u);
  }
}

}  // namespace
}  // namespace quern::cluster
