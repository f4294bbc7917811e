// Erase() in clusters whose control planes keep the states: other nodes, parked messages and datacenters.

#include <optional>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "../../../runtime/record/marker.h"
#include "quern/channel/internal/parking.h"
#include "quern/cluster/embedded_control_plane.h"
#include "quern/cluster_client.h"
#include "quern/cluster_node.h"
#include "quern/erase.h"
#include "quern/outbox.h"
#include "quern/runtime/call_headers.h"
#include "quern/runtime/header_scope.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/test_cluster.h"
#include "quern/testing/virtual_time.h"

namespace quern::erasure_test {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using testing::IsOk;
using testing::IsOkAndHolds;

struct Move {
  std::string street = {};
};
struct Post {
  std::string to = {};
};
struct Show {};
struct UserApi : Protocol<std::string(Move), void(Post), std::string(Show),
                          Confirmation(Batch<Move>), void(ScheduleTick)> {
  static constexpr std::string_view kKind = "user";
};
// It refuses all batches and ticks.
struct User : Grain<UserApi> {
  User() { address.ParkAfter(1s); }
  StatusOr<std::string> On(const Move& m) { return address.SaveThen(address->street = m.street); }
  Status On(const Post& m, Context& context) {
    address.Send(context.Grain<UserApi>(m.to), *address);
    return address.Save();
  }
  std::string On(const Show&) { return address->street; }
  Confirmation On(const Batch<Move>& batch) {
    return marks.Apply(batch, [](const Move&) { return absl::FailedPreconditionError("no"); });
  }
  Status On(const ScheduleTick&) { return absl::FailedPreconditionError("no"); }

  Marks marks;
  StateWithOutbox<Move, Move> address{this};
};

class ClusterErasureTest : public ::testing::Test {
 protected:
  // Starts two nodes: in one cluster, or one per datacenter.
  void Start(const std::vector<std::string>& datacenters) {
    const auto configure = [this](int, ClusterNodeOptions& node) {
      node.lease = 4s;
      node.log = LogLevel::kOff;
      node.kinds = {KindOf<User>({.placement = placement_, .keep_replies = 1min}), SchedulesKind()};
    };
    cluster_.emplace(testing::TestClusterOptions{
        .nodes = datacenters.empty() ? 2 : 1, .configure = configure, .datacenters = datacenters});
  }

  void ChangeTo(const GrainPlacement& placement) {
    placement_ = placement;
    for (int node : {0, 1}) ASSERT_THAT(cluster_->Stop(node), IsOk());
    for (int node : {0, 1}) cluster_->Restart(node);
    ASSERT_THAT(cluster_->Settle(), IsOk());
    cluster_->RunFor(20s);
  }

  Ref<UserApi> user(int node = 0, const char* key = "7") {
    return cluster_->system(node).Grain<UserApi>(key);
  }
  StatusOr<std::string> MoveWithKey() {
    const HeaderScope scope({{kIdempotencyKeyHeader, "1"}});
    return user().Ask(Move{kMarker});
  }
  StatusOr<Erased> EraseOn(int node) { return Erase(cluster_->system(node), {"user", "7"}); }

  bool Has(cluster::EmbeddedStore& store) {
    const auto plane = store.Connect("reader", *reader_);
    std::optional<std::string> all;
    plane->List(cluster::Table::kState, "", 1min, [&](const auto& records) {
      all.emplace();
      for (const cluster::Record& record : records.value()) *all += record.value;
    });
    for (int step = 0; step < 1000 && !all.has_value(); ++step) {
      cluster_->RunFor(1ms);
      reader_time_.RunFor(1ms);
    }
    return HasMarker(all.value());
  }

  // Returns the stores that have the marker.
  std::string Found() {
    std::string stores = Has(cluster_->global_store()) ? "global;" : "";
    for (const char* name : {"eu", "us"}) {
      if (Has(cluster_->store(name))) stores += std::string(name) + ";";
    }
    return stores;
  }

