// Named actors and eager grains in several datacenters.

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "../../runtime/test_size.h"
#include "features_world.h"
#include "quern/cluster/name_check.h"
#include "quern/named_actors.h"
#include "quern/runtime/random.h"

namespace quern::testing::features::names {

using namespace std::chrono_literals;
using absl::StatusCode;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

// All that the named actors have done.
struct Witness {
  std::map<std::string, int> alive;  // by name
  int most_alive = 0;                // under one name
  int runs = 0;
};

struct Seats {};
struct LobbyApi : Protocol<int(Seats)> {
  static constexpr std::string_view kKind = "lobby";
  using Arguments = int;
};

// It has no timer, so only the runtime can end it.
struct Lobby : Actor<LobbyApi> {
  explicit Lobby(int seats_in) : seats(seats_in) {}

  Status OnStart(Context& context) {
    const std::optional<NamedActorInfo> run = ThisNamedActor(context);
    if (!run) return absl::OkStatus();
    name = run->name;
    Witness& witness = *context.Dependency<Witness>();
    ++witness.runs;
    witness.most_alive = std::max(witness.most_alive, ++witness.alive[name]);
    return absl::OkStatus();
  }
  void OnStop(Context& context) {
    if (!name.empty()) --context.Dependency<Witness>()->alive[name];
  }
  int On(const Seats&) const { return seats; }

  const int seats;
  std::string name;
};

struct FeedApi : Protocol<void(Seats)> {
  static constexpr std::string_view kKind = "feed";
};
struct Feed : Grain<FeedApi> {
  void On(const Seats&) {}
};

class GlobalNamesTest : public FeaturesTest {
 protected:
  void StartWith(GrainScope scope = GrainScope::kAutomatic, const Configure& more = nullptr,
                 uint64_t seed = 1) {
    cluster_.reset();
    witness_ = std::make_shared<Witness>();
    NamedKindOptions lobbies{.placement = {.scope = scope}};
    lobbies.actor.options.dependencies = std::make_shared<Extensions>(Extensions().With(witness_));
    const GrainOptions feeds{.idle_timeout = 1h,
                             .placement = {.relocation = Relocation::kEager, .scope = scope}};
    Start({NamedKindOf<Lobby>(lobbies), KindOf<Feed>(feeds)}, more, seed);
  }

  // Also waits until the actor has started.
  Status Spawn(std::string_view from, const std::string& name, int seats = 8) {
    const Status spawned = SpawnNamed<LobbyApi>(In(from), name, seats).status();
    return spawned.ok() ? SeatsOf(from, name).status() : spawned;
  }
  StatusOr<int> SeatsOf(std::string_view from, const std::string& name) {
    return Named<LobbyApi>(In(from), name).Ask(Seats{});
  }
  std::string WhereIs(const std::string& name) { return Where({"quern.named.lobby", name}); }
  bool StartsIn(std::string_view datacenter, const std::string& name, Duration limit) {
    return cluster_->RunUntil(
        [&] { return WhereIs(name) == datacenter && witness_->alive[name] > 0; }, limit);
  }

  // Returns the keys of the lists of eager grains in the global control plane.
  std::vector<std::string> GlobalLists() {
    std::optional<std::vector<std::string>> keys;
    cluster_->global_plane().List(cluster::Table::kControl, "test.eager", 1s, [&](auto records) {
      keys.emplace();
      for (const cluster::Record& record : records.value()) keys->push_back(record.key);
    });
    cluster_->RunUntil([&] { return keys.has_value(); });
    return keys.value();
  }

