// Members whose wall clocks are wrong for a while, and are then corrected.

#include <map>

#include "map/replica.h"
#include "quern/gossip/replicated_map.h"
#include "sim_gossip.h"

namespace quern::gossip {
namespace {

using namespace std::chrono_literals;
using ::testing::Each;

class WrongClockTest : public SimGossip {
 protected:
  explicit WrongClockTest(uint64_t seed = 1) : SimGossip(seed) {}

  void Open(size_t count, const MapOptions& options = {}) {
    Form(count);
    for (size_t i = 0; i < count; ++i) maps_.push_back(at(i).OpenMap("m", options).value());
    Run(1s);
  }

  void Set(size_t index, const std::string& key, const std::string& value) {
    EXPECT_THAT(maps_[index].Set(key, value), IsOk());
    Run(100ms);
  }

  void Erase(size_t index, const std::string& key) {
    EXPECT_THAT(maps_[index].Erase(key), IsOk());
    Run(100ms);
  }

  // Returns the contents of each copy.
  Strings Copies() const {
    Strings copies;
    for (const ReplicatedMap<>& map : maps_) {
      std::string& text = copies.emplace_back();
      for (const std::string& key : map.Keys()) text += key + "=" + *map.Get(key) + " ";
    }
    return copies;
  }

  std::vector<ReplicatedMap<>> maps_;
};

// The parameter is the error of the clock, in hours.
class ClockErrorTest : public WrongClockTest, public ::testing::WithParamInterface<int> {
 protected:
  static Duration error() { return std::chrono::hours(GetParam()); }
};
INSTANTIATE_TEST_SUITE_P(Hours, ClockErrorTest, ::testing::Values(2, 48, -2, -48));

TEST_P(ClockErrorTest, WritesSpreadDuringAndAfterABriefError) {
  Open(3);
  Set(0, "erased", "old");

  clock(2).error = error();
  Set(2, "during", "c");
  Erase(2, "erased");
  Set(2, "shared", "c");
  Set(0, "shared", "a");
  EXPECT_THAT(Copies(), Each("during=c shared=a "));
  Run(20s);
  clock(2).error = 0s;
  Set(2, "after", "c");

  EXPECT_THAT(Copies(), Each("after=c during=c shared=a "));
}

TEST_P(ClockErrorTest, WritesSinceAWrongStartKeepTheirPlaceInTime) {
  clock(2).error = error();
  Open(3);
  Set(0, "erased", "old");
  Set(0, "earlier", "a");
  Set(2, "earlier", "c");
  Set(2, "later", "c");
  Set(0, "later", "a");
  Erase(2, "erased");
  Run(1min);
  EXPECT_GT(Problems(2, "clocks_differ"), 0);

  clock(2).error = 0s;
  Run(30s);

  EXPECT_THAT(Copies(), Each("earlier=c later=a "));
}

TEST_P(ClockErrorTest, AWriteAfterTheCorrectionDoesNotWaitForTheNextSync) {
  clock(2).error = error();
  Open(3, {.sync_interval = 1h});
  Set(0, "after", "a");
  Set(2, "during", "c");

  clock(2).error = 0s;
  Set(2, "after", "c");

  EXPECT_THAT(Copies(), Each("after=c during=c "));
}

TEST_P(ClockErrorTest, TwoMembersThatShareAnErrorLoseNoWrite) {
  Open(4);
  Set(0, "changed", "old");
  Set(0, "erased", "old");
  Set(0, "kept", "old");

  clock(2).error = clock(3).error = error();
  Set(2, "agreed", "c");
  Set(3, "agreed", "d");
  Set(2, "changed", "c");
  Erase(3, "erased");
  Run(20s);
  clock(2).error = clock(3).error = 0s;
  Run(1min);

  EXPECT_THAT(Copies(), Each("agreed=d changed=c kept=old "));
}

TEST_P(ClockErrorTest, AMemberThatIsCutOffKeepsItsErasuresThroughAnError) {
  Open(3);
  Set(0, "erased", "old");
  host(2).side = 1;
  Run(1min);
  Erase(2, "erased");

  clock(2).error = error();
  Run(1min);
  clock(2).error = 0s;
  fabric_.Heal();
  Run(6min);

  EXPECT_THAT(Copies(), Each(""));
}

TEST_P(ClockErrorTest, MetadataSpreadsAfterTheCorrection) {
  clock(1).error = error();
  Form(2);
  ASSERT_THAT(at(1).SetMetadata("load", 1), IsOk());
  Run(1s);

  clock(1).error = 0s;
  ASSERT_THAT(at(1).SetMetadata("load", 2), IsOk());
  Run(1s);

  for (const Member& member : at(0).Members()) {
    EXPECT_EQ(member.metadata.AsInt("load"), member.name == "b" ? 2 : 0);
  }
}

TEST_F(WrongClockTest, APeerThatIsAheadDoesNotDragOtherKeysBeyondTheLimit) {
  clock(1).error = 45min;
  clock(2).error = 90min;
  Open(3);

  Set(2, "far", "c");
  Set(1, "near", "b");

  EXPECT_THAT(Copies(), ElementsAre("near=b ", "far=c near=b ", "far=c near=b "));
}

TEST_F(WrongClockTest, AHolderCorrectsTheWritesOfAMemberThatHasGone) {
  clock(1).error = clock(2).error = 48h;
  Open(3);
  Set(2, "orphan", "c");
  maps_.pop_back();
  ASSERT_THAT(at(2).Leave(), IsOk());

  clock(1).error = 0s;
  Run(30s);

  EXPECT_THAT(Copies(), Each("orphan=c "));
}

TEST_F(WrongClockTest, ACorrectedWriteStillWinsOverThoseThatItHasReplaced) {
  clock(1).error = 30min;
  clock(2).error = 61min;
  Open(3);
  Set(2, "own", "first");
  Run(2min);  // the others accept it as it comes within the limit
  Set(1, "seen", "b");
  Set(2, "own", "second");
  Set(2, "seen", "c");
  maps_[1] = at(1).OpenMap("other").value();  // only b could have accepted the last two

  clock(2).error = 0s;
  Run(30s);

  EXPECT_THAT(Copies(), ElementsAre("own=second seen=c ", "", "own=second seen=c "));
}

TEST_F(WrongClockTest, TheSuccessorOfAMemberThatStartedAheadIsDialledAfterAPartition) {
  clock(1).error = clock(2).error = 48h;
  Form(3);
  for (const size_t index : {1, 2}) {
    ASSERT_THAT(at(index).Leave(), IsOk());
    Run(2s);
    ASSERT_THAT(TryAdd({}, AddressOf(index)).value()->Join({AddressOf(0)}), IsOk());
    Run(40s);
  }
  ASSERT_THAT(at(0).Leave(), IsOk());  // the seed would bring them together as well
  Run(2s);
  ASSERT_THAT(Names(at(3).Members()), ElementsAre("d", "e"));

  host(1).side = 1;
  Run(2min);
  fabric_.Heal();
  Run(6min);

  EXPECT_THAT(Names(at(3).Members()), ElementsAre("d", "e"));
}

// The parameter is the seed.
class RandomClocksTest : public ::testing::WithParamInterface<uint64_t>, public WrongClockTest {
 protected:
  RandomClocksTest() : WrongClockTest(GetParam()) {}

