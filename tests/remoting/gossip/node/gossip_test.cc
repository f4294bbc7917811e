// Joining, members, events, quorum, metadata and groups, through the class that users hold.

#include <set>
#include <stdexcept>

#include "sim_gossip.h"

namespace quern::gossip {
namespace {

using namespace std::chrono_literals;

class GossipTest : public SimGossip {
 protected:
  static Strings Drain(Subscription& events) {
    Strings seen;
    for (auto event = events.Next(0s); event.ok(); event = events.Next(0s)) {
      seen.push_back(Describe(event->kind, event->member));
    }
    return seen;
  }
};

TEST_F(GossipTest, AFourthMemberThatJoinsOneIsSeenOnceByAll) {
  Form(3);
  Subscription events = at(1).Subscribe();
  EXPECT_THAT(Names(events.Next()->members), ElementsAre("a", "b", "c"));

  EXPECT_THAT(Add().Join({AddressOf(2)}), IsOkAndHolds(1));
  EXPECT_THAT(Names(at(3).Peers()), ElementsAre("a", "b", "c"));
  Run(10s);

  for (size_t i = 0; i < 4; ++i) EXPECT_EQ(at(i).size(), 4);
  EXPECT_THAT(Drain(events), ElementsAre("joined d"));
}

TEST_F(GossipTest, SeedsThatStartLateAreJoinedWithoutASecondCall) {
  EXPECT_THAT(Add().Join({AddressOf(2)}), StatusIs(Code::kUnavailable));
  Add({.discovery = {.seeds = {AddressOf(2)}}});
  Run(4s);

  EXPECT_THAT(Add().WaitForMembers(3, 8s), IsOk());
}

TEST_F(GossipTest, BadOptionsAndSeedsAreRefusedWithTheirCause) {
  EXPECT_THAT(TryAdd({.timing = {.probe_interval = 0s}}),
              StatusIs(Code::kInvalidArgument, HasSubstr("probe_interval")));
  EXPECT_THAT(TryAdd({.discovery = {.seeds = {"10.0.0.1:99999"}}}),
              StatusIs(Code::kInvalidArgument));
  EXPECT_THAT(Add().Join({}), StatusIs(Code::kInvalidArgument));
  EXPECT_THAT(at(0).Join({at(0).address()}), IsOkAndHolds(0));
}

TEST_F(GossipTest, AVersionOnWhichAcceptVersionThrowsIsRefused) {
  const auto from_one = [](std::string_view version) {
    return std::stoi(std::string(version)) >= 1;
  };
  Add({.application_version = "1", .accept_version = from_one});

  EXPECT_THAT(Add({.application_version = "nightly"}).Join({AddressOf(0)}),
              StatusIs(Code::kFailedPrecondition, HasSubstr("nightly")));
  EXPECT_THAT(Add({.application_version = "2"}).Join({AddressOf(0)}), IsOk());
  EXPECT_THAT(Names(at(0).AllMembers()), ElementsAre("a", "c"));
}

TEST_F(GossipTest, ALeaveIsNoFailureAndEndsTheCallsOfTheLeaver) {
  Form(3, {.inbox = true});
  Subscription events = at(0).Subscribe();
  Subscription own = at(1).Subscribe();

  EXPECT_THAT(at(1).Leave(), IsOk());
  Run(1min);

  EXPECT_THAT(Drain(events), ElementsAre("snapshot a", "left b"));
  EXPECT_THAT(Names(at(0).AllMembers(InState(MemberState::kLeft))), ElementsAre("b"));
  EXPECT_THAT(at(1).Members(), IsEmpty());
  EXPECT_THAT(Drain(own), ElementsAre("snapshot b"));
  EXPECT_THAT(own.Next(), StatusIs(Code::kCancelled));
  EXPECT_THAT(at(1).Receive(), StatusIs(Code::kCancelled));
  EXPECT_THAT(at(1).WaitForMembers(2), StatusIs(Code::kCancelled));
  EXPECT_THAT(at(1).Send(id(0), "late"), StatusIs(Code::kUnavailable, HasSubstr("has left")));
  EXPECT_THAT(at(1).Join({AddressOf(0)}), StatusIs(Code::kUnavailable));
  EXPECT_THAT(at(1).SetMetadata("k", 1), StatusIs(Code::kUnavailable));
  EXPECT_THAT(at(1).Leave(), IsOk());
}

TEST_F(GossipTest, AFailedMemberIsSuspectFirstAndCanBeForgotten) {
  Form(3);
  Strings seen;
  const Registration watching = at(0).OnEvent(
      [&](const Event& event) { seen.push_back(Describe(event.kind, event.member)); });
  EXPECT_THAT(at(0).Forget(id(2)), StatusIs(Code::kFailedPrecondition));

  host(2).down = true;
  Run(20s);
  EXPECT_THAT(seen, ElementsAre("snapshot a", "suspect c", "failed c"));

  EXPECT_THAT(at(0).Forget(id(2)), IsOk());
  EXPECT_EQ(at(0).Find(id(2)), std::nullopt);
}

TEST_F(GossipTest, AnEventHasTheMemberAsItWasBefore) {
  Form(2);
  ASSERT_THAT(at(1).SetMetadata("load", 1), IsOk());
  Run(1s);
  Strings before;
  const Registration watching = at(0).OnEvent([&](const Event& event) {
    if (!event.before.has_value()) return;
    before.push_back(std::string(MemberStateName(event.before->state)) +
                     (Where("load").Equals(1).Matches(*event.before) ? " 1" : " 2"));
  });

  ASSERT_THAT(at(1).SetMetadata("load", 2), IsOk());
  Run(1s);
  host(1).down = true;
  Run(30s);

  EXPECT_THAT(before, ElementsAre("alive 1", "alive 2", "suspect 2"));
}

TEST_F(GossipTest, ASeedThatHasLeftAndStartsAgainIsJoinedAgain) {
  Form(4);
  ASSERT_THAT(at(0).Leave(), IsOk());
  Run(2s);

  Gossip& again = *TryAdd({}, AddressOf(0)).value();
  Run(31s);

  EXPECT_THAT(Names(again.Members()), ElementsAre("b", "c", "d", "e"));
}

TEST_F(GossipTest, NewsSpreadAndTheLogWarnsWhereOnlyConnectionsPass) {
  for (size_t i = 0; i < 5; ++i) host(i).drops_datagrams = true;
  for (size_t i = 0; i < 4; ++i) AddJoined();
  Run(10s);

  ASSERT_THAT(at(1).SetMetadata("load", 1), IsOk());
  AddJoined();
  Run(10s);

  for (size_t i = 0; i < 5; ++i) {
    EXPECT_EQ(at(i).size(), 5u) << i;
    EXPECT_THAT(Names(at(i).Members(Where("load").Exists())), ElementsAre("b")) << i;
    EXPECT_EQ(Problems(i, "no_datagrams"), 1u) << i;
  }
}

TEST_F(GossipTest, AnIsolatedMemberLosesItsQuorumBeforeTheOthersDropIt) {
  Form(7, {.expected_members = 7});

  for (int cut = 0; cut < 3; ++cut) {
    host(6).side = 1;
    ASSERT_TRUE(time_.RunUntil([&] { return !at(6).HasQuorum(); }, 2100ms)) << cut;
    EXPECT_EQ(at(0).size(), 7u);
    Run(10s);
    EXPECT_TRUE(at(0).HasQuorum());
    host(6).side = 0;
    ASSERT_THAT(at(6).WaitForQuorum(30s), IsOk());
    Run(30s);
  }
}

TEST_F(GossipTest, AStalledPeerDoesNotCostTheOthersTheLastBroadcastsOfALeaver) {
  Form(4);
  int received = 0;
  at(1).On<std::string>([&](const std::string&) { ++received; });
  host(3).down = true;
  for (int i = 0; i < 12; ++i) ASSERT_THAT(at(0).Broadcast(std::string(1'000'000, 'x')), IsOk());

  const Status left = at(0).Leave();
  Run(1s);

  EXPECT_EQ(received, 12);
  EXPECT_THAT(left, StatusIs(Code::kDeadlineExceeded, HasSubstr("has not confirmed")));
}

TEST_F(GossipTest, DisconnectedMembersStayApartUntilOneJoins) {
  Form(2);

  EXPECT_THAT(at(0).Disconnect(id(1)), IsOk());
  at(1).Rediscover();
  Run(2min);
  EXPECT_THAT(Names(at(0).AllMembers()), ElementsAre("a"));
  EXPECT_THAT(Names(at(1).AllMembers()), ElementsAre("b"));
  EXPECT_THAT(at(0).Disconnect(id(1)), StatusIs(Code::kNotFound));

  EXPECT_THAT(at(1).Join({AddressOf(0)}), IsOkAndHolds(1));
  EXPECT_THAT(at(0).WaitForMembers(2, 1s), IsOk());
}

TEST_F(GossipTest, RediscoverDoesNotWaitForTheBackoff) {
  Add({.discovery = {.seeds = {AddressOf(1)}, .retry_min = 10min, .retry_max = 10min}});
  Run(5s);
  Add();
  EXPECT_THAT(at(0).WaitForMembers(2, 5s), StatusIs(Code::kDeadlineExceeded));

  at(0).Rediscover();

  EXPECT_THAT(at(0).WaitForMembers(2, 1s), IsOk());
}

TEST_F(GossipTest, ReconfigureChangesTheRateOfProbes) {
  Form(2);
  EXPECT_THAT(at(0).Reconfigure({.probe_interval = -1s}), StatusIs(Code::kInvalidArgument));
  EXPECT_EQ(at(0).timing(), Timing::Lan());

  EXPECT_THAT(at(0).Reconfigure(Timing::Wan()), IsOk());
  const uint64_t before = at(0).Stats()->probes;
  Run(1min);

  EXPECT_NEAR(static_cast<double>(at(0).Stats()->probes - before), 12, 2);
  EXPECT_EQ(at(0).timing(), Timing::Wan());
}

TEST_F(GossipTest, AQuorumCountsThisMember) {
  Gossip& a = Add({.expected_members = 3});
  Subscription events = a.Subscribe();
  EXPECT_EQ(a.quorum_size(), 2);
  EXPECT_THAT(a.WaitForQuorum(1s), StatusIs(Code::kDeadlineExceeded));

  AddJoined();
  EXPECT_THAT(a.WaitForQuorum(1s), IsOk());
  EXPECT_THAT(a.WaitForAll(1s), StatusIs(Code::kDeadlineExceeded));
  After(1min, [this] { AddJoined(); });
  EXPECT_THAT(a.WaitForAll(), IsOk());
  a.SetExpectedMembers(6);

  EXPECT_FALSE(a.HasQuorum() || a.HasAll());
  EXPECT_THAT(Drain(events), ElementsAre("snapshot a", "joined b", "quorum gained a", "joined c",
                                         "quorum lost a"));
}

TEST_F(GossipTest, AMetadataChangeIsOneEventOnEachMember) {
  Form(3);
  Subscription events = at(2).Subscribe();

  EXPECT_THAT(at(0).SetMetadata("load", 0.7), IsOk());
  EXPECT_THAT(at(0).SetMetadata("zone", "west"), IsOk());
  EXPECT_EQ(at(0).self().metadata.Get<double>("load"), 0.7);
  Run(1min);
  EXPECT_THAT(Drain(events), ElementsAre("snapshot c", "updated a"));
  EXPECT_EQ(at(2).Find(id(0))->metadata.AsText("zone"), "west");

  EXPECT_THAT(at(0).EraseMetadata("zone"), IsOk());
  EXPECT_THAT(at(0).FlushMetadata(), IsOk());
  Run(20ms);
  EXPECT_FALSE(at(2).Find(id(0))->metadata.Contains("zone"));
  EXPECT_THAT(at(0).SetMetadata("big", std::string(70000, 'x')),
              StatusIs(Code::kResourceExhausted, HasSubstr("65536")));
}

TEST_F(GossipTest, ASlowSubscriberGetsANewSnapshot) {
  Form(2);
  Subscription events = at(0).Subscribe();

  for (size_t i = 0; i < limits::kQueuedEventsMax; ++i)
    at(0).SetExpectedMembers(i % 2 == 0 ? 9 : 2);
  AddJoined();
  Run(1s);

  EXPECT_THAT(Drain(events), ElementsAre("snapshot a", "joined c"));
}

TEST_F(GossipTest, EventsStayInOrderWhileTheCallbackWaitsOrThrows) {
  Strings seen;
  Gossip& a = Add();
  Registration watching = a.OnEvent([&](const Event& event) {
    if (event.kind == Event::kSnapshot) throw std::runtime_error("no");
    a.WaitForMembers(3, 10s).IgnoreError();
    seen.push_back(Describe(event.kind, event.member));
  });

  Add({.discovery = {.seeds = {AddressOf(0)}}});
  After(2s, [this] { AddJoined(); });
  Run(5s);
  watching.Cancel();
  AddJoined();
  Run(1s);

  EXPECT_THAT(seen, ElementsAre("joined b", "joined c"));
  EXPECT_EQ(Problems(0, "exception"), 1);
}

TEST_F(GossipTest, FiltersSelectByTagNameAndMetadata) {
  AddJoined({.tags = {"web"}}).SetMetadata("gpu", "a100-80").IgnoreError();
  AddJoined({.tags = {"web", "db"}}).SetMetadata("load", 7).IgnoreError();
  AddJoined().SetMetadata("load", "0.25").IgnoreError();
  Run(2s);
  const auto names = [&](const Filter& filter) { return Names(at(2).Members(filter)); };

  EXPECT_THAT(names(Tagged("web") && !Tagged("db")), ElementsAre("a"));
  EXPECT_THAT(names(Named("c") || Where("gpu").Contains("100")), ElementsAre("a", "c"));
  EXPECT_THAT(names(Where("load").Exists()), ElementsAre("b", "c"));
  EXPECT_THAT(names(Where("load").Equals("7")), ElementsAre("b"));
  EXPECT_THAT(names(Where("load").OneOf({7, "0.25", true})), ElementsAre("b", "c"));
  EXPECT_THAT(names(Where("load").Below(7)), ElementsAre("c"));
  EXPECT_THAT(names(Where("load").AtLeast(7)), ElementsAre("b"));
  EXPECT_THAT(names(Where("gpu").Equals("")), IsEmpty());
}

TEST_F(GossipTest, TicksRepeatAndFanOutGrowsWithTheLogarithm) {
  EXPECT_EQ(Add().fan_out(), 0);
  Form(16);
  std::set<std::string> chosen;
  int ticks = 0;
  Registration ticking = at(0).OnTick(1s, [&] {
    ++ticks;
    const Strings names = Names(at(0).RandomPeers(at(0).fan_out()));
    EXPECT_EQ(std::set(names.begin(), names.end()).size(), 5);
    chosen.insert(names.begin(), names.end());
  });

  Run(30s);
  ticking = {};
  Run(30s);

  EXPECT_EQ(ticks, 30);
  EXPECT_EQ(chosen.size(), 16);
  EXPECT_FALSE(chosen.contains("a"));
}

using GroupTest = GossipTest;

TEST_F(GroupTest, ALateGroupReportsPresentMembersOnceAndMayBeQueriedInItsCallback) {
  Form(2, {.tags = {"web"}});
  AddJoined();
  const Group<> web = at(2).MakeGroup(Tagged("web"));
  EXPECT_THAT(Names(web.Members()), ElementsAre("a", "b"));
  Strings seen;

  const Registration watching = web.OnChange([&](GroupChange change, const Member& member) {
    seen.push_back(Describe(change, member) + (web.Contains(member.id) ? " in" : " out"));
  });
  Run(1min);

  EXPECT_THAT(seen, UnorderedElementsAre("added a in", "added b in"));
}

TEST_F(GroupTest, FollowsMetadataAndFailures) {
  Form(3);
  const Group<> west = at(0).MakeGroup(Where("zone").Equals("west"));
  Strings seen;
  const Registration watching = west.OnChange(
      [&](GroupChange change, const Member& member) { seen.push_back(Describe(change, member)); });
  const auto set = [&](size_t index, const char* key, const char* value) {
    EXPECT_THAT(at(index).SetMetadata(key, value), IsOk());
    Run(1s);
  };

  set(1, "zone", "west");
  set(1, "load", "high");
  set(2, "zone", "west");
  set(1, "zone", "east");
  set(0, "zone", "west");
  host(2).down = true;
  Run(20s);

  EXPECT_THAT(seen,
              ElementsAre("added b", "updated b", "added c", "removed b", "added a", "removed c"));
  EXPECT_EQ(west.size(), 1);
}

TEST_F(GroupTest, LeavesOutOnlyTheMemberOnWhichItsFilterThrows) {
  Form(3);
  const Group<> group = at(0).MakeGroup([](const Member& member) {
    if (member.name == "b") throw std::runtime_error("no such key");
    return true;
  });
  Strings seen;

  const Registration watching = group.OnChange(
      [&](GroupChange change, const Member& member) { seen.push_back(Describe(change, member)); });
  Run(1s);

  EXPECT_THAT(Names(group.Members()), UnorderedElementsAre("a", "c"));
  EXPECT_THAT(seen, UnorderedElementsAre("added a", "added c"));
}

TEST_F(GroupTest, MakesAValueAgainAfterItsFunctionHasThrown) {
  const Group<int> group = Add().MakeGroup<int>({}, [](const Member& member) {
    return std::stoi(member.metadata.AsText("weight"));  // throws for an empty text
  });
  ASSERT_EQ(group.Get(id(0)), std::nullopt);

  ASSERT_THAT(at(0).SetMetadata("weight", "7"), IsOk());

  EXPECT_EQ(group.Get(id(0)), 7);
}

TEST_F(GroupTest, IsNeverBehindTheListOfMembers) {
  const Group<> group = Add().MakeGroup(Where("ready").Exists());

  EXPECT_THAT(at(0).SetMetadata("ready", true), IsOk());

  EXPECT_THAT(Names(group.Members()), ElementsAre("a"));
}

TEST_F(GroupTest, KeepsAValuePerMemberUntilItDropsOut) {
  Form(2);
  const auto token = std::make_shared<int>();
  using Value = std::pair<std::string, std::shared_ptr<int>>;
  auto group = at(0).MakeGroup<Value>({}, [&](const Member& m) { return Value(m.name, token); });

  EXPECT_TRUE(group.Update(id(1), [](Value& value) { value.first += '!'; }));
  EXPECT_THAT(at(1).SetMetadata("load", 1), IsOk());
  Run(1s);
  EXPECT_EQ(group.Get(id(1))->first, "b!");
  EXPECT_EQ(token.use_count(), 3);

  std::string last;
  group.OnRemoval(
      [&](const Member& member, const Value& value) { last = member.name + value.first; });
  EXPECT_THAT(at(1).Leave(), IsOk());
  Run(1s);
  EXPECT_EQ(last, "bb!");
  EXPECT_EQ(token.use_count(), 2);
  EXPECT_EQ(group.Get(id(1)), std::nullopt);
  EXPECT_FALSE(group.Update(id(1), [](Value&) {}));
}

}  // namespace
}  // namespace quern::gossip
