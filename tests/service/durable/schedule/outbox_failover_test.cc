// The outbox of a mirrored grain, which continues from a copy that lags: as a state machine, and in
// simulated datacenters.

#include <algorithm>
#include <optional>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "grains.h"
#include "outbox/lanes.h"
#include "quern/runtime/internal/hex.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/random.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/test_cluster.h"

namespace quern::schedule_test {
namespace {

using namespace std::chrono_literals;
using outbox::Era;
using outbox::Lanes;
using outbox::LanesRecord;
using ::testing::ElementsAre;
using ::testing::IsEmpty;
using testing::IsOk;
using testing::IsOkAndHolds;
using testing::StatusIs;

// One sender and one receiver. The wall clock stands still, so it separates no numbers.
class InheritedLanesTest : public ::testing::Test {
 protected:
  InheritedLanesTest() { Activate({}, Era{1, 1}); }

  void Activate(const LanesRecord& record, std::optional<Era> era) {
    lanes_.emplace(++random_stream_, era);
    ASSERT_THAT(lanes_->Load(record), IsOk());
  }

  LanesRecord Save(const std::vector<std::string>& messages = {}) {
    for (const std::string& message : messages) lanes_->Push({{to_, message}}, WallTime());
    LanesRecord record = lanes_->BeginWrite();
    lanes_->OnWritten();
    return record;
  }

  void Deliver() {
    for (const Lanes::Send& send : lanes_->Next(Time())) {
      const Confirmation answer = marks_.ApplyEncoded(send.parcel, [&](std::string_view message) {
        applied_.emplace_back(message);
        return absl::OkStatus();
      });
      EXPECT_EQ(lanes_->OnAnswer(send.to, send.lane, answer, Time()), Lanes::Event::kNone);
    }
  }

  void DeliverAll() {
    for (int i = 0; i < 100 && !lanes_->empty(); ++i) {
      Deliver();
      Save();
    }
    EXPECT_TRUE(lanes_->empty());
  }

