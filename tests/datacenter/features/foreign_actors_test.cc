// Watches, requests and Refs between the actors of two datacenters.

#include <memory>
#include <string>
#include <vector>

#include "features_world.h"

namespace quern::testing::features::actors {

using namespace std::chrono_literals;
using absl::StatusCode;
using ::testing::ElementsAre;
using ::testing::IsEmpty;

struct Bump {};
struct RoomApi : Protocol<int(Bump)> {
  static constexpr std::string_view kKind = "room";
  using Arguments = int;
};
struct Room : Actor<RoomApi> {
  explicit Room(int start) : count(start) {}
  int On(const Bump&) { return ++count; }

  int count;
};

struct Guard {
  Ref<RoomApi> room;
};
struct Leave {
  Ref<RoomApi> room;
};
struct Visit {
  Ref<RoomApi> room;
};
struct GuardApi : Protocol<void(Guard), void(Leave), int(Visit)> {
  static constexpr std::string_view kKind = "guard";
};
struct Watcher : Actor<GuardApi> {
  explicit Watcher(std::shared_ptr<std::vector<std::string>> ends_in) : ends(std::move(ends_in)) {}

  Status On(const Guard& m, Context& context) { return context.Watch(*this, m.room); }
  void On(const Leave& m, Context& context) { context.Unwatch(m.room); }
  StatusOr<int> On(const Visit& m) { return m.room.Ask(Bump{}); }
  void On(const Terminated& m) { ends->push_back(m.node_lost ? "lost" : "stopped"); }

  const std::shared_ptr<std::vector<std::string>> ends;
};

// The room is on node 1 in "eu", and the watcher is in "us".
class ForeignActorsTest : public FeaturesTest {
 protected:
  static constexpr int kHost = 1;

  ForeignActorsTest() {
    Start({KindOf<Room>()});
    local_ = cluster_->system(kHost).Spawn<Room>("room", 0).value();
    watcher_ = In("us").Spawn<Watcher>("watcher", ends_).value();
    room_ = In("us").Find<RoomApi>("//eu/node-1/room").value();
  }

  Status Watch() { return watcher_.Ask(Guard{room_}); }
  bool EndsWithin(Duration limit) {
    return cluster_->RunUntil([this] { return !ends_->empty(); }, limit);
  }

  // Returns the frames that a node sends in a minute.
  uint64_t FramesPerMinuteOf(int node) {
    const remoting::Network& network = cluster_->datacenter_node(node)->cluster().network();
    const uint64_t before = network.stats().frames_sent;
    cluster_->RunFor(1min);
    return network.stats().frames_sent - before;
  }

