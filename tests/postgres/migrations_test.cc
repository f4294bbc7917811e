// A schema of an older version, before and after BeginRows(). That version opens only format 1.

#include "history_schema.h"
#include "quern/runtime/internal/state_row.h"
#include "quern/testing/internal/row_store_cases.h"
#include "server.h"

namespace quern::postgres::migrations_test {

using internal::RowOwner;
using internal::RowWrite;

class PostgresMigrationsTest : public ::testing::Test {
 protected:
  PostgresMigrationsTest() {
    server_.CreateOlderSchema(StateTablesScript() + HistoryTablesScript());
    EXPECT_EQ(
        server_.Sql("CREATE USER app PASSWORD 'pw'; GRANT USAGE ON SCHEMA quern TO app; GRANT "
                    "SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA quern TO app"),
        "");
  }

  std::unique_ptr<PostgresStateStore> OpenAsApp(const std::string& cluster = "default") {
    const std::string url = "postgres://app:pw@" + server_.address() + "/postgres";
    return PostgresStateStore::Open({.url = url, .cluster = cluster}).value();
  }
  static Status Step(StateStore& store) {
    return internal::AwaitCallback<Status>(
        [&](auto done) { store.row_store()->BeginRows(kPatience, done); });
  }
  std::string Format() { return server_.Sql("SELECT format FROM quern.store"); }

  Server server_;
  const RowWrite rows_{.changes = {{"p", "a", "1"}}};
};

TEST_F(PostgresMigrationsTest, ANewSchemaHasRowsAndAnotherFormat) {
  EXPECT_FALSE(server_.Open("?schema=new")->row_store()->has_older_format());
  EXPECT_EQ(server_.Sql("SELECT format FROM new.store"), "2");
}

TEST_F(PostgresMigrationsTest, AnOlderSchemaWorksAsItIsAndRefusesRows) {
  server_.Open();
  const auto store = OpenAsApp();
  const RowOwner owner(*store, {"k", "a"});

  EXPECT_FALSE(owner.claimed.keeps_rows);
  EXPECT_THAT(owner.TrySave({.data = "", .marks = {}, .rows = rows_}),
              StatusIs(Code::kFailedPrecondition));
  EXPECT_THAT(owner.TrySave({.data = "", .marks = {}, .json = "1", .events = {{.number = 1}}}),
              IsOk());
  EXPECT_EQ(owner.WakeUps() + server_.Sql("SELECT to_regclass('quern.grain_row')"), "");
  EXPECT_EQ(Format(), "1");

  const auto plain = OpenAsApp();
  EXPECT_EQ(server_.Sql("SELECT count(*) FROM quern.grain_json, quern.grain_event"), "1");
  EXPECT_THAT(Save(*plain, Claim(*plain, "a").claim, "plain"), IsOk());
  EXPECT_EQ(server_.Sql("SELECT count(*) FROM quern.grain_json"), "0");
}

TEST_F(PostgresMigrationsTest, RunningProcessesFollowTheStepOfAnotherRole) {
  const auto saver = OpenAsApp();
  const auto claimer = OpenAsApp();
  const auto waker = OpenAsApp();
  const auto eraser = OpenAsApp();
  RowOwner early(*saver, {"k", "a"});
  const RowOwner idle(*waker, {"k", "b"});

  ASSERT_THAT(Step(*server_.Open()), IsOk());

  early.Save(rows_, WallTime(1ms));
  const RowOwner next(*claimer, {"k", "a"});
  EXPECT_TRUE(next.claimed.keeps_rows);
  EXPECT_EQ(next.Text() + idle.WakeUps() + Format(), "a=1 k/a@1 2");
  EXPECT_THAT(Save(*eraser, next.claimed.claim, "plain"), IsOk());
  EXPECT_EQ(RowOwner(*claimer, {"k", "a"}).Text() + idle.WakeUps(), "");
}

TEST_F(PostgresMigrationsTest, ARoleWithoutTheRightGetsTheStatementThatGrantsIt) {
  const auto store = OpenAsApp();
  const Status refused = Step(*store);
  ASSERT_THAT(refused, StatusIs(Code::kPermissionDenied, HasSubstr("run: ")));
  EXPECT_FALSE(Claim(*store, "a").keeps_rows);
  const std::string message(refused.message());

  ASSERT_EQ(server_.Sql(message.substr(message.find("run: ") + 5)), "");

  EXPECT_THAT(Step(*store), IsOk());
  EXPECT_FALSE(store->row_store()->has_older_format());
}

TEST_F(PostgresMigrationsTest, StepsAtOnceNeedNoLockThatAWriterHolds) {
  const auto writer = server_.Connect();
  ASSERT_EQ(RunSql(*writer,
                   "BEGIN; LOCK quern.store, quern.grain_state, quern.grain_json, "
                   "quern.grain_event IN ROW EXCLUSIVE MODE"),
            "");
  std::vector<std::future<Status>> steps(6);

  for (auto& step : steps)
    step = std::async(std::launch::async, [this] { return Step(*server_.Open()); });

  for (auto& step : steps) EXPECT_THAT(step.get(), IsOk());
  EXPECT_EQ(Format(), "2");
}

TEST_F(PostgresMigrationsTest, TheFormatRisesWithTheStepOfTheLastCluster) {
  const auto other = OpenAsApp("other");
  ASSERT_THAT(Save(*other, Claim(*other, "a").claim, "x"), IsOk());

  ASSERT_THAT(Step(*server_.Open()), IsOk());
  EXPECT_EQ(Format(), "1");
  EXPECT_TRUE(Claim(*OpenAsApp(), "a").keeps_rows);
  EXPECT_FALSE(Claim(*other, "a").keeps_rows);

  ASSERT_THAT(Step(*other), IsOk());
  EXPECT_EQ(Format(), "2");
}

TEST_F(PostgresMigrationsTest, AnOlderVersionCannotListAClusterThatHasTakenTheStep) {
  Claim(*OpenAsApp("other"), "a");
  const auto store = server_.Open();

  ASSERT_THAT(Step(*store), IsOk());

  // That version lists these records, and ends with DATA_LOSS at marks that do not decode.
  EXPECT_EQ(
      server_.Sql(
          "SELECT encode(marks, 'escape') FROM quern.grain_state WHERE schema_version IS NOT NULL"),
      "rows");
  EXPECT_FALSE(internal::DecodeMarks("rows").has_value());
  EXPECT_THAT(store->ForEach("", kPatience,
                             [](const StoredState&) { return absl::InternalError("listed"); }),
              IsOk());
}

}  // namespace quern::postgres::migrations_test
