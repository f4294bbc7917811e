// The results of calls when records are damaged, or when no node can host their kind.

#include <string>

#include "../../cluster/bad_values.h"
#include "ledger_cluster.h"
#include "quern/channels.h"
#include "quern/cluster/keys.h"
#include "quern/testing/control_plane_calls.h"

namespace quern::ledger {
namespace {

using namespace std::chrono_literals;
using cluster::BadValue, cluster::CasOutcome, cluster::Table;
using ::testing::HasSubstr;
using testing::IsOk, testing::IsOkAndHolds, testing::StatusIs;
using Code = absl::StatusCode;

class BadInputTest : public ::testing::Test {
 protected:
  std::string StateKeyOf(const std::string& key) const {
    return cluster::StateKey(cluster_.options.cluster, GrainId("ledger", key));
  }

  // Stores a list of eager grains for a process that is in no view, and starts a node that finds
  // it. Returns when the node has activated the grain of a last, good part of the list.
  std::unique_ptr<ClusterNode> StartWithAnEagerList(const std::string& first_part) {
    cluster::v1::StoreIncarnation store;
    cluster_.Start("first").reset();
    const std::string& name = cluster_.options.cluster;
    EXPECT_TRUE(store.ParseFromString(records_.Get(cluster::StoreIncarnationKey(name))->value));
    const cluster::KeySpace keys(name, store.id());
    records_.Create(keys.Key("eager_host", "gone"), first_part);
    records_.Create(keys.Key("eager", "gone") + ".0", first_part);
    records_.Create(keys.Key("eager", "gone") + ".1", ListOf("ledger", "listed"));
    const Channel<int> claimed(100);
    const auto watch = cluster_.plane().Watch(Table::kState, StateKeyOf("listed"),
                                              [&](const cluster::WatchEvent& event) {
                                                if (event.kind == cluster::WatchEvent::Kind::kPut)
                                                  claimed.TrySend(0);
                                              });
    cluster_.placement.relocation = Relocation::kEager;
    auto node = cluster_.Start("a");
    EXPECT_THAT(claimed.Receive(kPatience), IsOk());
    return node;
  }

  static std::string ListOf(const std::string& kind, const std::string& key) {
    cluster::v1::EagerGrains list;
    list.add_grains()->set_kind(kind);
    list.mutable_grains(0)->set_key(key);
    return list.SerializeAsString();
  }

  LedgerCluster cluster_;
  testing::ControlPlaneCalls records_{cluster_.plane()};
};

TEST_F(BadInputTest, ARoleWithoutASurvivorIsNamedUntilANodeHasItAgain) {
  cluster_.placement.role = "accounts";
  const auto plain = cluster_.Start("plain");
  cluster_.options.roles = {"accounts"};
  auto with_role = cluster_.Start("with-role");
  ASSERT_THAT(Add(*plain, "x", 1), IsOkAndHolds(1));

  with_role.reset();

  EXPECT_THAT(Add(*plain, "x", 1, 2s), StatusIs(Code::kUnavailable, HasSubstr("role accounts")));
  with_role = cluster_.Start("successor");
  EXPECT_THAT(Add(*plain, "x", 1), IsOkAndHolds(2));
}

TEST_F(BadInputTest, AStateWithTheHigherEpochOfAnotherClusterIsRefusedAndKept) {
  cluster::v1::GrainState foreign;
  foreign.mutable_epoch()->set_incarnation(uint64_t{1} << 62);
  foreign.set_data("theirs");
  records_.Create(StateKeyOf("x"), foreign.SerializeAsString(), Table::kState);
  const auto node = cluster_.Start("a");

  EXPECT_THAT(Add(*node, "x", 1, 2s),
              StatusIs(Code::kUnavailable, HasSubstr("stored epoch 0.4611686018427387904")));
  EXPECT_EQ(records_.Get(StateKeyOf("x"), Table::kState)->value, foreign.SerializeAsString());
}

TEST_F(BadInputTest, AnEagerListWithTheKindsOfAnotherClusterHoldsUpNoOtherGrain) {
  const auto node = StartWithAnEagerList(ListOf("theirs", "x"));

  EXPECT_THAT(Add(*node, "listed", 1), IsOkAndHolds(1));
  EXPECT_EQ(node->system().CountGrains(), 1);
}

class DamagedRecordTest : public BadInputTest, public ::testing::WithParamInterface<BadValue> {};
INSTANTIATE_TEST_SUITE_P(, DamagedRecordTest, ::testing::ValuesIn(cluster::BadValues()),
                         ::testing::PrintToStringParamName());

TEST_P(DamagedRecordTest, ADamagedStateFailsOnlyItsGrainAndIsNotOverwritten) {
  ASSERT_EQ(records_.Create(StateKeyOf("x"), GetParam().bytes, Table::kState).outcome,
            CasOutcome::kApplied);
  const auto node = cluster_.Start("a");

  EXPECT_THAT(
      Add(*node, "x", 1),
      StatusIs(Code::kDataLoss, HasSubstr("the record " + StateKeyOf("x") + " is not a state")));
  EXPECT_THAT(Add(*node, "y", 1), IsOkAndHolds(1));
  EXPECT_TRUE(records_.Get(StateKeyOf("x"), Table::kState)->value == GetParam().bytes);
}

TEST_P(DamagedRecordTest, TheRestOfADamagedEagerListIsRestored) {
  const auto node = StartWithAnEagerList(GetParam().bytes);

  EXPECT_THAT(Add(*node, "listed", 1), IsOkAndHolds(1));
  EXPECT_EQ(node->system().CountGrains(), 1);
}

}  // namespace
}  // namespace quern::ledger