  const outbox::Address to_{"k", "a", "t"};
  uint64_t random_stream_ = 0;
  std::optional<Lanes> lanes_;
  Marks marks_;
  std::vector<std::string> applied_;
};

TEST_F(InheritedLanesTest, ANewMessageIsNotMistakenForOneOfALostSave) {
  const LanesRecord copy = Save({"copied"});
  Save({"lost"});
  DeliverAll();

  Activate(copy, Era{2, 1});
  Save({"new"});
  DeliverAll();

  EXPECT_THAT(applied_, ElementsAre("copied", "lost", "new"));
}

TEST_F(InheritedLanesTest, AGrainThatIsNoLongerMirroredInheritsTheCopy) {
  const LanesRecord copy = Save({"copied"});
  Save({"lost"});
  DeliverAll();

  Activate(copy, std::nullopt);
  Activate(Save({"new"}), std::nullopt);
  DeliverAll();

  EXPECT_THAT(applied_, ElementsAre("copied", "lost", "new"));
}

TEST_F(InheritedLanesTest, OnlyANewEraTakesAnotherMark) {
  for (const uint64_t term : {1, 1, 1, 2, 2, 2}) {
    Activate(Save({"m"}), Era{term, 1});
    Save({"n"});
    DeliverAll();
    EXPECT_EQ(marks_.size(), term);
  }
}

TEST_F(InheritedLanesTest, MessagesBehindInheritedOnesCountAndAreDiscarded) {
  Activate(Save({"old"}), Era{2, 1});
  Save(std::vector<std::string>(kWindowDefault - 1, "new"));

  EXPECT_EQ(lanes_->stats().unconfirmed, kWindowDefault);
  EXPECT_THAT(lanes_->Fits({{to_, "more"}}), StatusIs(absl::StatusCode::kResourceExhausted));
  EXPECT_EQ(lanes_->Discard(to_.receiver(), Time()), kWindowDefault);
}

TEST_F(InheritedLanesTest, AVersionWithoutErasSendsEachMessageOnceAfterADrain) {
  Activate(Save({"old"}), Era{2, 1});
  LanesRecord stored = Save({"new"});
  Deliver();
  Deliver();
  ASSERT_THAT(applied_, ElementsAre("old"));

  stored.era.reset();
  stored.inherited.reset();
  stored.lanes.at(0).changes.clear();
  Activate(stored, std::nullopt);
  DeliverAll();

  EXPECT_THAT(applied_, ElementsAre("old", "new"));
}

TEST_F(InheritedLanesTest, ARecordOfAVersionWithoutErasIsInherited) {
  Activate({}, std::nullopt);
  const LanesRecord copy = Save({"copied"});
  Save({"lost"});
  DeliverAll();

  Activate(copy, Era{2, 1});
  Save({"new"});
  DeliverAll();

  EXPECT_THAT(applied_, ElementsAre("copied", "lost", "new"));
}

TEST_F(InheritedLanesTest, StoredBytesDoNotChange) {
  const std::string bytes = quern::internal::BytesOfHex(
      "080210091a1f0a090a016b1201611a0174120a080310041a016d1a016e1a060801100718092204080510062804");
  LanesRecord record;
  ASSERT_THAT(Codec<LanesRecord>::Decode(bytes, &record), IsOk());

  Activate(record, Era{5, 6});
  std::string written;
  Codec<LanesRecord>::Encode(Save(), &written);
  DeliverAll();

  EXPECT_EQ(written, bytes);
  EXPECT_THAT(applied_, ElementsAre("m", "n"));
  EXPECT_EQ(marks_.size(), 2);
}

TEST_F(InheritedLanesTest, AMalformedChangeOfStreamIsRefused) {
  for (const outbox::StreamChange& change :
       {outbox::StreamChange{0, 7, 9}, {2, 7, 9}, {3, 7, 9}, {1, 7, 0}, {1, 7, 10}}) {
    const LanesRecord record{2, 9, {{to_, {3, 4, {"m", "n"}}, {change}}}};

    EXPECT_THAT(Lanes(1).Load(record), StatusIs(absl::StatusCode::kDataLoss));
  }
}

// Messages are numbered in the order of their saves, also across lost ones.
TEST_F(InheritedLanesTest, RandomFailoversApplyEachSurvivingMessageOnceAndInOrder) {
  struct Saved {
    LanesRecord record;
    std::vector<std::string> messages;  // of this save and all before it
  };
  for (uint64_t seed = 1; seed <= 500 && !HasFailure(); ++seed) {
    const std::unique_ptr<Random> random = SeededRandom(seed);
    Era era{1, 1};
    Activate({}, era);
    marks_ = {};
    applied_.clear();
    std::vector<Saved> saves = {{Save(), {}}};  // the copy is one of these
    for (int step = 100; step < 200; ++step) {
      const uint64_t choice = random->Below(8);
      if (choice < 4) {
        saves.push_back({Save({std::to_string(step)}), saves.back().messages});
        saves.back().messages.push_back(std::to_string(step));
      } else if (choice < 6) {
        Deliver();
      } else {
        if (choice == 7) {
          saves = {saves[random->Below(saves.size())]};
          ++(random->Below(2) == 0 ? era.home_term : era.incarnation);
        }
        Activate(saves.back().record, era);
      }
    }
    DeliverAll();

    EXPECT_EQ(std::ranges::adjacent_find(applied_, std::greater_equal()), applied_.end()) << seed;
    EXPECT_TRUE(std::ranges::includes(applied_, saves.back().messages)) << seed;
  }
}

// Refuses all batches while `*open` is false.
struct GatedBook : Book {
  explicit GatedBook(const bool* is_open) : open(is_open) {}
  using Book::On;
  StatusOr<Confirmation> On(const Batch<Sold>& batch) {
    if (!*open) return absl::UnavailableError("the book is closed");
    return Book::On(batch);
  }

  const bool* open;
};

// A mirrored till in the west sends to a book in the east.
class OutboxFailoverTest : public ::testing::Test {
 protected:
  static constexpr int kWest = 0;
  static constexpr int kEast = 1;
  static constexpr Duration kMirrorEvery = 5s;

  OutboxFailoverTest()
      : cluster_({.nodes = 1,
                  .kinds = {KindOf<Till>({.placement = {.home_state = HomeState::kMirrored}}),
                            KindOf<GatedBook>({}, &open_), SchedulesKind()},
                  .configure =
                      [](int /*node*/, ClusterNodeOptions& options) {
                        options.system.logger = &NullLogger();
                        options.mirror_every = kMirrorEvery;
                      },
                  .datacenters = {"west", "east"}}) {
    EXPECT_THAT(Booked(), IsEmpty());
  }

  Ref<TillApi> till(int node) { return cluster_.system(node).Grain<TillApi>("t"); }
  std::vector<int64_t> Booked() {
    return cluster_.system(kEast).Grain<BookApi>("main").Ask(GetSales{}).value()["t"];
  }

  // Leaves the first sale unconfirmed in the copy, which lacks the second. The book has both.
  void SellTwiceAndCrash() {
    open_ = false;
    ASSERT_THAT(till(kWest).Ask(Sell{}), IsOkAndHolds(1));
    cluster_.RunFor(2 * kMirrorEvery);
    cluster_.CutFromGlobalStore("west");
    ASSERT_THAT(till(kWest).Ask(Sell{}), IsOkAndHolds(2));
    open_ = true;
    cluster_.RunFor(6s);
    ASSERT_THAT(Booked(), ElementsAre(1, 2));
    cluster_.CrashDatacenter("west");
    open_ = false;
  }

