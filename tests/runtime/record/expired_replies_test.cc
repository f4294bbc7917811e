// Stored replies leave the store when they expire. erasure_test.cc names the stores.

#include "erasure_rig.h"

namespace quern::erasure_test {

TEST_P(ErasureTest, ExpiredRepliesGoWithoutAFurtherCall) {
  Start(/*with_schedules=*/false, /*keep_replies=*/1min);
  StoreReplies(40);
  system_->RunFor(55s);
  ASSERT_THAT(Found(), HasSubstr("backup"));

  system_->RunFor(15s);

  EXPECT_EQ(Found(), "");
  EXPECT_FALSE(
      Begin<StoredState>([&](auto done) { catalog_->Find({"user", "7"}, kPatience, done); })
          .get()
          ->exists);
  store_.CrashAt(1, /*is_applied=*/false);
  system_->RunFor(1h);
  EXPECT_FALSE(store_.has_crashed()) << "no further write follows";
}

TEST_P(ErasureTest, AnActivationRemovesTheRepliesThatAnEarlierProcessHasLeft) {
  Start(/*with_schedules=*/false, /*keep_replies=*/1min);
  StoreReplies(2);
  Start(/*with_schedules=*/false, /*keep_replies=*/0s);
  system_->RunFor(2min);

  ASSERT_THAT(user().Ask(Show{}), IsOk());
  system_->RunFor(2s);

  EXPECT_EQ(Found(), "");
}

TEST_P(ErasureRowsTest, RepliesExpireAfterARestartWithoutACallOfTheirGrain) {
  for (const bool with_schedules : {true, false}) {
    Start(with_schedules, /*keep_replies=*/1min);
    StoreReplies(40);
    Start(with_schedules, /*keep_replies=*/1min);
    ASSERT_THAT(Found(), HasSubstr("backup"));
    ASSERT_THAT(with_schedules ? Status() : user("other").Ask(Show{}).status(), IsOk());

    system_->RunFor(90s);

    EXPECT_EQ(Found(), "");
  }
}

}  // namespace quern::erasure_test
