// The table in docs/operate/datacenters.md that says where a grain lives.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <stdexcept>
#include <string>
#include <vector>

#include "quern/quern.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/test_cluster.h"

namespace quern::testing {
namespace {

using namespace std::chrono_literals;

struct VisitsApi : Protocol<int64_t(int64_t)> {
  static constexpr std::string_view kKind = "visits";
};

struct Visits : Grain<VisitsApi> {
  StatusOr<int64_t> On(const int64_t& amount) { return total.SaveThen(*total += amount); }

  State<int64_t> total{this};
};

// Exists in each datacenter, and adds a visit to a grain of another kind.
struct DoorApi : Protocol<int64_t(std::string)> {
  static constexpr std::string_view kKind = "door";
};

struct Door : Grain<DoorApi> {
  StatusOr<int64_t> On(const std::string& key, Context& context) {
    return context.Grain<VisitsApi>(key).Ask(int64_t{1});
  }
};

class GrainScopesTest : public ::testing::Test {
 protected:
  // The rule gives the keys that begin with "eu" to that datacenter. "edge" hosts nothing.
  void Start(GrainScope scope) {
    scope_ = scope;
    cluster_.emplace(TestClusterOptions{
        .nodes = 2,
        .configure =
            [this](int, ClusterNodeOptions& node) {
              node.lease = 4s;
              node.log = LogLevel::kOff;
              node.home = [](const GrainId& id) {
                if (id.key == "malformed") throw std::runtime_error("no country");
                return id.key.starts_with("eu") ? "eu" : "";
              };
              if (node.datacenter == "edge") return;
              node.kinds = {KindOf<Visits>({.placement = {.scope = scope_}}),
                            KindOf<Door>({.placement = {.scope = GrainScope::kDatacenter}})};
            },
        .datacenters = {"eu", "us", "edge"}});
  }

  StatusOr<int64_t> Visit(std::string_view from, std::string_view key) {
    return cluster_->system(cluster_->NodesIn(from).back())
        .Grain<VisitsApi>(key)
        .Ask(int64_t{1}, 3s);
  }

  std::string PlaceOf(std::string_view key) {
    const std::optional<int> node = cluster_->NodeOf({"visits", key});
    return node.has_value() ? cluster_->DatacenterOf(*node) : "nowhere";
  }

  void Lose(std::string_view datacenter) {
    cluster_->CrashDatacenter(datacenter);
    cluster_->RunFor(6s);
  }

  GrainScope scope_ = GrainScope::kAutomatic;
  std::optional<TestCluster> cluster_;
};

TEST_F(GrainScopesTest, ByDefaultARuleFixesTheDatacenterAndOtherGrainsFailOver) {
  Start(GrainScope::kAutomatic);
  ASSERT_THAT(Visit("us", "eu-ann"), IsOkAndHolds(1));
  ASSERT_THAT(Visit("eu", "bob"), IsOkAndHolds(1));
  ASSERT_THAT(Visit("us", "bob"), IsOkAndHolds(2));
  ASSERT_EQ(PlaceOf("eu-ann") + " " + PlaceOf("bob"), "eu eu");

  Lose("eu");

  EXPECT_TRUE(absl::IsUnavailable(Visit("us", "eu-ann").status()));
  EXPECT_THAT(Visit("us", "bob"), IsOkAndHolds(3));
}

TEST_F(GrainScopesTest, ARuleThatThrowsFailsOneCall) {
  Start(GrainScope::kAutomatic);

  EXPECT_THAT(Visit("us", "malformed"),
              StatusIs(absl::StatusCode::kInvalidArgument,
                       ::testing::HasSubstr("the home rule threw: no country")));
  EXPECT_THAT(Visit("us", "eu-ann"), IsOkAndHolds(1));
}

TEST_F(GrainScopesTest, AGlobalKindFailsOverWithARuleToo) {
  Start(GrainScope::kGlobal);
  ASSERT_THAT(Visit("edge", "eu-ann"), IsOkAndHolds(1));
  ASSERT_EQ(PlaceOf("eu-ann"), "eu");

  Lose("eu");

  EXPECT_THAT(Visit("edge", "eu-ann"), IsOkAndHolds(2));
  EXPECT_EQ(PlaceOf("eu-ann"), "us");
}

TEST_F(GrainScopesTest, EachDatacenterHasItsOwnGrainOfALocalKindWhateverTheRuleSays) {
  Start(GrainScope::kDatacenter);

  EXPECT_THAT(Visit("eu", "eu-ann"), IsOkAndHolds(1));
  EXPECT_THAT(Visit("us", "eu-ann"), IsOkAndHolds(1));
  EXPECT_TRUE(absl::IsNotFound(Visit("edge", "eu-ann").status()));
}

TEST_F(GrainScopesTest, GrainsWithOneKeyInTwoDatacentersDoNotSupersedeEachOther) {
  Start(GrainScope::kGlobal);
  const auto enter = [this](std::string_view datacenter, const std::string& door) {
    System& system = cluster_->system(cluster_->NodesIn(datacenter).back());
    return system.Grain<DoorApi>(door).Ask(std::string("eu-hall"), 3s).status();
  };
  // The directory of "us" is ahead, so its doors get the higher epochs.
  for (int i = 0; i < 20; ++i) ASSERT_EQ(enter("us", "side-" + std::to_string(i)), Status());

  for (const char* door : {"a", "b", "c", "d", "e", "f"}) {
    for (const char* datacenter : {"eu", "us", "eu"}) EXPECT_EQ(enter(datacenter, door), Status());
  }
}

TEST_F(GrainScopesTest, ADatacenterWithoutTheKindClaimsForTheNearestOneThatHostsIt) {
  Start(GrainScope::kAutomatic);
  cluster_->SetRoundTrip("edge", "us", 10ms);
  cluster_->RunFor(1min);

  ASSERT_THAT(Visit("edge", "bob"), IsOkAndHolds(1));

  EXPECT_EQ(PlaceOf("bob"), "us");
}

TEST_F(GrainScopesTest, ActiveGrainsJoinIntoOneWhenTheirKindBecomesGlobal) {
  Start(GrainScope::kDatacenter);
  ASSERT_THAT(Visit("eu", "bob"), IsOkAndHolds(1));
  ASSERT_THAT(Visit("eu", "bob"), IsOkAndHolds(2));
  ASSERT_THAT(Visit("us", "bob"), IsOkAndHolds(1));
  const std::vector<int> old_nodes = {cluster_->NodesIn("eu").back(),
                                      cluster_->NodesIn("us").back()};

  scope_ = GrainScope::kGlobal;
  cluster_->Add("eu");
  cluster_->Add("us");
  ASSERT_THAT(cluster_->Settle(), IsOk());
  cluster_->RunFor(2s);

  EXPECT_THAT(cluster_->system(old_nodes[0]).Grain<VisitsApi>("bob").Ask(int64_t{1}),
              IsOkAndHolds(3));
  EXPECT_THAT(cluster_->system(old_nodes[1]).Grain<VisitsApi>("bob").Ask(int64_t{1}),
              IsOkAndHolds(4));
}

}  // namespace
}  // namespace quern::testing