  std::shared_ptr<Witness> witness_;
};

TEST_F(GlobalNamesTest, OneNameHoldsInAllDatacenters) {
  StartWith();
  ASSERT_THAT(Spawn("eu", "main"), IsOk());

  EXPECT_THAT(Spawn("us", "main", 9), StatusIs(StatusCode::kAlreadyExists));
  EXPECT_THAT(SpawnSingleton<LobbyApi>(In("asia"), "main", 8), IsOk());
  EXPECT_THAT(FindNamed<LobbyApi>(In("us"), "main").value().Ask(Seats{}), IsOkAndHolds(8));
  EXPECT_EQ(WhereIs("main"), "eu");
  EXPECT_EQ(witness_->runs, 1);
  EXPECT_EQ(cluster_->GlobalWrites("test.claim."), 1u);
}

TEST_F(GlobalNamesTest, ALookUpAsksNoThirdDatacenter) {
  StartWith();
  ASSERT_THAT(Spawn("eu", "main"), IsOk());
  cluster_->CutBetween("us", "asia");
  const Time began = cluster_->clock().Now();

  EXPECT_THAT(In("us").Find<LobbyApi>("main"), IsOk());
  EXPECT_THAT(In("us").Find<LobbyApi>("other"), StatusIs(StatusCode::kNotFound));
  EXPECT_LT(cluster_->clock().Now() - began, 1s);
}

TEST_F(GlobalNamesTest, FindPrefersAnActorOfTheProcess) {
  StartWith();
  ASSERT_THAT(Spawn("eu", "main"), IsOk());
  ASSERT_THAT(In("us").Spawn<Lobby>("main", 3), IsOk());

  EXPECT_THAT(In("us").Find<LobbyApi>("main").value().Ask(Seats{}), IsOkAndHolds(3));
  EXPECT_THAT(In("asia").Find<LobbyApi>("main").value().Ask(Seats{}), IsOkAndHolds(8));
  EXPECT_THAT(In("asia").Find<LobbyApi>("/main"), StatusIs(StatusCode::kNotFound));
  for (const std::string& odd : {std::string(), std::string("$1"), std::string(300, 'x')}) {
    EXPECT_THAT(In("asia").Find<LobbyApi>(odd), StatusIs(StatusCode::kNotFound)) << odd;
  }
}

TEST_F(GlobalNamesTest, FindOfAKindWithoutNamesNeedsNoGlobalControlPlane) {
  StartWith();
  cluster_->StallGlobalStore();

  EXPECT_THAT(In("us").Find<FeedApi>("main"), StatusIs(StatusCode::kNotFound));
  EXPECT_THAT(In("us").Find<LobbyApi>("main"), StatusIs(StatusCode::kUnavailable));
}

TEST_F(GlobalNamesTest, ALookUpOfAFreeNameDoesNotClaimIt) {
  StartWith();
  const uint64_t saves = cluster_->GlobalWrites("test.state.");

  EXPECT_THAT(FindNamed<LobbyApi>(In("us"), "main").status().ToString(),
              HasSubstr("NOT_FOUND: the lobby named \"main\" does not exist"));
  EXPECT_THAT(In("asia").Find<LobbyApi>("main"), StatusIs(StatusCode::kNotFound));
  EXPECT_FALSE(In("us").Explain(Named<LobbyApi>(In("us"), "main")).value().active);
  EXPECT_EQ(cluster_->GlobalWrites("test.claim."), 0u);
  EXPECT_EQ(cluster_->GlobalWrites("test.state."), saves);

  ASSERT_THAT(Spawn("eu", "main"), IsOk());
  EXPECT_EQ(WhereIs("main"), "eu");
  EXPECT_THAT(FindNamed<LobbyApi>(In("us"), "main"), IsOk());
}

TEST_F(GlobalNamesTest, ANodeChecksANameForAClientWithoutClaimingIt) {
  StartWith();
  ASSERT_THAT(Spawn("eu", "main"), IsOk());
  const auto check = [this](const std::string& name) {
    const GrainId id("quern.named.lobby", name);
    const remoting::PeerAddress node =
        cluster_->datacenter_node(LastIn("us"))->cluster().view().members.front().address;
    std::optional<Status> checked;
    cluster_->datacenter_node(0)->cluster().network().CallSystem(
        node, cluster::NameRequestFor(id), 5s,
        [&](const auto& answer) { checked = cluster::ReadNameReply(id, answer); });
    cluster_->RunUntil([&] { return checked.has_value(); });
    return checked.value();
  };

  EXPECT_THAT(check("main"), IsOk());
  EXPECT_THAT(check("other"), StatusIs(StatusCode::kNotFound));
  EXPECT_THAT(check(""), StatusIs(StatusCode::kInvalidArgument));
  EXPECT_EQ(cluster_->GlobalWrites("test.claim."), 1u);
}

TEST_F(GlobalNamesTest, AFreedNameKeepsItsHome) {
  StartWith();
  ASSERT_THAT(Spawn("eu", "main"), IsOk());
  ASSERT_THAT(Named<LobbyApi>(In("us"), "main").StopAndWait(5s), IsOk());
  EXPECT_THAT(FindNamed<LobbyApi>(In("asia"), "main"), StatusIs(StatusCode::kNotFound));

  ASSERT_THAT(Spawn("us", "main", 9), IsOk());

  EXPECT_THAT(SeatsOf("asia", "main"), IsOkAndHolds(9));
  EXPECT_EQ(WhereIs("main"), "eu");
}

TEST_F(GlobalNamesTest, AKindCanHaveItsNamesPerDatacenter) {
  StartWith(GrainScope::kDatacenter);

  ASSERT_THAT(Spawn("eu", "main", 8), IsOk());
  ASSERT_THAT(Spawn("us", "main", 9), IsOk());

  EXPECT_THAT(SeatsOf("eu", "main"), IsOkAndHolds(8));
  EXPECT_THAT(SeatsOf("us", "main"), IsOkAndHolds(9));
  EXPECT_THAT(In("asia").Find<LobbyApi>("main"), StatusIs(StatusCode::kNotFound));
  EXPECT_THAT(GlobalLists(), IsEmpty());
}

TEST_F(GlobalNamesTest, AfterALossTheyStartInTheSuccessorWithoutACall) {
  StartWith();
  ASSERT_THAT(Spawn("eu", "main"), IsOk());
  ASSERT_THAT(Spawn("eu", "freed"), IsOk());
  ASSERT_THAT(Named<LobbyApi>(In("eu"), "freed").StopAndWait(5s), IsOk());
  for (const char* key : {"live", "ended"}) {
    ASSERT_THAT(In("eu").Grain<FeedApi>(key).Ask(Seats{}), IsOk());
  }
  System& host = cluster_->system(cluster_->NodeOf({"feed", "ended"}).value());
  ASSERT_THAT(host.Deactivate(host.Grain<FeedApi>("ended")), IsOk());
  cluster_->RunFor(3s);

  cluster_->CrashDatacenter("eu");
  ASSERT_TRUE(MovesTo("eu", "us"));
  cluster_->RunFor(2s);

  EXPECT_THAT((std::vector{WhereIs("main"), WhereIs("freed"), Where({"feed", "live"}),
                           Where({"feed", "ended"})}),
              ElementsAre("us", "nowhere", "us", "nowhere"));
  EXPECT_THAT(SeatsOf("asia", "main"), IsOkAndHolds(8));
}

TEST_F(GlobalNamesTest, AHomeByRuleFailsOverInTheSameWay) {
  StartWith(GrainScope::kGlobal,
            [](ClusterNodeOptions& node) { node.home = [](const GrainId&) { return "eu"; }; });
  ASSERT_THAT(Spawn("asia", "main"), IsOk());
  ASSERT_THAT(In("asia").Grain<FeedApi>("live").Ask(Seats{}), IsOk());
  ASSERT_EQ(WhereIs("main"), "eu");
  cluster_->RunFor(2s);

  cluster_->CrashDatacenter("eu");
  ASSERT_TRUE(MovesTo("eu", "us"));
  cluster_->RunFor(2s);

  EXPECT_THAT((std::vector{WhereIs("main"), Where({"feed", "live"})}), ElementsAre("us", "us"));
}

TEST_F(GlobalNamesTest, TheyFollowADrainAndItsEnd) {
  StartWith();
  ASSERT_THAT(Spawn("eu", "main"), IsOk());
  ASSERT_THAT(In("eu").Grain<FeedApi>("live").Ask(Seats{}), IsOk());

  ASSERT_THAT(cluster_->DrainDatacenter("eu", "asia"), IsOk());
  EXPECT_TRUE(StartsIn("asia", "main", 8s));
  cluster_->RunFor(1s);
  EXPECT_EQ(Where({"feed", "live"}), "asia");
  ASSERT_THAT(cluster_->UndrainDatacenter("eu"), IsOk());
  EXPECT_TRUE(StartsIn("eu", "main", 1min));
  cluster_->RunFor(10s);

  EXPECT_EQ(Where({"feed", "live"}), "eu");
  EXPECT_EQ(witness_->runs, 3);
  EXPECT_EQ(witness_->most_alive, 1);
  const std::string term = "-" + std::to_string(cluster_->FindHome("eu")->term) + "-";
  EXPECT_THAT(GlobalLists(), ::testing::Each(HasSubstr(term)));
}

TEST_F(GlobalNamesTest, TheyMoveWhenTheLastNodeOfTheirDatacenterStops) {
  StartWith();
  ASSERT_THAT(Spawn("eu", "main"), IsOk());
  ASSERT_THAT(In("eu").Grain<FeedApi>("live").Ask(Seats{}), IsOk());

  for (const int node : cluster_->NodesIn("eu")) ASSERT_THAT(cluster_->Stop(node), IsOk());

  EXPECT_TRUE(StartsIn("us", "main", 8s));
  cluster_->RunFor(1s);
  EXPECT_EQ(Where({"feed", "live"}), "us");
  EXPECT_EQ(witness_->most_alive, 1);
}

TEST_F(GlobalNamesTest, ACrashOfANodeMovesThemWithinTheirDatacenter) {
  StartWith();
  ASSERT_THAT(Spawn("eu", "main"), IsOk());

  cluster_->Crash(cluster_->NodeOf({"quern.named.lobby", "main"}).value());

  EXPECT_TRUE(cluster_->RunUntil([&] { return witness_->runs == 2; }, 30s));
  EXPECT_EQ(WhereIs("main"), "eu");
}

TEST_F(GlobalNamesTest, TheNextCoordinatorCompletesTheRestoration) {
  StartWith();
  for (int i = 0; i < 20; ++i) ASSERT_THAT(Spawn("eu", std::to_string(i)), IsOk());
  cluster_->CrashDatacenter("eu");
  ASSERT_TRUE(MovesTo("eu", "us"));
  const int coordinator = cluster_->NodesIn("us").front();
  ASSERT_TRUE(cluster_->datacenter_node(coordinator)->cluster().view().is_coordinator);
  ASSERT_EQ(witness_->runs, 20);

  cluster_->Crash(coordinator);
  cluster_->RunFor(40s);

  for (int i = 0; i < 20; ++i) EXPECT_EQ(WhereIs(std::to_string(i)), "us") << i;
}

TEST_F(GlobalNamesTest, AFailoverWritesTheListsAndNotEachGrain) {
  constexpr int kFeeds = 1000;
  constexpr int kLobbies = 100;
  StartWith();
  for (int i = 0; i < kFeeds; ++i) In("eu").Grain<FeedApi>(std::to_string(i)).Tell(Seats{});
  for (int i = 0; i < kLobbies; ++i) ASSERT_THAT(Spawn("eu", std::to_string(i)), IsOk());
  cluster_->RunFor(2s);
  const auto writes = [this] {
    return cluster_->GlobalWrites("test.eager") + cluster_->GlobalWrites("test.claim.") +
           cluster_->GlobalWrites("test.state.feed.");
  };
  const uint64_t before = writes();

  cluster_->CrashDatacenter("eu");
  ASSERT_TRUE(MovesTo("eu", "us"));
  cluster_->RunFor(10s);

  size_t feeds = 0;
  for (const int node : cluster_->NodesIn("us"))
    feeds += cluster_->system(node).CountGrains("feed");
  EXPECT_EQ(feeds, size_t{kFeeds});
  EXPECT_EQ(witness_->runs, 2 * kLobbies);
  // Each activation waits until it is listed, and those of one round trip share a write.
  EXPECT_LE(writes() - before, uint64_t{kFeeds + kLobbies} / 20);
  RecordProperty("writes", static_cast<int>(writes() - before));
}

TEST_F(GlobalNamesTest, AnIdleActorEndsWithTheLeaseOfItsHomeAndReturnsWithIt) {
  StartWith(GrainScope::kAutomatic,
            [](ClusterNodeOptions& node) { node.failover_after = Duration::max(); });
  ASSERT_THAT(Spawn("eu", "main"), IsOk());

  cluster_->CutFromGlobalStore("eu");
  cluster_->RunFor(20s);
  EXPECT_EQ(witness_->alive["main"], 0);
  cluster_->RunFor(1min);
  cluster_->Heal();

  EXPECT_TRUE(StartsIn("eu", "main", 10s));
  EXPECT_EQ(witness_->runs, 2);
}

TEST_F(GlobalNamesTest, TheOldSideDoesNotStartThemAgain) {
  StartWith();
  ASSERT_THAT(Spawn("eu", "main"), IsOk());
  cluster_->IsolateDatacenter("eu");
  ASSERT_TRUE(StartsIn("us", "main", 30s));
  ASSERT_THAT(Named<LobbyApi>(In("asia"), "main").StopAndWait(5s), IsOk());
  cluster_->RunFor(1min);

  cluster_->Heal();
  const auto is_active = [this] { return WhereIs("main") != "nowhere"; };

  EXPECT_FALSE(cluster_->RunUntil(is_active, 1min));
  EXPECT_EQ(cluster_->FindHome("eu")->holder, "eu");
  EXPECT_EQ(witness_->runs, 2);
  EXPECT_EQ(witness_->most_alive, 1);
  EXPECT_THAT(GlobalLists(), IsEmpty());
}

TEST_F(GlobalNamesTest, ASingletonNeverRunsTwiceUnderRandomCutsAndDrains) {
  const std::vector<std::string> names = {"eu", "us", "asia"};
  const uint64_t first = 1 + 6 * GTEST_FLAG_GET(random_seed);  // the flag chooses other seeds
  for (uint64_t seed = first; seed < first + Rounds(6, 1); ++seed) {
    StartWith(GrainScope::kAutomatic, [](ClusterNodeOptions& node) { node.lease = 4s; }, seed);
    for (const std::string& name : names) ASSERT_THAT(Spawn(name, name), IsOk());
    const std::unique_ptr<Random> random = SeededRandom(seed);

    for (int fault = 0; fault < 10; ++fault) {
      const std::string& victim = names[random->Below(3)];
      const uint64_t kind = random->Below(5);
      if (kind == 0) cluster_->IsolateDatacenter(victim);
      if (kind == 1) cluster_->CutFromGlobalStore(victim);
      if (kind == 2) cluster_->DrainDatacenter(victim).IgnoreError();
      if (kind == 3) cluster_->UndrainDatacenter(victim).IgnoreError();
      if (kind == 4) cluster_->StallGlobalStore();
      cluster_->RunFor(std::chrono::milliseconds(random->Below(9000)));
      if (random->Below(3) != 0) cluster_->Heal();
    }
    cluster_->Heal();
    cluster_->RunFor(30s);

    EXPECT_EQ(witness_->most_alive, 1);
    for (const std::string& name : names) EXPECT_EQ(witness_->alive[name], 1) << name;
    EXPECT_GT(witness_->runs, 3);
  }
}

}  // namespace quern::testing::features::names
