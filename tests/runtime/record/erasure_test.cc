// Erase() removes the content of a grain, and keeps it from coming back.

#include <sstream>
#include <string>

#include "erasure_rig.h"
#include "quern/channel/internal/parking.h"
#include "quern/channel/memory_durable_store.h"

namespace quern::erasure_test {

const auto kStoreName = [](const auto& store) { return store.param; };
INSTANTIATE_TEST_SUITE_P(, ErasureTest, ::testing::Values("Memory", "Sqlite", "Postgres", "Own"),
                         kStoreName);
INSTANTIATE_TEST_SUITE_P(, ErasureRowsTest, ::testing::Values("Memory", "Sqlite", "Postgres"),
                         kStoreName);
INSTANTIATE_TEST_SUITE_P(, ErasureRulesTest, ::testing::Values("Memory"), kStoreName);

TEST_P(ErasureTest, NoTableAndNoNewBackupHasTheContentOfAnyPart) {
  for (const int count : {1, 60}) {  // in the record, and as rows
    for (int key = 0; key < 3; ++key) {
      ASSERT_THAT(AskWithKey(1000 * count + key, Fill{kMarker, count}), IsOk());
    }
    StoreReplies(count, /*first=*/count);
    ASSERT_THAT(SetSchedule(user(), kMarker, When::After(2h), {.data = kMarker}), IsOk());
    ASSERT_THAT(user("8").Ask(Fill{"other"}), IsOk());
    ASSERT_THAT(Found(), HasSubstr("backup"));

    const StatusOr<Erased> erased = Erase(*system_, {"user", "7"});

    ASSERT_THAT(erased, IsOk());
    EXPECT_EQ(erased->schedules, 1);
    EXPECT_EQ(Found(), "");
    EXPECT_THAT(user().Ask(Show{}), IsOkAndHolds("0"));
    EXPECT_THAT(user("8").Ask(Show{}), IsOkAndHolds(HasSubstr("other")));
    EXPECT_THAT(EraseNow(), IsOk());
    EXPECT_EQ(Found(), "");
  }
}

TEST_P(ErasureTest, ALateRetryDoesNotBringTheDataBack) {
  Batch<Text> batch{{.stream = 5, .first = 1}};
  Codec<Text>::Encode({kMarker}, &batch.parcel.messages.emplace_back());
  ASSERT_THAT(user().Ask(batch), IsOk());
  for (int key = 0; key < 40; ++key) ASSERT_THAT(AskWithKey(key, Fill{kMarker}), IsOk());

  ASSERT_THAT(EraseNow(), IsOk());
  Start();

  for (int key = 0; key < 40; ++key) {
    EXPECT_THAT(AskWithKey(key, Fill{kMarker}), StatusIs(Code::kUnknown, HasSubstr("erased")));
  }
  EXPECT_EQ(user().Ask(batch).value().duplicates, 1);
  EXPECT_EQ(Found(), "");
  EXPECT_THAT(AskWithKey(40, Fill{"new"}), IsOkAndHolds("new"));
}

TEST_P(ErasureRowsTest, APatchedValueLosesItsRemovedBytes) {
  Batch<Text> batch{{.stream = 5, .first = 1}};  // its mark keeps the large value stored
  Codec<Text>::Encode({kMarker}, &batch.parcel.messages.emplace_back());
  ASSERT_THAT(user().Ask(batch), IsOk());

  ASSERT_THAT(EraseNow(), IsOk());

  EXPECT_EQ(Found(), "");
}

TEST_P(ErasureRowsTest, AJournalBeginsAnewAndKeepsCountingItsEvents) {
  for (int start = 0; start < 2; ++start) {  // with JSON, and with events behind the snapshot
    for (int i = 0; i < 2; ++i) ASSERT_THAT(diary().Ask(Fill{kMarker}), IsOk());
    ASSERT_THAT(Found(), HasSubstr("backup"));

    ASSERT_THAT(EraseNow("diary"), IsOk());

    EXPECT_EQ(Found(), "");
    EXPECT_THAT(diary().Ask(Show{}), IsOkAndHolds(start == 0 ? "2" : "5"));
    ASSERT_THAT(diary().Ask(Fill{"new"}), IsOk());
    Start();
    EXPECT_THAT(diary().Ask(Show{}), IsOkAndHolds(start == 0 ? "new3" : "new6"));
  }
}

TEST_P(ErasureRowsTest, ItSucceedsOnlyWhenALongDeletionHasEnded) {
  ASSERT_THAT(diary().Ask(Fill{kMarker, 5000}), IsOk());
  const Time deadline = SystemClock().Now() + kPatience;

  // The store continues in real time.
  for (Status erased; !(erased = EraseNow("diary")).ok();) {
    ASSERT_THAT(erased, StatusIs(Code::kDeadlineExceeded, HasSubstr("still hold its events")));
    ASSERT_LT(SystemClock().Now(), deadline);
  }

  EXPECT_EQ(Found(), "");
}

TEST_P(ErasureRowsTest, ItFailsWhileALaggingProjectionNeedsTheEvents) {
  MoveOffset(0);
  ASSERT_THAT(diary().Ask(Fill{kMarker, 3}), IsOk());

  for (const uint64_t position : {2, 3}) {
    EXPECT_THAT(EraseNow("diary"), StatusIs(Code::kDeadlineExceeded, HasSubstr("a projection")));
    EXPECT_THAT(diary().Ask(Show{}), IsOkAndHolds("3"));
    MoveOffset(position);
  }

  EXPECT_THAT(EraseNow("diary"), IsOk());
  EXPECT_EQ(Found(), "");
}

TEST_P(ErasureRulesTest, ARepetitionCompletesAnErasureThatACrashHasInterrupted) {
  bool has_crashed = true;
  for (int write = 1; has_crashed; ++write) {
    for (int key = 0; key < 30; ++key) {
      ASSERT_THAT(AskWithKey(100 * write + key, Fill{kMarker, 2}), IsOk());
    }
    ASSERT_THAT(SetSchedule(user(), "a", When::After(2h), {.data = kMarker}), IsOk());
    store_.CrashAt((write + 1) / 2, /*is_applied=*/write % 2 == 0);
    const Status first = EraseNow();
    has_crashed = store_.has_crashed();
    EXPECT_TRUE(!first.ok() || Found().empty());

    Start();

    EXPECT_THAT(EraseNow(), IsOk());
    EXPECT_EQ(Found(), "");
    EXPECT_THAT(AskWithKey(100 * write, Fill{kMarker, 2}), StatusIs(Code::kUnknown));
  }
}

TEST_P(ErasureRulesTest, AHandlerErasesItsOwnGrainAndMayStillSave) {
  ASSERT_THAT(AskWithKey(1, Fill{kMarker, 40}), IsOk());
  ASSERT_THAT(SetSchedule(user(), "a", When::After(1min), {.data = kMarker}), IsOk());

  EXPECT_THAT(AskWithKey(2, Leave{}), IsOk());
  system_->RunFor(2min);

  EXPECT_EQ(Found(), "");
  EXPECT_THAT(AskWithKey(2, Leave{}), IsOk()) << "its own reply is stored";
  EXPECT_THAT(user().Ask(Show{}), IsOkAndHolds("gone0"));
}

TEST_P(ErasureRulesTest, AHandlerThatHasWaitedStoresNeitherItsValueNorItsReply) {
  ASSERT_THAT(user().Ask(Fill{kMarker}), IsOk());
  Pending<std::string> late = [&] {
    const HeaderScope scope({{kIdempotencyKeyHeader, "1"}});
    return user().AskAsync(SaveLate{});
  }();
  system_->RunFor(100ms);

  ASSERT_THAT(EraseNow(), IsOk());
  late.Await().IgnoreError();
  system_->RunFor(1min);

  EXPECT_EQ(Found(), "");
  EXPECT_THAT(AskWithKey(1, SaveLate{}), StatusIs(Code::kUnknown, HasSubstr("erased")));
}

TEST_P(ErasureRulesTest, AllSchedulesOfTheGrainGoAndNoOthers) {
  for (int i = 0; i < 300; ++i) {
    ASSERT_THAT(SetSchedule(user(), std::to_string(i), When::After(2h)), IsOk());
  }
  ASSERT_THAT(SetSchedule(user("70"), "a", When::After(2h)), IsOk());

  EXPECT_EQ(Erase(*system_, {"user", "7"}).value().schedules, 300);

  EXPECT_EQ(ListSchedules(user()).value().size(), 0);
  EXPECT_EQ(ListSchedules(user("70")).value().size(), 1);
}

TEST_P(ErasureRulesTest, ItNeedsNeitherSchedulesNorAState) {
  Start(/*with_schedules=*/false);

  EXPECT_THAT(EraseNow(), IsOk());
  EXPECT_THAT(EraseNow("sink"), IsOk());
  EXPECT_EQ(ListStates(*catalog_, {.kind = "user"}).value().size(), 0);
}

TEST_P(ErasureRulesTest, ItFailsWhileItsSchedulesHaveNoHost) {
  ASSERT_THAT(SetSchedule(user(), "a", When::After(2h), {.data = kMarker}), IsOk());
  Start(/*with_schedules=*/false);

  EXPECT_THAT(EraseNow(), StatusIs(Code::kFailedPrecondition, HasSubstr("HostSchedules()")));
  Start();

  EXPECT_THAT(EraseNow(), IsOk());
  EXPECT_EQ(Found(), "");
}

TEST_P(ErasureTest, AnOlderBackupBringsNoErasedContentBackButANewerOneIsWhole) {
  const auto restore = [&](const std::string& backup) {
    store_.Crash();
    system_.reset();
    std::istringstream in(backup);
    ASSERT_THAT(ImportStates(in, *catalog_, {.replace = true}), IsOk());
    Start();
  };
  ASSERT_THAT(AskWithKey(1, Fill{kMarker, 40}), IsOk());
  ASSERT_THAT(user("8").Ask(Fill{"other", 0}), IsOk());
  ASSERT_THAT(SetSchedule(user(), "a", When::After(2h), {.data = kMarker}), IsOk());
  ASSERT_THAT(SetSchedule(user("8"), "a", When::After(2h)), IsOk());
  std::ostringstream older;
  ASSERT_THAT(ExportStates(*catalog_, older), IsOk());
  ASSERT_THAT(EraseNow(), IsOk());

  for (int repetition = 0; repetition < 2; ++repetition) restore(older.str());

  EXPECT_EQ(Found(), "");
  EXPECT_THAT(user("8").Ask(Show{}), IsOkAndHolds("other0"));
  EXPECT_EQ(ListSchedules(user("8")).value().size(), 1);
  ASSERT_THAT(user().Ask(Fill{"back", 0}), IsOk());
  ASSERT_THAT(SetSchedule(user(), "b", When::After(2h)), IsOk());
  std::ostringstream newer;
  ASSERT_THAT(ExportStates(*catalog_, newer), IsOk());
  restore(newer.str());
  EXPECT_THAT(user().Ask(Show{}), IsOkAndHolds("back0"));
  EXPECT_EQ(ListSchedules(user()).value().size(), 1);
}

TEST_P(ErasureRulesTest, ItFailsIfTheStoreOfParkedMessagesIsClosed) {
  auto& parking = system_->Service<durable::Parking>();
  const auto parked = MemoryDurableStore();
  parking.SetStore(parked);

  parking.Stop();

  EXPECT_THAT(EraseNow(), StatusIs(Code::kCancelled, HasSubstr("parked messages")));
}

TEST_P(ErasureRulesTest, WrongTargetsAreRefused) {
  EXPECT_THAT(EraseNow("usr"), StatusIs(Code::kNotFound, HasSubstr("erase usr/7")));
  EXPECT_THAT(EraseNow("quern.schedules"), StatusIs(Code::kInvalidArgument));
  EXPECT_THAT(Erase(*system_, {"user", ""}), StatusIs(Code::kInvalidArgument));
  EXPECT_THAT(Erase(*system_, {"user", "7"}, {.timeout = 0s}), StatusIs(Code::kInvalidArgument));
}

}  // namespace quern::erasure_test
