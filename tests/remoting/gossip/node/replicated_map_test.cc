#include "quern/gossip/replicated_map.h"

#include "map/replica.h"
#include "quern/testing/fake_clock.h"
#include "sim_gossip.h"

namespace quern::gossip {
namespace {

using namespace std::chrono_literals;

class ReplicatedMapTest : public SimGossip {
 protected:
  void Open(size_t count, const MapOptions& options = {}) {
    Form(count);
    for (size_t i = 0; i < count; ++i) maps_.push_back(at(i).OpenMap("m", options).value());
  }

  std::string Dump(size_t index) {
    std::string text;
    for (const std::string& key : maps_[index].Keys())
      text += key + "=" + *maps_[index].Get(key) + " ";
    return text;
  }

  std::vector<ReplicatedMap<>> maps_;
};

TEST_F(ReplicatedMapTest, WritesAndErasuresSpreadAtOnce) {
  Open(3, {.sync_interval = 1h});
  Run(1s);

  EXPECT_THAT(maps_[0].Set("x", "1"), IsOk());
  EXPECT_THAT(maps_[0].Set("y", ""), IsOk());
  EXPECT_EQ(Dump(0), "x=1 y= ");
  Run(50ms);
  EXPECT_THAT(maps_[1].Erase("x"), IsOk());
  Run(50ms);

  for (size_t i = 0; i < 3; ++i) EXPECT_EQ(Dump(i), "y= ");
  EXPECT_THAT(maps_[2].Get("x"), StatusIs(Code::kNotFound));
  EXPECT_EQ(maps_[2].size(), 1);
}

TEST_F(ReplicatedMapTest, TheLastWriteWinsAfterAPartitionAndErasedKeysStayErased) {
  Open(4);
  EXPECT_THAT(maps_[0].Set("old", "1"), IsOk());
  Run(1s);
  host(2).side = host(3).side = 1;
  Run(1min);

  EXPECT_THAT(maps_[0].Set("both", "first"), IsOk());
  EXPECT_THAT(maps_[0].Erase("old"), IsOk());
  Run(1s);
  EXPECT_THAT(maps_[3].Set("both", "second"), IsOk());
  Run(2min);
  fabric_.Heal();
  Run(6min);

  for (size_t i = 0; i < 4; ++i) EXPECT_EQ(Dump(i), "both=second ") << i;
}

TEST_F(ReplicatedMapTest, RandomWritesConvergeDespiteLoss) {
  Open(20);
  fabric_.faults() = {.loss = 0.1, .duplication = 0.1, .jitter = 20ms};

  for (int i = 0; i < 500; ++i) {
    ReplicatedMap<>& map = maps_[random_->Below(20)];
    const std::string key = std::to_string(random_->Below(30));
    EXPECT_THAT(random_->Below(4) == 0 ? map.Erase(key) : map.Set(key, std::to_string(i)), IsOk());
    Run(1ms * random_->Below(3));
  }
  Run(40s);

  EXPECT_GT(maps_[0].size(), 10);
  for (size_t i = 1; i < 20; ++i) EXPECT_EQ(Dump(i), Dump(0)) << i;
}

TEST_F(ReplicatedMapTest, ANewMemberFetchesAMapThatIsLargerThanAMessage) {
  Open(1);
  for (int i = 0; i < 600; ++i) {
    EXPECT_THAT(maps_[0].Set(std::to_string(i), std::string(10000, 'v')), IsOk());
  }
  Run(1s);
  Form(2);  // these do not open the map

  auto waited = AddJoined().OpenMap("m").value();
  EXPECT_THAT(waited.Sync(), IsOk());
  EXPECT_EQ(waited.size(), 600);
  const auto unasked = AddJoined().OpenMap("m").value();
  Run(1s);
  EXPECT_EQ(unasked.size(), 600);
  EXPECT_THAT(at(0).OpenMap("other")->Sync(), StatusIs(Code::kNotFound));
}

TEST_F(ReplicatedMapTest, OnChangeReportsPresentKeysAndThenChanges) {
  Form(2);
  auto here = at(0).OpenMap<int>("m").value();
  auto there = at(1).OpenMap<int>("m").value();
  EXPECT_THAT(here.Set("x", 1), IsOk());
  Strings seen;
  const Registration watching = here.OnChange([&](const std::string& key, StatusOr<int> value) {
    seen.push_back(key + "=" + std::to_string(value.value_or(-1)));
  });

  for (const int value : {2, 2}) {
    Run(1s);
    EXPECT_THAT(there.Set("y", value), IsOk());
  }
  EXPECT_THAT(there.Erase("x"), IsOk());
  Run(1min);

  EXPECT_THAT(seen, ElementsAre("x=1", "y=2", "x=-1"));
}

TEST_F(ReplicatedMapTest, TheErrorOfAFullMapNamesTheShareOfErasedKeys) {
  Open(1);
  ReplicatedMap<>& map = maps_[0];
  const std::string largest(limits::kMapValueBytesMax, 'v');
  for (const char* key : {"a", "b"}) {
    ASSERT_THAT(map.Set(key, "v"), IsOk());
    ASSERT_THAT(map.Erase(key), IsOk());
  }

  Status set;
  for (int i = 0; set.ok() && i < 1000; ++i) set = map.Set(std::to_string(i), largest);

  EXPECT_THAT(
      set, StatusIs(Code::kResourceExhausted,
                    HasSubstr("erased keys (2) take 258 bytes until their tombstone_retention")));
}

TEST_F(ReplicatedMapTest, LimitsAndMistakesAreNamed) {
  Open(1);
  ReplicatedMap<>& map = maps_[0];
  const std::string largest(limits::kMapValueBytesMax, 'v');

  EXPECT_THAT(at(0).OpenMap("m"), StatusIs(Code::kAlreadyExists));
  EXPECT_THAT(at(0).OpenMap(""), StatusIs(Code::kInvalidArgument));
  EXPECT_THAT(at(0).OpenMap("n", {.sync_interval = 0s}), StatusIs(Code::kInvalidArgument));
  EXPECT_THAT(map.Set("", "v"), StatusIs(Code::kInvalidArgument));
  EXPECT_THAT(map.Set("k", largest + "v"), StatusIs(Code::kInvalidArgument, HasSubstr("65537")));
  Status set;
  for (int i = 0; set.ok() && i < 1000; ++i) set = map.Set(std::to_string(i), largest);
  EXPECT_THAT(set, StatusIs(Code::kResourceExhausted, HasSubstr("33554432")));
  EXPECT_THAT(map.Erase("0"), IsOk());
  maps_.clear();
  auto again = at(0).OpenMap("m").value();
  at(0).Halt();
  EXPECT_THAT(again.Set("k", "v"), StatusIs(Code::kUnavailable));
}

TEST(ReplicaTest, AWriteWinsOverOneItHasSeenEvenIfItsClockIsBehind) {
  testing::FakeClock slow_clock;
  testing::FakeClock fast_clock;
  Replica slow({{1}}, slow_clock, 1h);
  Replica fast({{2}}, fast_clock, 1h);
  fast_clock.AdvanceBy(10min);
  const v1::MapEntries first = fast.Write("k", "first").value();

  EXPECT_THAT(slow.Merge(first.entries(0)), IsOkAndHolds(true));
  EXPECT_THAT(fast.Merge(slow.Write("k", "second")->entries(0)), IsOkAndHolds(true));
  EXPECT_THAT(slow.Merge(first.entries(0)), IsOkAndHolds(false));
  EXPECT_EQ(*fast.Find("k"), "second");
  EXPECT_EQ(fast.Differences(slow.Digest(0)).entries_size(), 0);

  fast_clock.AdvanceBy(2h);
  EXPECT_THAT(slow.Merge(fast.Write("k", "future")->entries(0)),
              StatusIs(Code::kFailedPrecondition));
}

TEST(ReplicaTest, ATombstoneExpiresAndIsNotTakenBack) {
  testing::FakeClock clock;
  Replica replica({{1}}, clock, 1h);
  const v1::MapDigest empty = replica.Digest(0);
  const v1::MapEntries erased = replica.Write("k", std::nullopt).value();
  replica.DropExpiredTombstones();
  EXPECT_EQ(replica.Differences(empty).entries_size(), 1);

  clock.AdvanceBy(61min);
  replica.DropExpiredTombstones();
  EXPECT_THAT(replica.Merge(erased.entries(0)), IsOkAndHolds(false));

  EXPECT_EQ(replica.Digest(0).SerializeAsString(), empty.SerializeAsString());
}

}  // namespace
}  // namespace quern::gossip