  std::vector<std::string> ParkedSources() {
    auto& parking = cluster_->system(0).Service<durable::Parking>();
    const auto entries = parking.List(std::string(durable::kParkedQueue), 1, 10, 1s);
    std::vector<std::string> sources;
    for (const durable::ParkedEntry& entry : entries.value()) sources.push_back(entry.source);
    return sources;
  }

  testing::VirtualTime reader_time_;
  const std::unique_ptr<testing::VirtualExecutor> reader_ = reader_time_.NewExecutor();
  GrainPlacement placement_;
  std::optional<testing::TestCluster> cluster_;
};

TEST_F(ClusterErasureTest, AnotherNodeErasesAGrainWithTheParkedMessagesFromAndForIt) {
  Start({});
  ASSERT_THAT(MoveWithKey(), IsOk());
  ASSERT_THAT(user().Ask(Post{"8"}), IsOk());
  ASSERT_THAT(user(0, "8").Ask(Post{"7"}), IsOk());
  ASSERT_THAT(user(0, "7 to user/8").Ask(Post{"70"}), IsOk());
  ASSERT_THAT(SetSchedule(user(), "a", When::After(1s), {.data = kMarker, .park_after = 1s}),
              IsOk());
  cluster_->RunFor(40s);
  ASSERT_EQ(ParkedSources().size(), 4);
  ASSERT_TRUE(Has(cluster_->store()));

  const StatusOr<Erased> erased = EraseOn(1 - cluster_->NodeOf({"user", "7"}).value());

  ASSERT_THAT(erased, IsOk());
  EXPECT_EQ(erased->parked_messages, 3);
  EXPECT_FALSE(erased->is_global);
  EXPECT_THAT(ParkedSources(), ElementsAre("outbox of user/7 to user/8 to user/70"));
  EXPECT_FALSE(Has(cluster_->store()));
  EXPECT_TRUE(absl::IsUnknown(MoveWithKey().status()));
}

TEST_F(ClusterErasureTest, AnExpiredReplyLeavesTheControlPlane) {
  Start({});
  ASSERT_THAT(MoveWithKey(), IsOk());
  ASSERT_THAT(user().Ask(Move{"elsewhere"}), IsOk());
  ASSERT_TRUE(Has(cluster_->store()));

  cluster_->RunFor(70s);

  EXPECT_FALSE(Has(cluster_->store()));
  EXPECT_THAT(user().Ask(Show{}), IsOkAndHolds("elsewhere"));
}

TEST_F(ClusterErasureTest, TheMirrorIsErasedWhenTheCallReturns) {
  placement_.home_state = HomeState::kMirrored;
  Start({"eu", "us"});
  ASSERT_THAT(MoveWithKey(), IsOk());
  cluster_->RunFor(1s);
  ASSERT_EQ(Found(), "global;eu;");

  EXPECT_TRUE(EraseOn(0).value().is_global);
  cluster_->CrashDatacenter("eu");
  cluster_->RunFor(30s);

  EXPECT_EQ(Found(), "");
  EXPECT_THAT(user(1).Ask(Show{}, 1min), IsOkAndHolds(""));
}

TEST_F(ClusterErasureTest, ItFailsWhileTheMirrorCannotBeWritten) {
  placement_.home_state = HomeState::kMirrored;
  Start({"eu", "us"});
  ASSERT_THAT(user().Ask(Move{kMarker}), IsOk());
  cluster_->RunFor(1s);
  cluster_->CutFromGlobalStore("eu");

  EXPECT_FALSE(EraseOn(0).ok());
  cluster_->Heal();
  cluster_->RunFor(1min);

  for (int node : {0, 1}) EXPECT_THAT(EraseOn(node), IsOk());
  EXPECT_EQ(Found(), "");
}

TEST_F(ClusterErasureTest, AFormerHolderErasesItsWorkingCopy) {
  placement_.home_state = HomeState::kMirrored;
  Start({"eu", "us"});
  ASSERT_THAT(user().Ask(Move{kMarker}), IsOk());
  ASSERT_THAT(cluster_->DrainDatacenter("eu"), IsOk());
  cluster_->RunFor(30s);
  ASSERT_THAT(user(1).Ask(Show{}), IsOkAndHolds(kMarker));

  ASSERT_THAT(EraseOn(1), IsOk());

  EXPECT_EQ(Found(), "");
  ASSERT_THAT(EraseOn(0), IsOk());
  ASSERT_THAT(cluster_->UndrainDatacenter("eu"), IsOk());
  ASSERT_THAT(cluster_->DrainDatacenter("us"), IsOk());
  cluster_->RunFor(30s);
  EXPECT_THAT(user().Ask(Move{"new"}), IsOkAndHolds("new"));
}

TEST_F(ClusterErasureTest, ItFailsUntilEachDatacenterHasAnsweredOrIsNamedAsDeleted) {
  placement_.home_state = HomeState::kMirrored;
  Start({"eu", "us"});
  ASSERT_THAT(user().Ask(Move{kMarker}), IsOk());
  ASSERT_THAT(cluster_->DrainDatacenter("eu"), IsOk());
  ASSERT_THAT(cluster_->Stop(0), IsOk());
  cluster_->RunFor(30s);

  EXPECT_THAT(EraseOn(1).status().ToString(), ::testing::HasSubstr("eu may keep a copy"));
  EXPECT_THAT(Erase(cluster_->system(1), {"user", "7"}, {.deleted_datacenters = {"eu"}}), IsOk());
  EXPECT_EQ(Found(), "eu;");
  cluster_->Restart(0);
  cluster_->RunFor(30s);

  EXPECT_THAT(EraseOn(1), IsOk());
  EXPECT_EQ(Found(), "");
}

TEST_F(ClusterErasureTest, TheFormerRecordOfAnotherDatacenterIsErased) {
  placement_.scope = GrainScope::kDatacenter;
  Start({"eu", "us"});
  ASSERT_THAT(user().Ask(Move{kMarker}), IsOk());
  ASSERT_THAT(EraseOn(1), IsOk());
  ASSERT_EQ(Found(), "eu;") << "each datacenter has a grain of its own";
  ChangeTo({.scope = GrainScope::kGlobal});
  ASSERT_THAT(user().Ask(Show{}), IsOkAndHolds(kMarker));
  ASSERT_THAT(cluster_->DrainDatacenter("eu"), IsOk());
  cluster_->RunFor(30s);

  ASSERT_THAT(EraseOn(1), IsOk());

  EXPECT_EQ(Found(), "");
}

TEST_F(ClusterErasureTest, TheRecordsOfEarlierPlacementsAreErased) {
  placement_.scope = GrainScope::kDatacenter;
  Start({"eu", "us"});
  ASSERT_THAT(user().Ask(Move{kMarker}), IsOk());
  ChangeTo({.scope = GrainScope::kGlobal, .home_state = HomeState::kMirrored});
  ASSERT_THAT(user().Ask(Show{}), IsOkAndHolds(kMarker));
  ChangeTo({.scope = GrainScope::kGlobal});

  for (int node : {0, 1}) ASSERT_THAT(EraseOn(node), IsOk());

  EXPECT_EQ(Found(), "");
  ChangeTo({.scope = GrainScope::kDatacenter});
  EXPECT_THAT(user().Ask(Show{}), IsOkAndHolds(""));
}

TEST(ErasureInAClientTest, ItIsRefusedAndChangesNothing) {
  const auto node =
      ClusterNode::Start({.cluster = "erasure", .kinds = {KindOf<User>()}, .log = LogLevel::kError})
          .value();
  const auto client =
      ClusterClient::Connect({.cluster = "erasure", .nodes = {node->Members().at(0).address}})
          .value();
  const auto user = client->Grain<UserApi>("7");
  ASSERT_THAT(user.Ask(Move{"Mill Lane"}), IsOk());

  EXPECT_THAT(
      Erase(client->system(), {"user", "7"}),
      testing::StatusIs(absl::StatusCode::kFailedPrecondition, ::testing::HasSubstr("on a node")));

  EXPECT_THAT(user.Ask(Show{}), IsOkAndHolds(::testing::HasSubstr("Mill Lane")));
}

}  // namespace quern::erasure_test