  const std::shared_ptr<std::vector<std::string>> ends_ =
      std::make_shared<std::vector<std::string>>();
  Ref<RoomApi> local_;
  Ref<RoomApi> room_;
  Ref<GuardApi> watcher_;
};

TEST_F(ForeignActorsTest, FindTakesAnAddressOrTheNamesOfDatacenterAndNode) {
  EXPECT_EQ(In("asia").Find<RoomApi>(room_.path()).value().path(), room_.path());
  EXPECT_EQ(cluster_->system(0).Find<RoomApi>("//eu/node-1/room").value().path(), room_.path());
  EXPECT_EQ(cluster_->system(kHost).Find<RoomApi>("//eu/node-1/room").value(), local_);
  for (const char* path : {"//eu/node-1/hall", "//eu/node-3/room", "//mars/node-1/room"}) {
    EXPECT_THAT(In("us").Find<RoomApi>(path), StatusIs(StatusCode::kNotFound)) << path;
  }
  EXPECT_THAT(In("us").Find<RoomApi>("//eu/room"), StatusIs(StatusCode::kInvalidArgument));
}

TEST_F(ForeignActorsTest, FindInALostDatacenterFailsWithThatReason) {
  cluster_->IsolateDatacenter("eu");
  cluster_->RunFor(30s);

  EXPECT_EQ(ReasonOf(In("us").Find<RoomApi>("//eu/node-1/room").status()), Reason::kDcStale);
}

TEST_F(ForeignActorsTest, ARefInAMessageLeadsToAThirdDatacenter) {
  const Ref<GuardApi> watcher = In("asia").Find<GuardApi>("//us/node-3/watcher").value();
  const Ref<RoomApi> room = In("asia").InDatacenter("eu").Spawn<RoomApi>("hall", 40).value();

  EXPECT_THAT(watcher.Ask(Visit{room}), IsOkAndHolds(41));
  EXPECT_THAT(watcher.Ask(Guard{room}), IsOk());
  room.Stop();

  EXPECT_TRUE(EndsWithin(1s));
}

TEST_F(ForeignActorsTest, AWatchOutlastsARestartAndEndsWithAStop) {
  ASSERT_THAT(Watch(), IsOk());
  ASSERT_THAT(room_.Ask(Bump{}), IsOkAndHolds(1));

  ASSERT_THAT(room_.Restart(), IsOk());
  EXPECT_THAT(room_.Ask(Bump{}), IsOkAndHolds(1));
  EXPECT_FALSE(EndsWithin(1min));
  ASSERT_THAT(room_.StopAndWait(5s), IsOk());
  cluster_->RunFor(1min);

  EXPECT_THAT(*ends_, ElementsAre("stopped"));
}

TEST_F(ForeignActorsTest, AWatchEndsWhenTheNodeCrashes) {
  ASSERT_THAT(Watch(), IsOk());

  cluster_->Crash(kHost);
  ASSERT_THAT(cluster_->Settle(), IsOk());

  EXPECT_TRUE(EndsWithin(2s));
  EXPECT_THAT(*ends_, ElementsAre("lost"));
}

TEST_F(ForeignActorsTest, AWatchEndsWhenTheNodeIsEvictedAndNotBefore) {
  cluster_->Add("eu");
  ASSERT_THAT(cluster_->Settle(), IsOk());
  ASSERT_THAT(Watch(), IsOk());

  cluster_->Pause(kHost);
  EXPECT_FALSE(EndsWithin(15s));
  ASSERT_THAT(cluster_->Settle(), IsOk());

  EXPECT_TRUE(EndsWithin(3s));
  EXPECT_THAT(*ends_, ElementsAre("lost"));
}

TEST_F(ForeignActorsTest, AWatchEndsWhenTheDatacenterIsLost) {
  ASSERT_THAT(Watch(), IsOk());

  cluster_->IsolateDatacenter("eu");

  EXPECT_FALSE(EndsWithin(15s));
  EXPECT_TRUE(EndsWithin(10s));
  cluster_->Heal();
  local_.Stop();
  cluster_->RunFor(1min);
  EXPECT_THAT(*ends_, ElementsAre("lost"));
}

TEST_F(ForeignActorsTest, AWatchEndsWhenTheDatacenterIsRebuilt) {
  ASSERT_THAT(Watch(), IsOk());

  cluster_->RebuildDatacenter("eu");

  EXPECT_TRUE(EndsWithin(40s));
}

TEST_F(ForeignActorsTest, AWatchOfAnActorWhoseNodeIsGoneEndsAtOnce) {
  cluster_->Crash(kHost);
  ASSERT_THAT(cluster_->Settle(), IsOk());

  EXPECT_THAT(Watch(), IsOk());
  EXPECT_TRUE(EndsWithin(1s));
}

TEST_F(ForeignActorsTest, AnEndDuringACutIsReportedAfterIt) {
  ASSERT_THAT(Watch(), IsOk());

  cluster_->CutBetween("eu", "us");
  cluster_->RunFor(1s);
  local_.Stop();
  EXPECT_FALSE(EndsWithin(90s));
  cluster_->Heal();
  cluster_->RunFor(10s);

  EXPECT_THAT(*ends_, ElementsAre("stopped"));
}

TEST_F(ForeignActorsTest, AnOutageOfTheGlobalControlPlaneEndsNoWatch) {
  ASSERT_THAT(Watch(), IsOk());

  cluster_->StallGlobalStore();
  cluster_->RunFor(1min);
  cluster_->CutBetween("eu", "us");
  cluster_->RunFor(5s);
  cluster_->Heal();

  EXPECT_FALSE(EndsWithin(1min));
  local_.Stop();
  EXPECT_TRUE(EndsWithin(1s));
}

TEST_F(ForeignActorsTest, AWatchThatHasEndedCostsNoMessages) {
  ASSERT_THAT(Watch(), IsOk());
  cluster_->RunFor(10s);
  const uint64_t of_watcher = FramesPerMinuteOf(LastIn("us"));
  const uint64_t of_host = FramesPerMinuteOf(kHost);

  ASSERT_THAT(watcher_.Ask(Leave{room_}), IsOk());
  cluster_->RunFor(10s);

  EXPECT_LT(FramesPerMinuteOf(LastIn("us")) + 5, of_watcher);
  EXPECT_LT(FramesPerMinuteOf(kHost) + 5, of_host);
  EXPECT_THAT(*ends_, IsEmpty());
}

}  // namespace quern::testing::features::actors
