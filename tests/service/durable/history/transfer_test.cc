// Exports and imports of histories.

#include <sstream>

#include "quern/runtime/state_transfer.h"
#include "stores.h"

namespace quern::history_test {
namespace {

using TransferTest = StoreTest;
INSTANTIATE_TEST_SUITE_P(Stores, TransferTest, kAllStores, NameOfStore);

std::string ExportOf(Database& database) {
  std::ostringstream out;
  EXPECT_THAT(ExportStates(database.catalog(), out), IsOk());
  return out.str();
}

StatusOr<ImportedStates> ImportInto(StateCatalog& to, const std::string& bytes,
                                    bool replace = false) {
  std::istringstream in(bytes);
  return ImportStates(in, to, {.replace = replace});
}

TEST_P(TransferTest, EventsJsonPositionsAndOffsetsSurviveInEachStore) {
  const Projection tape = ToTape();
  Restart(database_, /*keeps_json=*/true);
  ASSERT_THAT(tape.Start(*system_), IsOk());
  PayAll("a", {1, 2});
  ASSERT_EQ(TapeOf(tape), "a1a2");
  Restart(database_, /*keeps_json=*/true);
  PayAll("b", {3});
  ASSERT_THAT(Ask("b", Trim{1}), IsOk());
  PayAll("a", {4});
  const std::string bytes = ExportOf(database_);

  for (const char* kind : {"Memory", "Sqlite", "Postgres"}) {
    SCOPED_TRACE(kind);
    Database target(kind);
    EXPECT_EQ(ImportInto(target.catalog(), bytes).value().written, 3U);
    Restart(target, /*keeps_json=*/true);
    const QueryOptions query{.where = {{"digits", Is::kEqual, 124}}};
    EXPECT_EQ((Query<AccountApi, Balance>(*system_, query).value().rows.size()), 1U);
    EXPECT_THAT(Ask("a", Replay{}), IsOkAndHolds(124));
    PayAll("b", {5});
    EXPECT_THAT(Ask("b", List{}), IsOkAndHolds("2;"));
    EXPECT_THAT(tape.Start(*system_), IsOk());
    EXPECT_EQ(TapeOf(tape), "a1a2b3a4b5");
    system_.reset();
  }
}

TEST_P(TransferTest, AKindWithEventsIsReplacedAsAWholeOrRefused) {
  PayAll("a", {1});
  PayAll("a", {2});
  const std::string bytes = ExportOf(database_);
  PayAll("a", {3});
  PayAll("b", {4});
  Restart();

  EXPECT_THAT(ImportInto(database_.catalog(), bytes),
              StatusIs(Code::kFailedPrecondition, HasSubstr("replace")));
  EXPECT_EQ(ImportInto(database_.catalog(), bytes, /*replace=*/true).value().written, 1U);

  EXPECT_THAT(Ask("a", Pay{{5}}), IsOkAndHolds(125));
  EXPECT_THAT(Ask("b", List{}), IsOkAndHolds(""));
  EXPECT_EQ(database_.Feed("account").last, 3U);
  Restart();
  ASSERT_THAT(DeleteState(database_.catalog(), {"account", "a"}), IsOk());
  EXPECT_EQ(database_.Feed("account").events.size(), 0U);
}

TEST_P(TransferTest, AMarkWithANameOfHalfAMegabyteSurvives) {
  std::string name = "quern.replies,";
  for (size_t i = 0; name.size() < 512 << 10; ++i) name += static_cast<char>(i);
  const StateSnapshot state{"value", 1, {{name, 7}}};
  Database source("Memory");
  ASSERT_THAT(source.Save(source.Claim("a").claim, state), IsOk());

  ASSERT_THAT(ImportInto(database_.catalog(), ExportOf(source)), IsOk());

  EXPECT_TRUE(database_.Claim("a").snapshot.marks == state.marks);
  EXPECT_TRUE(ExportOf(database_) == ExportOf(source));
}

using SqlTransferTest = StoreTest;
INSTANTIATE_TEST_SUITE_P(Stores, SqlTransferTest, ::testing::Values("Sqlite", "Postgres"),
                         NameOfStore);

TEST_P(SqlTransferTest, ARestoredProjectionWaitsForARebuildBecauseItsTablesAreMissing) {
  const Projection table = ToTable();
  Database target("Sqlite");
  PayAll("a", {1, 2});
  ASSERT_THAT(table.Start(*system_), IsOk());
  ASSERT_THAT(table.AwaitCaughtUp(*system_, kPatience), IsOk());
  ASSERT_THAT(CopyStates(database_.catalog(), target.catalog()), IsOk());
  Restart(target);

  EXPECT_THAT(table.Start(*system_), IsOk());
  AwaitError(table, "comes from a backup");
  EXPECT_THAT(table.Rebuild(*system_), IsOk());
  EXPECT_THAT(table.AwaitCaughtUp(*system_, kPatience), IsOk());

  EXPECT_EQ(target.Sql("SELECT sum(cents) FROM paid"), "3");
  system_.reset();
}

}  // namespace
}  // namespace quern::history_test