  bool open_ = true;
  testing::TestCluster cluster_;
};

TEST_F(OutboxFailoverTest, AMessageInTheCopyIsNotAppliedAgain) {
  SellTwiceAndCrash();
  cluster_.RunFor(1min);

  open_ = true;
  ASSERT_THAT(till(kEast).Ask(GetCount{}), IsOkAndHolds(1));
  cluster_.RunFor(1min);

  EXPECT_THAT(Booked(), ElementsAre(1, 2));
}

TEST_F(OutboxFailoverTest, ANewMessageIsNotDroppedAsARepetition) {
  SellTwiceAndCrash();
  cluster_.RunFor(1min);

  ASSERT_THAT(till(kEast).Ask(Sell{}), IsOkAndHolds(2));
  open_ = true;
  cluster_.RunFor(1min);

  EXPECT_THAT(Booked(), ElementsAre(1, 2, 2));
}

TEST_F(OutboxFailoverTest, ADatacenterWithANewControlPlaneInheritsTheCopy) {
  SellTwiceAndCrash();
  cluster_.RebuildDatacenter("west");
  cluster_.Heal();
  ASSERT_THAT(cluster_.Settle(), IsOk());
  cluster_.RunFor(1min);

  ASSERT_THAT(till(kWest).Ask(Sell{}), IsOkAndHolds(2));
  open_ = true;
  cluster_.RunFor(1min);

  EXPECT_THAT(Booked(), ElementsAre(1, 2, 2));
}

TEST_F(OutboxFailoverTest, TheFirstMessageDoesNotWaitForTheGlobalStore) {
  ASSERT_THAT(till(kWest).Ask(GetCount{}), IsOk());
  cluster_.RunFor(2s);
  cluster_.StallGlobalStore();

  EXPECT_THAT(till(kWest).Ask(Sell{}, 100ms), IsOkAndHolds(1));
  cluster_.Heal();

  EXPECT_TRUE(cluster_.RunUntil([&] { return Booked() == UpTo(1); }));
}

TEST_F(OutboxFailoverTest, AMessageWhoseNodeCrashesBeforeItsWakeUpIsStoredArrivesWithoutACall) {
  ASSERT_THAT(till(kWest).Ask(GetCount{}), IsOk());
  cluster_.RunFor(2s);
  open_ = false;
  cluster_.CutFromGlobalStore("west");
  ASSERT_THAT(till(kWest).Ask(Sell{}), IsOk());
  cluster_.Crash(kWest);
  cluster_.Heal();
  cluster_.Restart(kWest);
  open_ = true;

  cluster_.RunFor(2min);

  const std::vector<int64_t> booked = Booked();
  EXPECT_EQ(booked, UpTo(till(kWest).Ask(GetCount{}).value()));
}

TEST_F(OutboxFailoverTest, ACopyWhoseEntryHasFailedIsWokenInTheSuccessor) {
  ASSERT_THAT(till(kWest).Ask(GetCount{}), IsOk());
  cluster_.RunFor(2s);
  open_ = false;
  cluster_.CutFromGlobalStore("west");
  ASSERT_THAT(till(kWest).Ask(Sell{}), IsOk());
  cluster_.RunFor(6s);
  cluster_.Heal();
  cluster_.RunFor(3s);
  cluster_.CrashDatacenter("west");
  open_ = true;

  cluster_.RunFor(2min);

  EXPECT_EQ(Booked(), UpTo(1));
}

// The last sale fits only after one of the new stream is confirmed, which waits for a write.
TEST_F(OutboxFailoverTest, ASaveThatWaitsForRoomLetsTheNewStreamBegin) {
  open_ = false;
  ASSERT_THAT(till(kWest).Ask(Sell{}), IsOk());
  cluster_.RunFor(2 * kMirrorEvery);
  cluster_.CrashDatacenter("west");
  cluster_.RunFor(1min);
  // The wake-up entry has activated the till, which now pauses between its tries at the closed book.
  ASSERT_THAT(cluster_.system(kEast).Deactivate(till(kEast)), IsOk());
  const Sell large{.padding = 200'000};
  ASSERT_THAT(till(kEast).Ask(large), IsOk());
  ASSERT_THAT(till(kEast).Ask(large), IsOk());

  open_ = true;
  EXPECT_THAT(till(kEast).Ask(large), IsOk());
  cluster_.RunFor(1min);

  EXPECT_EQ(Booked(), UpTo(4));
}

}  // namespace
}  // namespace quern::schedule_test
