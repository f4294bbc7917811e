// Spawns by name and by choice, on whole nodes in virtual time.

#include <map>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/quern.h"
#include "quern/testing/test_cluster.h"

namespace quern::datacenter {
namespace {

using ::testing::HasSubstr;
using testing::TestCluster;
using namespace std::chrono_literals;

struct ReaderApi : Protocol<std::string(std::string)> {
  static constexpr std::string_view kKind = "reader";
  using Arguments = std::string;
};
struct Reader : Actor<ReaderApi> {
  explicit Reader(std::string file) : file_(std::move(file)) {}
  std::string On(const std::string&, Context& context) {
    return file_ + " on " + context.system().name();
  }
  std::string file_;
};

// ohio has the nodes 0-3, frankfurt 4-7, and dublin 8-11. Node 3 is neither a relay nor a gateway.
void Configure(int node, ClusterNodeOptions& options) {
  const bool is_frankfurt = options.datacenter == "frankfurt";
  options.region = options.datacenter == "ohio" ? "us" : "eu";
  options.zone = options.datacenter + "-a";
  options.datacenter_labels = {is_frankfurt ? "gpu=yes" : "gpu=no", "tier=1"};
  if (node == 7) options.roles = {"render"};
}

class DatacenterPlacementTest : public ::testing::Test {
 protected:
  DatacenterPlacementTest() {
    cluster_.SetRoundTrip("ohio", "frankfurt", 100ms);
    cluster_.SetRoundTrip("ohio", "dublin", 70ms);
    cluster_.RunFor(10s);
  }

  StatusOr<Ref<ReaderApi>> Spawn(const Datacenter& where, const SpawnOptions& options = {}) {
    return where.Spawn<ReaderApi>("r" + std::to_string(++spawns_), std::string("a.csv"), options);
  }

  // Returns the datacenter in which the actor runs, or the error.
  std::string Place(const Datacenter& where) {
    const StatusOr<Ref<ReaderApi>> reader = Spawn(where);
    if (!reader.ok()) return reader.status().ToString(absl::StatusToStringMode::kWithNoExtraData);
    const std::string answer = reader->Ask(std::string()).value();
    const std::string datacenter =
        cluster_.DatacenterOf(std::stoi(answer.substr(answer.rfind('-') + 1)));
    EXPECT_EQ(ohio_.Explain(*reader)->datacenter, datacenter);
    return datacenter;
  }

  size_t ReadersIn(std::string_view datacenter) {
    size_t count = 0;
    for (const int node : cluster_.NodesIn(datacenter)) {
      for (int i = 1; i <= spawns_; ++i) {
        count += cluster_.system(node).Find<ReaderApi>("/r" + std::to_string(i)).ok() ? 1u : 0u;
      }
    }
    return count;
  }

