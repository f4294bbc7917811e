// The placement of grains by the options of their kind, and their moves, in virtual time.

#include <stdexcept>

#include "directory_world.h"
#include "quern/cluster/limits.h"

namespace quern::cluster {
namespace {

using ::testing::ElementsAre;
using Counts = std::map<std::string, int>;

class PlacementTest : public GrainDirectoryTest {
 protected:
  // Adds a member that hosts the carts with `placement_`, or does not know their kind.
  Node& Add(const std::string& name, bool hosts = true) {
    Node& node = cluster_.Add(name);
    node.member.protocol_max = kProtocolLevelMax;
    node.member.kinds.resize(hosts ? 1 : 0);
    if (hosts) {
      node.placement = placement_;
      node.member.placements = {
          {.kind = "cart", .strategy = placement_.strategy, .chooses = !!placement_.choose}};
    }
    names_.push_back(name);
    return node;
  }
  void Show() { cluster_.ShowView(names_); }
  void Form(const std::vector<std::string>& names) {
    for (const std::string& name : names) Add(name);
    Show();
  }

  // Calls so many grains from "a", and returns how many are on each member.
  Counts Call(int grains) {
    Counts counts;
    for (int i = 0; i < grains; ++i) ++counts[Host(cluster_.Locate("a", Cart(i)))];
    return counts;
  }
  static GrainId Cart(int number) { return {"cart", std::to_string(number)}; }
  int Moved(const std::string& name) {
    return static_cast<int>(cluster_.node(name).deactivated.size());
  }
  void Drain(const std::string& name) {
    cluster_.node(name).member.state = MemberState::kLeaving;
    cluster_.node(name).member.drained = true;
    Show();
  }

  StatusOr<Location> Inspect(const GrainId& id) {
    std::optional<StatusOr<Location>> result;
    cluster_.node("a").directory->Inspect(id, cluster_.time.Now() + seconds(8),
                                          [&](StatusOr<Location> where) { result = where; });
    cluster_.time.RunUntil([&] { return result.has_value(); }, seconds(9));
    return result.value_or(absl::InternalError("never answered"));
  }
  std::string Explain(const GrainId& id) {
    const StatusOr<Location> where = Inspect(id);
    const Explanation told =
        cluster_.node("a").directory->Explain(id, where.ok() ? &*where : nullptr);
    return told.node + "|" + told.why + "|" + told.next_node;
  }

