#include "network/epoch_guard.h"

#include <string>

#include <gtest/gtest.h>

#include "quern/runtime/internal/foreign_epoch.h"

namespace quern::internal {
namespace {

SenderStamp Stamp(const std::string& key, uint64_t counter) {
  return SenderStamp{GrainId("cart", key), Epoch{0, 1, 1, counter}, 0};
}

TEST(EpochGuardTest, MessagesOfASupersededActivationAreRefused) {
  EpochGuard guard;
  ASSERT_TRUE(guard.Check(Stamp("42", 7)).ok());

  const Status late = guard.Check(Stamp("42", 6));

  EXPECT_EQ(late.code(), absl::StatusCode::kAborted);
  EXPECT_EQ(ReasonOf(late), Reason::kStaleEpoch);
  EXPECT_EQ(late.message(), "message from cart/42 at epoch 0.1.1.6: superseded by epoch 0.1.1.7");
}

TEST(EpochGuardTest, EachDatacenterSupersedesOnlyItsOwnGrain) {
  EpochGuard guard;
  const auto from = [&guard](const char* datacenter, uint64_t counter) {
    SenderStamp stamp = Stamp("42", counter);
    MarkForeign(ForeignMark("here", datacenter), &stamp.epoch);
    return guard.Check(stamp);
  };

  EXPECT_EQ(from("east", 9), Status());
  EXPECT_EQ(from("west", 7), Status());
  EXPECT_EQ(from("here", 5), Status());
  EXPECT_EQ(from("west", 6).message(),
            "message from cart/42 at epoch 0.1.1.6: superseded by epoch 0.1.1.7");
}

TEST(EpochGuardTest, TheHighestEpochIsAcceptedRepeatedly) {
  EpochGuard guard;

  EXPECT_TRUE(guard.Check(Stamp("42", 7)).ok());
  EXPECT_TRUE(guard.Check(Stamp("42", 7)).ok());
}

TEST(EpochGuardTest, TheEpochsOfGrainsAreIndependent) {
  EpochGuard guard;
  ASSERT_TRUE(guard.Check(Stamp("42", 7)).ok());

  EXPECT_TRUE(guard.Check(Stamp("43", 1)).ok());
}

TEST(EpochGuardTest, SendersWithoutAnEpochAreAccepted) {
  EpochGuard guard;

  EXPECT_TRUE(guard.Check(SenderStamp{}).ok());
  EXPECT_TRUE(guard.Check(SenderStamp{GrainId(), Epoch{}, 12}).ok());
}

TEST(EpochGuardTest, RaiseRefusesOlderEpochs) {
  EpochGuard guard;
  EXPECT_TRUE(guard.Raise(GrainId("cart", "42"), Epoch{0, 1, 2, 1}));

  EXPECT_FALSE(guard.Raise(GrainId("cart", "42"), Epoch{0, 1, 1, 99}));
  EXPECT_FALSE(guard.Check(Stamp("42", 99)).ok());
  EXPECT_EQ(guard.Highest(GrainId("cart", "42")), (Epoch{0, 1, 2, 1}));
}

TEST(EpochGuardTest, GrainsWithOneHashKeepTheirOwnEpochs) {
  EpochGuard guard;
  const GrainId first("cart", "1");
  const GrainId second("cart", "2");

  guard.Raise({first, /*known_hash=*/42}, Epoch{.counter = 9});
  guard.Raise({second, /*known_hash=*/42}, Epoch{.counter = 3});

  EXPECT_EQ(guard.Highest({first, 42}).counter, 9U);
  EXPECT_EQ(guard.Highest({second, 42}).counter, 3U);
}

TEST(EpochGuardTest, AGrainThatKeepsSendingOutlastsAScan) {
  EpochGuard guard(1024);
  for (int i = 0; i < 20'000; ++i) {
    ASSERT_TRUE(guard.Check(Stamp(std::to_string(i), 7)).ok());
    if (i % 16 != 0) continue;
    ASSERT_EQ(guard.Check(Stamp("busy", i == 0 ? 7 : 6)).ok(), i == 0) << i;
  }

  guard.Shrink(256);

  EXPECT_FALSE(guard.Check(Stamp("busy", 6)).ok());
  EXPECT_TRUE(guard.Highest(GrainId("cart", "19000")).IsZero());
}

TEST(EpochGuardTest, AFullTableForgetsTheLeastRecentlyUsedGrain) {
  EpochGuard guard(16);  // one grain a shard
  for (int i = 0; i < 1000; ++i) {
    ASSERT_TRUE(guard.Check(Stamp(std::to_string(i), 7)).ok());
    ASSERT_FALSE(guard.Check(Stamp(std::to_string(i), 6)).ok()) << "the newest is remembered";
  }

  int remembered = 0;
  for (int i = 0; i < 1000; ++i) {
    remembered += guard.Highest(GrainId("cart", std::to_string(i))).IsZero() ? 0 : 1;
  }
  EXPECT_EQ(remembered, 16);
}

}  // namespace
}  // namespace quern::internal
