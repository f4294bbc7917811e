// Projections to a grain and into SQL.

#include <map>
#include <thread>

#include "quern/runtime/metrics.h"
#include "quern/testing/step_system.h"
#include "stores.h"

namespace quern::history_test {
namespace {

using ProjectionTest = StoreTest;
INSTANTIATE_TEST_SUITE_P(Stores, ProjectionTest, kAllStores, NameOfStore);

TEST_P(ProjectionTest, AGrainGetsEachEventOnceAndInOrderAndFilteredEventsMoveTheOffset) {
  const Projection tape = ToTape();
  PayAll("a", {1, 2});
  ASSERT_THAT(Ask("a", Note{"left out"}), IsOk());
  PayAll("b", {3});
  replies_to_lose = 2;

  ASSERT_THAT(tape.Start(*system_), IsOk());
  EXPECT_EQ(TapeOf(tape), "a1a2b3");
  Restart();
  ASSERT_THAT(tape.Start(*system_), IsOk());
  PayAll("a", {4});
  ASSERT_THAT(Ask("b", Note{"last"}), IsOk());

  EXPECT_EQ(TapeOf(tape), "a1a2b3a4");
  EXPECT_EQ(replies_to_lose, 0);
  EXPECT_EQ(tape.Progress(*system_)->front().offset, 8U);
  EXPECT_THAT(tape.Start(*system_), StatusIs(Code::kAlreadyExists));
}

TEST_P(ProjectionTest, AFailingEventIsRetriedUntilItIsSkippedAndTheLagIsAMetric) {
  const Projection tape = ToTape();
  PayAll("a", {1, 9, 2});
  ASSERT_THAT(tape.Start(*system_), IsOk());

  EXPECT_EQ(AwaitError(tape, "position 2 (event 2 of a): no nines").lag, 2U);
  EXPECT_EQ(system_->Metrics().Value(metric_names::kProjectionLag, "tape"), 2);
  EXPECT_EQ(system_->Metrics().Value(metric_names::kProjectionFailing, "tape"), 1);
  EXPECT_THAT(tape.Skip(*system_, 3), StatusIs(Code::kFailedPrecondition));
  ASSERT_THAT(tape.Skip(*system_, 2), IsOk());

  EXPECT_EQ(TapeOf(tape), "a1a2");
}

using ThrowingReceiverTest = StoreTest;
INSTANTIATE_TEST_SUITE_P(Stores, ThrowingReceiverTest, ::testing::Values("Memory"), NameOfStore);

TEST_P(ThrowingReceiverTest, AnExceptionOfTheReceiverHoldsUpNoEarlierEvent) {
  const Projection tape = ToTape();
  PayAll("a", {1, 2, 999, 3});

  ASSERT_THAT(tape.Start(*system_), IsOk());

  EXPECT_EQ(AwaitError(tape, "position 3 (event 3 of a)").lag, 2U);
}

TEST_P(ProjectionTest, APauseOutlastsARestartAndAnOffsetCanBeSet) {
  const Projection tape = ToTape();
  PayAll("a", {1, 2, 3});
  ASSERT_THAT(tape.Pause(*system_), IsOk());
  Restart();
  ASSERT_THAT(tape.Start(*system_), IsOk());

  EXPECT_THAT(tape.AwaitCaughtUp(*system_, 50ms),
              StatusIs(Code::kDeadlineExceeded, HasSubstr("3 events wait, and it is paused")));
  EXPECT_THAT(tape.SetOffset(*system_, 4), StatusIs(Code::kOutOfRange));
  EXPECT_THAT(tape.SetOffset(*system_, 1, /*source=*/1), StatusIs(Code::kOutOfRange));
  ASSERT_THAT(tape.SetOffset(*system_, 1), IsOk());
  ASSERT_THAT(tape.Resume(*system_), IsOk());
  EXPECT_EQ(TapeOf(tape), "a2a3");
  ASSERT_THAT(tape.Rebuild(*system_), IsOk());
  EXPECT_EQ(TapeOf(tape), "a2a3a1a2a3");
}

TEST_P(ProjectionTest, DeletedEventsStayForAProjectionThatIsBehindAndALaterOneStopsAtTheGap) {
  const Projection tape = ToTape();
  const Projection later = ToTape(OptionsOf("later"));
  ProjectionOptions careless = OptionsOf("careless");
  careless.passes_gaps = true;
  ASSERT_THAT(tape.Pause(*system_), IsOk());
  PayAll("b", {5});
  PayAll("a", {1, 2, 3});
  ASSERT_THAT(Ask("a", Trim{2}), IsOk());

  ASSERT_THAT(tape.Resume(*system_), IsOk());
  ASSERT_THAT(tape.Start(*system_), IsOk());
  EXPECT_EQ(TapeOf(tape), "b5a1a2a3");
  ASSERT_THAT(later.Start(*system_), IsOk());
  ASSERT_THAT(ToTape(careless).Start(*system_), IsOk());

  EXPECT_EQ(AwaitError(later, "positions 2 to 3 were deleted").offset, 1U);
  EXPECT_EQ(TapeOf(ToTape(careless), "careless"), "b5a3");
  ASSERT_THAT(later.SetOffset(*system_, 3), IsOk());
  EXPECT_EQ(TapeOf(later, "later"), "b5a3");
}

TEST_P(ProjectionTest, RemovingAProjectionFreesTheEventsThatWereKeptForIt) {
  const Projection tape = ToTape();
  ASSERT_THAT(tape.Pause(*system_), IsOk());
  PayAll("a", {1, 2});
  ASSERT_THAT(Ask("a", Trim{2}), IsOk());
  ASSERT_EQ(database_.Feed("account").events.size(), 2U);

  ASSERT_THAT(tape.Remove(*system_), IsOk());

  EXPECT_EQ(database_.Feed("account").events.size(), 0U);
  ASSERT_THAT(tape.Start(*system_), IsOk());
  AwaitError(tape, "positions 1 to 2 were deleted");
  EXPECT_THAT(tape.Remove(*system_), StatusIs(Code::kFailedPrecondition));
}

TEST_P(ProjectionTest, WritersThatDeleteTheirEventsAtOnceLoseNone) {
  const Projection tape = ToTape();
  ASSERT_THAT(tape.Resume(*system_), IsOk());
  ASSERT_THAT(tape.Start(*system_), IsOk());

  std::vector<std::jthread> writers;
  for (const char* key : {"a", "b", "c", "d", "e", "f"}) {
    writers.emplace_back([this, key] {
      for (int64_t cents = 1; cents <= 8; ++cents) {
        PayAll(key, {cents});
        EXPECT_THAT(Ask(key, Trim{99}), IsOk());
      }
    });
  }
  writers.clear();

  const std::string text = TapeOf(tape);
  std::map<char, std::string> by_key;
  for (size_t i = 0; i + 1 < text.size(); i += 2) by_key[text[i]] += text[i + 1];
  EXPECT_EQ(by_key.size(), 6U);
  EXPECT_THAT(by_key, ::testing::Each(::testing::Pair(::testing::_, "12345678")));
  EXPECT_EQ(database_.Feed("account").events.size(), 0U);
}

using SqlProjectionTest = StoreTest;
INSTANTIATE_TEST_SUITE_P(Stores, SqlProjectionTest, ::testing::Values("Sqlite", "Postgres"),
                         NameOfStore);

constexpr char kPaidRows[] = "SELECT count(*) || '/' || coalesce(sum(cents), 0) FROM paid";

TEST_P(SqlProjectionTest, StatementsCommitWithTheOffsetAndAFailingOneIsFoundAndSkipped) {
  const Projection table = ToTable();
  const std::string hostile = "x'); DROP TABLE paid; -- {schema} $1";
  PayAll(hostile, {1, 2, 3, 9, 4});
  ASSERT_THAT(table.Start(*system_), IsOk());

  EXPECT_EQ(AwaitError(table, "position 4 ").offset, 3U);
  EXPECT_EQ(database_.Sql(kPaidRows), "3/6");
  ASSERT_THAT(table.Skip(*system_, 4), IsOk());
  ASSERT_THAT(table.AwaitCaughtUp(*system_, kPatience), IsOk());

  EXPECT_EQ(database_.Sql(kPaidRows), "4/10");
  EXPECT_EQ(database_.Sql("SELECT max(account) FROM paid"), hostile);
}

TEST_P(SqlProjectionTest, TwoProjectorsRepeatNoEffectAndARebuildGivesTheSameTable) {
  const Projection table = ToTable();
  System second(
      {.name = "second", .workers = 1, .logger = &NullLogger(), .state_store = &database_.store()});
  ASSERT_THAT(table.Start(*system_), IsOk());
  ASSERT_THAT(table.Start(second), IsOk());

  for (int i = 0; i < 40; ++i) PayAll(std::to_string(i % 4), {1, 2});
  ASSERT_THAT(table.AwaitCaughtUp(*system_, kPatience), IsOk());
  EXPECT_EQ(database_.Sql(kPaidRows), "80/120");
  ASSERT_EQ(database_.Sql("UPDATE paid SET cents = 0"), "");
  ASSERT_THAT(table.Rebuild(second), IsOk());
  ASSERT_THAT(table.AwaitCaughtUp(*system_, kPatience), IsOk());

  EXPECT_EQ(database_.Sql(kPaidRows), "80/120");
}

TEST_P(SqlProjectionTest, AStaleProjectorCannotWrite) {
  const Projection table = ToTable();
  ASSERT_THAT(table.Pause(*system_), IsOk());
  const internal::ProjectionOffset seen = database_.Feed("account", "table").offset;
  ASSERT_THAT(table.Resume(*system_), IsOk());
  const internal::OffsetChange late{
      {"account", "table"}, seen.revision, seen, {{"INSERT INTO paid VALUES ('a', 1)"}}};

  auto moved =
      Begin<bool>([&](auto done) { database_.tables().MoveOffset(late, kPatience, done); });

  EXPECT_THAT(moved.get(), IsOkAndHolds(false));
  EXPECT_EQ(database_.Sql(kPaidRows), "0/0");
}

TEST_P(SqlProjectionTest, AFunctionThatThrowsOrCommitsHoldsTheProjectionUp) {
  const Projection wrong =
      ProjectToSql<Paid>(OptionsOf("wrong"), [](const Recorded<Paid>& paid, Sql& sql) {
        if (paid.number == 1) throw std::runtime_error("no luck");
        paid.number == 2 ? sql.Add(" commit") : sql.Add("SELECT $1", 1.5, true);
      });
  PayAll("a", {1, 2, 3});
  ASSERT_THAT(wrong.Start(*system_), IsOk());

  AwaitError(wrong, "no luck");
  ASSERT_THAT(wrong.Skip(*system_, 1), IsOk());
  AwaitError(wrong, "run in the transaction of its offset");
  ASSERT_THAT(wrong.Skip(*system_, 2), IsOk());
  AwaitError(wrong, "position 3 ");
}

TEST(SteppedProjectionTest, ItRunsInVirtualTimeAndStopsDuringItsRetries) {
  testing::StepSystem system;
  const Projection tape = ToTape();
  ASSERT_THAT(system.Host<Account>({.keep_events = true}), IsOk());
  ASSERT_THAT(system.Host<Tape>(), IsOk());
  ASSERT_THAT(tape(system), IsOk());
  ASSERT_THAT(system.Grain<AccountApi>("a").Ask(Pay{{1, 9}}), IsOk());

  EXPECT_THAT(tape.AwaitCaughtUp(system, 20s),
              StatusIs(Code::kDeadlineExceeded, HasSubstr("no nines")));
  const Time before = system.clock().Now();
  system.Stop();

  EXPECT_LT(system.clock().Now() - before, 100ms);
}

TEST(SteppedProjectionTest, ItFindsTheStoreOfItsKindAndRefusesWhatCannotWork) {
  MemoryStateCatalog own;
  testing::StepSystem system;
  ASSERT_THAT(system.Host<Account>({.state_store = &own.store(), .keep_events = true}), IsOk());
  ASSERT_THAT(system.Grain<AccountApi>("a").Ask(Pay{{1, 2}}), IsOk());
  ProjectionOptions empty_batches = OptionsOf("tape");
  empty_batches.batch_max = 0;

  EXPECT_EQ(ToTape().Progress(system)->front().lag, 2U);
  EXPECT_THAT(ToTable().Start(system),
              StatusIs(Code::kFailedPrecondition, HasSubstr("QUERN_DATA")));
  EXPECT_THAT(ToTape(OptionsOf("No Name")).Start(system), StatusIs(Code::kInvalidArgument));
  EXPECT_THAT(ToTape(empty_batches).Start(system), StatusIs(Code::kInvalidArgument));
}

}  // namespace
}  // namespace quern::history_test