  GrainPlacement placement_;
  std::vector<std::string> names_;
};

// ---- Strategies

TEST_F(PlacementTest, AnOwnerThatDoesNotHostTheKindFollowsItsStrategy) {
  placement_.strategy = PlacementStrategy::kLocal;
  Add("owner", /*hosts=*/false);
  Form({"a", "b"});

  EXPECT_EQ(Host(cluster_.Locate("b", cluster_.OwnedBy("owner"))), "b");
  EXPECT_GE(Call(50)["a"], 49);
}

TEST_F(PlacementTest, TheMemberThatHasJoinedLastHasTheStrategy) {
  Add("a");
  placement_.strategy = PlacementStrategy::kLocal;
  Form({"b"});

  EXPECT_EQ(Call(50), (Counts{{"a", 50}}));
}

TEST_F(PlacementTest, TheProgramsStrategyRunsOnAMemberThatHasIt) {
  placement_.choose = [](const GrainId&, const std::vector<PlacementCandidate>& candidates) {
    return candidates.front().labels.empty() ? candidates.size() - 1 : 0;
  };
  Add("a", /*hosts=*/false);
  Add("c");
  Add("b").member.labels = {"disk=ssd"};
  Show();

  EXPECT_EQ(Call(50), (Counts{{"b", 50}}));
}

TEST_F(PlacementTest, AMistakeOfTheProgramsStrategyReachesTheCaller) {
  placement_.choose = [](const GrainId& id, const std::vector<PlacementCandidate>&) -> size_t {
    if (id.key == "0") throw std::runtime_error("no map");
    return id.key == "1" ? 2 : 0;
  };
  Form({"a", "b"});

  EXPECT_EQ(Host(cluster_.Locate("a", Cart(0))),
            "FAILED_PRECONDITION: place cart/0: GrainPlacement::choose has thrown: no map");
  EXPECT_THAT(Host(cluster_.Locate("a", Cart(1))), HasSubstr("has returned 2 for 2 candidates"));
  EXPECT_EQ(Host(cluster_.Locate("a", Cart(2))), "a");
}

TEST_F(PlacementTest, AChoiceThatGetsLostIsAskedForAgainInTheNextView) {
  placement_.choose = [](const GrainId&, const std::vector<PlacementCandidate>&) { return 0; };
  Add("a", /*hosts=*/false);
  Form({"b"});
  cluster_.lost = {std::string(v1::ChooseRequest::descriptor()->full_name())};
  cluster_.node("a").executor->PostAfter(seconds(1), [this] {
    cluster_.lost.clear();
    Show();
  });

  EXPECT_EQ(Host(cluster_.Locate("a", cluster_.OwnedBy("a"))), "b");
}

TEST_F(PlacementTest, ABusyMemberGetsNoGrainsThatArePlacedByLoadUntilItIsIdle) {
  placement_.strategy = PlacementStrategy::kLeastLoaded;
  Form({"a", "b", "c", "d", "e"});
  cluster_.node("c").pressure = 2;

  Counts counts = Call(200);
  EXPECT_LE(counts["c"], 5) << "each owner may place one before it knows the load";
  for (const char* name : {"a", "b", "d", "e"}) EXPECT_NEAR(counts[name], 50, 10) << name;

  cluster_.node("c").pressure = 0;
  cluster_.time.RunFor(kLoadLifetime);
  EXPECT_GE(Call(400)["c"], 50);
}

TEST_F(PlacementTest, TheErrorNamesTheRoleThatNoMemberHas) {
  Add("a", /*hosts=*/false).member.placements = {{.kind = "cart", .needs = "role shop"}};
  Show();

  EXPECT_EQ(Host(cluster_.Locate("a", Cart(0), {}, milliseconds(100))),
            "UNAVAILABLE: locate cart/0: not found by the deadline; last: place cart/0: no active "
            "member with role shop hosts kind cart; start one with these roles and labels");
}

// ---- min_members

TEST_F(PlacementTest, NoGrainIsPlacedBeforeMinMembersHaveJoined) {
  cluster_.options.min_members = 2;
  Form({"a"});

  EXPECT_THAT(Host(cluster_.Locate("a", Cart(0), {}, milliseconds(100))),
              HasSubstr("until 2 members have joined (min_members), and there are 1"));
  EXPECT_THAT(Explain(Cart(0)), HasSubstr("(min_members)"));
  cluster_.node("a").executor->PostAfter(seconds(1), [this] { Form({"b"}); });
  EXPECT_TRUE(cluster_.Locate("a", Cart(0)).ok());

  cluster_.ShowView({"a"});
  EXPECT_EQ(Call(10), (Counts{{"a", 10}})) << "the loss of a member stops nothing";
}

TEST_F(PlacementTest, TheWaitForMinMembersEndsAfterItsTimeout) {
  cluster_.options.min_members = 3;
  cluster_.options.min_members_timeout = seconds(2);
  Form({"a"});
  const Time began = cluster_.time.Now();

  EXPECT_EQ(Host(cluster_.Locate("a", Cart(0))), "a");
  EXPECT_GE(cluster_.time.Now() - began, seconds(2));
}

TEST_F(PlacementTest, AMemberThatJoinsAServingClusterDoesNotWaitForMinMembers) {
  Form({"a"});
  Call(1);
  cluster_.options.min_members = 5;
  Form({"b"});

  EXPECT_EQ(Call(40).size(), 2);
}

// ---- Moves

class MoveTest : public PlacementTest, public ::testing::WithParamInterface<PlacementStrategy> {
 protected:
  MoveTest() { cluster_.options.moves_per_second = 40; }
};

TEST_P(MoveTest, AJoinerGetsItsShareAtTheGivenRate) {
  placement_.strategy = GetParam();
  Form({"a"});
  Call(300);

  Form({"b"});
  cluster_.time.RunFor(kMoveDelay - milliseconds(1));
  EXPECT_EQ(Moved("a"), 0);
  cluster_.time.RunFor(seconds(1));
  EXPECT_EQ(Moved("a"), 40);
  cluster_.time.RunFor(seconds(60));

  EXPECT_NEAR(Moved("a"), 150, 20);
  EXPECT_EQ(Call(300)["b"], Moved("a"));
  cluster_.time.RunFor(seconds(60));
  EXPECT_EQ(Moved("b"), 0);
}

INSTANTIATE_TEST_SUITE_P(Strategies, MoveTest,
                         ::testing::Values(PlacementStrategy::kHash, PlacementStrategy::kRandom,
                                           PlacementStrategy::kRoundRobin,
                                           PlacementStrategy::kLeastLoaded));

TEST_F(MoveTest, GrainsThatFollowTheirCallerDoNotMoveToAJoiner) {
  placement_.strategy = PlacementStrategy::kLocal;
  Form({"a"});
  Call(30);

  Form({"b"});
  cluster_.time.RunFor(seconds(60));

  EXPECT_EQ(Moved("a"), 0);
}

TEST_F(MoveTest, GrainsWithoutRelocationStayThroughAJoinAndADrain) {
  placement_.disable_relocation_of = [](std::string_view key) { return key.size() == 1; };
  Form({"a"});
  Call(30);

  Form({"b"});
  cluster_.time.RunFor(seconds(60));
  Drain("a");
  cluster_.time.RunFor(seconds(60));

  EXPECT_EQ(Call(100), (Counts{{"a", 10}, {"b", 90}}));
  EXPECT_EQ(Explain(Cart(0)), "a|it is placed by the hash of its identity; its node is drained|b");
}

TEST_F(MoveTest, ADrainedMemberKeepsItsGrainsUntilAnotherCanHostThem) {
  Add("other", /*hosts=*/false);
  Form({"a"});
  Call(10);

  Drain("a");
  cluster_.time.RunFor(seconds(60));
  EXPECT_EQ(Moved("a"), 0);

  Form({"b"});
  cluster_.time.RunFor(seconds(1));
  EXPECT_EQ(Call(10), (Counts{{"b", 10}}));
}

// ---- Questions

TEST_F(PlacementTest, AnExplanationPlacesNothingAndPredictsTheHost) {
  Form({"a", "b", "c"});
  const std::string why = "|it is placed by the hash of its identity|";

  for (int i = 0; i < 10; ++i) {
    const std::string before = Explain(Cart(i));
    const std::string host = Host(cluster_.Locate("b", Cart(i)));
    EXPECT_THAT((std::vector{before, Explain(Cart(i))}),
                ElementsAre(why + host, host + why + host));
  }
}

TEST_F(PlacementTest, AQuestionToASilentOwnerEndsAtItsDeadline) {
  Form({"a", "b"});
  cluster_.lost = {std::string(v1::InspectRequest::descriptor()->full_name())};

  EXPECT_TRUE(absl::IsUnavailable(Inspect(cluster_.OwnedBy("b")).status()));
}

}  // namespace
}  // namespace quern::cluster
