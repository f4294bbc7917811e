#include <filesystem>
#include <future>
#include <string>
#include <vector>

#include "quern/runtime/internal/sqlite_state_file.h"
#include "quern/testing/state_store_conformance.h"
#include "state_file.h"

namespace quern::testing {

INSTANTIATE_TYPED_TEST_SUITE_P(Sqlite, StateStoreConformance, StateFile);

namespace {

using quern::internal::AwaitCallback;
using quern::internal::RowOwner;
using quern::internal::RowWrite;
using ::testing::HasSubstr;

class SqliteRowsTest : public ::testing::Test, public StateFile {
 protected:
  RowOwner Own() const { return {*store, {"rows", "a"}}; }

  const RowWrite one_row_{.changes = {{"p", "a", "1"}}};
};

TEST_F(SqliteRowsTest, AnOlderFileIsMigratedAtItsOpening) {
  Own().Save({});
  MakeOlder();

  Reopen();

  RowOwner owner = Own();
  EXPECT_EQ(owner.claimed.snapshot.data, "saved");
  owner.Save(one_row_, WallTime());
  EXPECT_EQ(owner.Text() + owner.WakeUps() + Sql("PRAGMA user_version"), "a=1 rows/a@0 2");
}

TEST_F(SqliteRowsTest, AnOlderFileIsExportedWithoutAChange) {
  Own().Save({});
  MakeOlder();
  std::string listed;

  const Status read = quern::internal::ReadSqliteKind(path, "rows", [&](const StoredState& state) {
    listed += state.snapshot.data;
    return absl::OkStatus();
  });

  EXPECT_EQ(read, Status());
  EXPECT_EQ(listed + Sql("PRAGMA user_version"), "saved1");
}

TEST_F(SqliteRowsTest, AFailedMigrationChangesNothingAndCanBeRepeated) {
  MakeOlder();
  ASSERT_EQ(Sql("CREATE TABLE grain_row (own)"), "");

  EXPECT_THAT(SqliteStateStore::Open({.path = path}).status().ToString(),
              HasSubstr("grain_row already exists"));

  EXPECT_EQ(Sql("DROP TABLE grain_row; PRAGMA user_version"), "1");
  EXPECT_EQ(SqliteStateStore::Open({.path = path}).status(), Status());
}

TEST_F(SqliteRowsTest, AFileWithRowsAndAnOlderNumberIsRefused) {
  store.reset();
  Sql("PRAGMA user_version = 1");

  EXPECT_THAT(SqliteStateStore::Open({.path = path}).status().ToString(),
              HasSubstr("user_version = 2"));
}

TEST_F(SqliteRowsTest, ARowThatFailsUndoesItsWholeSave) {
  RowOwner owner = Own();
  owner.Save(one_row_);
  Sql("CREATE UNIQUE INDEX refuses ON grain_row (data)");
  const RowWrite twice{{{"p"}}, {{"p", "b", "2"}, {"p", "c", "2"}}};

  EXPECT_TRUE(absl::IsUnavailable(
      owner.TrySave({.data = "new", .marks = {}, .rows = twice, .wake_at = WallTime()}).status()));

  EXPECT_EQ(owner.Text() + owner.WakeUps(), "a=1 ");
  EXPECT_EQ(Own().claimed.snapshot.data, "saved");
}

TEST_F(SqliteRowsTest, AReadDoesNotWaitForTheSavesBeforeIt) {
  const RowOwner owner = Own();
  std::string order;

  // Both calls are queued on the store's thread, so they are taken together.
  AwaitCallback<bool>([&](auto done) {
    store->BeginRun(RowOwner::kTimeout, [&, done](const auto&) {
      store->Save(owner.claimed.claim, {}, RowOwner::kTimeout, [&, done](const auto&) {
        order += "save";
        done(true);
      });
      store->row_store()->ReadWakeUps({}, RowOwner::kTimeout,
                                      [&](const auto&) { order += "read "; });
    });
  });
  store.reset();

  EXPECT_EQ(order, "read save");
}

TEST_F(SqliteRowsTest, OneChangeAmongAMillionRowsWritesTwoPages) {
  std::vector<quern::internal::StoredRow> rows(1'000'000, {"p", "", "1"});
  for (size_t i = 0; i < rows.size(); ++i) rows[i].key = std::to_string(i);
  RowOwner owner = Own();
  owner.Save(RowWrite{.changes = std::move(rows)}, WallTime());
  ASSERT_EQ(Sql("PRAGMA wal_checkpoint(TRUNCATE); SELECT count(*) FROM grain_row"), "1000000");

  owner.Save(RowWrite{.changes = {{"p", "5", "2"}}}, WallTime());

  EXPECT_EQ(owner.Text({"p", "5", "50"}), "5=2 50=1 ");
  EXPECT_EQ(std::filesystem::file_size(path + "-wal") / std::stoul(Sql("PRAGMA page_size")), 2U);
}

TEST_F(SqliteRowsTest, ARetiredOrDeletedRecordLeavesNoRows) {
  RowOwner owner = Own();
  owner.Save(one_row_, WallTime());
  store->Retire(owner.TryClear().value());
  RowOwner(*store, {"rows", "b"}).Save(one_row_);

  EXPECT_EQ(Sql("SELECT group_concat(key) FROM grain_state"), "b");
  EXPECT_EQ(Sql("DELETE FROM grain_state; SELECT count(*) FROM grain_row"), "0");
}

}  // namespace
}  // namespace quern::testing