  TestCluster cluster_{{.nodes = 4,
                        .kinds = {KindOf<Reader>()},
                        .configure = Configure,
                        .datacenters = {"ohio", "frankfurt", "dublin"}}};
  System& ohio_ = cluster_.system(3);
  int spawns_ = 0;
};

TEST_F(DatacenterPlacementTest, AChoiceGoesToTheNearestDatacenterThatFits) {
  EXPECT_EQ(Place(ohio_.In("frankfurt")), "frankfurt");
  EXPECT_EQ(Place(ohio_.In(DatacenterChoice())), "ohio");
  EXPECT_EQ(Place(ohio_.In({.region = "eu"})), "dublin");
  EXPECT_EQ(Place(ohio_.In({.region = "EU"})), "dublin");
  EXPECT_EQ(Place(ohio_.In({.zone = "frankfurt-a"})), "frankfurt");
  EXPECT_EQ(Place(ohio_.In({.labels = {"tier=1", "gpu=yes"}})), "frankfurt");

  cluster_.SetRoundTrip("ohio", "dublin", 300ms);
  cluster_.RunFor(10s);
  EXPECT_EQ(Place(ohio_.In({.region = "eu"})), "frankfurt");
}

TEST_F(DatacenterPlacementTest, AChoiceFollowsTheLabelsOfAnOperator) {
  const Datacenter day = ohio_.In({.labels = {"shift=day"}});
  Registry& registry = *cluster_.datacenter_node(3)->registry();

  registry.SetLabels("dublin", {"shift=day"}, nullptr);
  cluster_.RunFor(1s);
  EXPECT_EQ(Place(day), "dublin");

  registry.SetLabels("dublin", {}, nullptr);
  registry.SetLabels("frankfurt", {"shift=day"}, nullptr);
  cluster_.RunFor(1s);
  EXPECT_EQ(Place(day), "frankfurt");
}

TEST_F(DatacenterPlacementTest, AnErrorSaysWhyEachDatacenterIsLeftOut) {
  EXPECT_EQ(Place(ohio_.In({.region = "eu", .labels = {"gpu=many"}})),
            "NOT_FOUND: spawn r1: no datacenter has the region \"eu\", the label gpu=many and the "
            "kind \"reader\": dublin has only gpu=no, tier=1; frankfurt has only gpu=yes, tier=1; "
            "ohio has the region \"us\"");
  EXPECT_EQ(Place(ohio_.In("Dublin")),
            "NOT_FOUND: datacenter Dublin: no such record in the global control plane; there are "
            "dublin, frankfurt, ohio");
  EXPECT_EQ(Place(ohio_.In({.labels = {"gpu"}})),
            "INVALID_ARGUMENT: spawn r3: DatacenterChoice::labels: the label \"gpu\" is not of the "
            "form key=value");
  EXPECT_THAT(Place(ohio_.In({.region = "eu"}).OnRole("cron")),
              ::testing::MatchesRegex("NOT_FOUND: .*in dublin: .*cron.*in frankfurt: .*cron.*"));
}

TEST_F(DatacenterPlacementTest, NodeRoleAndOptionsTravel) {
  const auto on_node = Spawn(ohio_.In("dublin").OnNode("node-11"), {.passivate_after_messages = 1});
  const auto on_role = Spawn(ohio_.In({.region = "eu"}).OnRole("render"));

  EXPECT_THAT(on_node.value().Ask(std::string()).value(), HasSubstr("node-11"));
  EXPECT_TRUE(absl::IsUnavailable(on_node->Ask(std::string()).status()));
  EXPECT_THAT(on_role.value().Ask(std::string()).value(), HasSubstr("node-7"));
  EXPECT_TRUE(
      absl::IsInvalidArgument(Spawn(ohio_.In({.region = "eu"}), {.profile = "x"}).status()));
}

TEST_F(DatacenterPlacementTest, ExplainSaysDatacenterRoleAndWhy) {
  const auto explain = [&](System& system, const Datacenter& where) {
    const Explanation said = system.Explain(Spawn(where).value()).value();
    return said.datacenter + "|" + said.role + "|" + said.why;
  };
  System& host = cluster_.system(7);

  EXPECT_EQ(explain(ohio_, ohio_.In("frankfurt").OnRole("render")),
            "frankfurt|render|its spawn named this datacenter, and its spawn asked for this role");
  EXPECT_THAT(explain(ohio_, ohio_.In({.region = "eu"})),
              ::testing::MatchesRegex("dublin\\|\\|it was the nearest datacenter with the region "
                                      "\"eu\" and the kind \"reader\", at a round trip of 7.* ms"));
  EXPECT_THAT(explain(ohio_, ohio_.In({.region = "eu"}).OnRole("render")),
              HasSubstr("after the spawn had failed in dublin"));
  EXPECT_EQ(explain(host, host.OnRole("render")), "frankfurt|render|its spawn asked for this role");
}

TEST_F(DatacenterPlacementTest, NotesOfLocalActorsOutlastThoseOfManyThatHaveStopped) {
  System& host = cluster_.system(7);
  const Ref<ReaderApi> kept = Spawn(host.OnRole("render")).value();
  const Ref<ReaderApi> stopped = Spawn(host.OnRole("render")).value();
  ASSERT_TRUE(stopped.StopAndWait(1s).ok());

  for (int i = 0; i < 100; ++i) ASSERT_TRUE(Spawn(host.OnRole("render")).ok());

  EXPECT_EQ(host.Explain(kept)->role, "render");
  EXPECT_EQ(host.Explain(stopped)->role, "");
}

TEST_F(DatacenterPlacementTest, ADrainingDatacenterTakesNoSpawnsFromOthers) {
  ASSERT_TRUE(cluster_.DrainDatacenter("dublin").ok());
  ASSERT_TRUE(cluster_.DrainDatacenter("ohio").ok());
  cluster_.RunFor(1s);

  EXPECT_EQ(ReasonOf(Spawn(ohio_.In("dublin")).status()), Reason::kDcDraining);
  EXPECT_EQ(ReasonOf(Spawn(ohio_.In({.zone = "dublin-a"})).status()), Reason::kDcDraining);
  EXPECT_EQ(Place(ohio_.In(DatacenterChoice())), "frankfurt");
  EXPECT_EQ(Place(ohio_.In({.region = "us"})), "ohio");
  EXPECT_EQ(Place(ohio_.In("ohio")), "ohio");
}

TEST_F(DatacenterPlacementTest, ASpawnAcrossASilentCutFailsWithinTwoSeconds) {
  cluster_.CutBetween("ohio", "dublin");
  const Time cut = cluster_.clock().Now();

  const Status status = Spawn(ohio_.In("dublin")).status();

  EXPECT_LE(cluster_.clock().Now() - cut, 2s);
  EXPECT_TRUE(absl::IsUnavailable(status)) << status;
  EXPECT_EQ(ReasonOf(status), Reason::kDcUnreachable);
  cluster_.RunFor(30s);
  cluster_.Heal();
  cluster_.RunFor(3s);
  EXPECT_EQ(ReadersIn("dublin"), 0u);
  EXPECT_EQ(Place(ohio_.In("dublin")), "dublin");
}

TEST_F(DatacenterPlacementTest, TheNextDatacenterIsTriedIfTheSpawnHasNotRun) {
  for (int i = 0; i < 3; ++i) ASSERT_EQ(Place(ohio_.In({.region = "eu"})), "dublin");
  cluster_.RunFor(5s);

  cluster_.CutBetween("ohio", "dublin");
  EXPECT_EQ(Place(ohio_.In({.region = "eu"})), "frankfurt");

  cluster_.Heal();
  cluster_.RunFor(5s);
  EXPECT_EQ(ReadersIn("dublin"), 3u);
}

TEST_F(DatacenterPlacementTest, NoOtherDatacenterIsTriedIfTheSpawnMayHaveRun) {
  for (int i = 0; i < 6; ++i) ASSERT_TRUE(Spawn(ohio_.In("dublin")).ok());

  cluster_.CutOneWay("dublin", "ohio");
  const Status status = Spawn(ohio_.In({.region = "eu"})).status();

  EXPECT_TRUE(absl::IsDeadlineExceeded(status)) << status;
  EXPECT_EQ(ReasonOf(status), Reason::kDcUnreachable);
  EXPECT_EQ(ReadersIn("dublin"), 7u);
  EXPECT_EQ(ReadersIn("frankfurt"), 0u);
}

TEST_F(DatacenterPlacementTest, AGatewayThatHangsCostsNoSpawn) {
  cluster_.Pause(8);

  for (int i = 0; i < 6; ++i) EXPECT_EQ(Place(ohio_.In("dublin").OnNode("node-11")), "dublin");
}

TEST_F(DatacenterPlacementTest, EquallyLoadedDatacentersShareTheSpawns) {
  std::map<std::string, int> counts;

  for (int i = 0; i < 60; ++i) ++counts[Place(ohio_.In({.prefer = Prefer::kLeastLoaded}))];

  for (const char* name : {"ohio", "frankfurt", "dublin"}) EXPECT_GE(counts[name], 10) << name;
}

TEST_F(DatacenterPlacementTest, ABusyDatacenterIsAvoided) {
  const Ref<ReaderApi> busy = cluster_.system(8).Spawn<Reader>("busy", "b.csv").value();
  for (int round = 0; round < 600; ++round) {
    for (int i = 0; i < 200; ++i) (void)busy.Tell(std::string());
    cluster_.RunFor(10ms);
  }
  ASSERT_GE(cluster_.Datacenters(3).at(0).load, 15u);

  for (int i = 0; i < 4; ++i) {
    EXPECT_EQ(Place(ohio_.In({.region = "eu", .prefer = Prefer::kLeastLoaded})), "frankfurt");
  }
}

TEST(PlacementWithoutDatacentersTest, TheOwnClusterFitsEveryChoice) {
  TestCluster cluster({.kinds = {KindOf<Reader>()}});
  System& system = cluster.system(0);

  const auto reader = system.In({.region = "eu"}).Spawn<ReaderApi>("r", std::string("a.csv"));

  EXPECT_THAT(reader.value().Ask(std::string()).value(), HasSubstr("a.csv on"));
  EXPECT_THAT(system.Explain(*reader)->why, HasSubstr("the own cluster stands for each"));
}

TEST(PlacementWithoutDatacentersTest, SoDoesAProcessThatIsInNoCluster) {
  System system("alone");
  const Datacenter europe = system.In({.region = "eu"}).OnRole("render");
  EXPECT_TRUE(absl::IsNotFound(europe.Spawn<ReaderApi>("r", std::string()).status()));
  ASSERT_TRUE(system.HostActor<Reader>().ok());

  const auto reader = europe.Spawn<ReaderApi>("r", std::string("a.csv"));

  EXPECT_EQ(reader.value().Ask(std::string()).value(), "a.csv on alone");
  EXPECT_THAT(system.Explain(*reader)->why, HasSubstr("this process fits every choice"));
}

}  // namespace
}  // namespace quern::datacenter