  Duration RandomError() {
    constexpr Duration kErrors[] = {0s, 0s, 0s, 30min, 90min, 48h, -30min, -90min, -48h};
    return kErrors[random_->Below(std::size(kErrors))];
  }
};
INSTANTIATE_TEST_SUITE_P(Seeds, RandomClocksTest, ::testing::Range<uint64_t>(1, 21));

TEST_P(RandomClocksTest, CopiesConvergeAndKeepTheLastWriteOfEachOwner) {
  constexpr size_t kMembers = 5;
  for (size_t i = 0; i < kMembers; ++i) clock(i).error = RandomError();
  Open(kMembers);
  std::map<std::string, std::string> owned;

  for (int i = 0; i < 300; ++i) {
    const size_t member = random_->Below(kMembers);
    const std::string key = std::to_string(member) + "." + std::to_string(random_->Below(4));
    if (random_->Below(10) == 0) clock(member).error = RandomError();
    if (random_->Below(4) == 0) {
      Erase(member, key);
      owned.erase(key);
    } else {
      Set(member, key, owned[key] = std::to_string(i));
    }
    Set(member, "shared", std::to_string(i));
  }
  for (size_t i = 0; i < kMembers; ++i) clock(i).error = 0s;
  Run(2min);
  EXPECT_THAT(Copies(), Each(Copies()[0]));
  Set(random_->Below(kMembers), "shared", owned["shared"] = "last");
  Run(31min);  // stamps that were 90 minutes ahead come within the limit

  std::string expected;
  for (const auto& [key, value] : owned) expected += key + "=" + value + " ";
  EXPECT_THAT(Copies(), Each(expected));
}

TEST_F(WrongClockTest, AWriteBeforeASuspensionDoesNotWinOverOneDuringIt) {
  Replica sleeper({{1}}, clock(0), 24h);
  Replica other({{2}}, clock(1), 24h);
  sleeper.CompareClocks(clock(1).WallNow());
  ASSERT_THAT(sleeper.Write("k", "before"), IsOk());
  Run(1s);
  const v1::MapEntries during = other.Write("k", "during").value();

  clock(0).error = clock(1).error = 2h;  // the monotonic clock has stood still
  ASSERT_TRUE(sleeper.CompareClocks(clock(1).WallNow()).has_value());

  EXPECT_THAT(sleeper.Merge(during.entries(0)), IsOkAndHolds(true));
}

}  // namespace
}  // namespace quern::gossip
