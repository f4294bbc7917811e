// The opening of a schema from before rows. The version that has made it opens only format 1.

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

  StatusOr<std::unique_ptr<PostgresStateStore>> OpenAsApp(PostgresStateStoreOptions options = {
                                                              .url = ""}) {
    options.url = "postgres://app:pw@" + server_.address() + "/postgres";
    return PostgresStateStore::Open(options);
  }
  // Saves a state as that version has.
  void SaveAsOlderVersion(const std::string& cluster) {
    EXPECT_EQ(server_.Sql("INSERT INTO quern.grain_state VALUES ('" + cluster +
                          "', 'k', 'a', 1, 0, 0, decode(repeat('00', 32), 'hex'), '', 'old')"),
              "");
  }
  static std::string Listed(PostgresStateStore& store) {
    std::string listed;
    const auto list = [&](const StoredState& state) {
      listed += state.snapshot.data;
      return absl::OkStatus();
    };
    EXPECT_THAT(store.ForEach("", kPatience, list), IsOk());
    return listed;
  }
  std::string Format() { return server_.Sql("SELECT format FROM quern.store"); }

  Server server_;
  const RowWrite rows_{.changes = {{"p", "a", "1"}}};
};

TEST_F(PostgresMigrationsTest, ANewSchemaHasTheLatestFormat) {
  server_.Open("?schema=new");

  EXPECT_EQ(server_.Sql("SELECT format FROM new.store"), "2");
}

TEST_F(PostgresMigrationsTest, OtherRolesGetRowsWithTheRightsThatTheyHad) {
  SaveAsOlderVersion("default");

  server_.Open();

  const auto store = OpenAsApp().value();
  RowOwner owner(*store, {"k", "a"});
  EXPECT_EQ(owner.claimed.snapshot.data, "old");
  owner.Save(rows_, WallTime(1ms));
  EXPECT_EQ(owner.Text() + owner.WakeUps() + Format(), "a=1 k/a@1 2");
}

TEST_F(PostgresMigrationsTest, AReaderListsAnOlderSchemaWithoutAChange) {
  SaveAsOlderVersion("default");

  const auto store = OpenAsApp({.url = "", .creates_tables = false, .only_reads = true}).value();

  EXPECT_EQ(Listed(*store) + Format() + server_.Sql("SELECT to_regclass('quern.grain_row')"),
            "old1");
}

TEST_F(PostgresMigrationsTest, ARoleWithoutTheRightGetsTheStatementThatGrantsIt) {
  EXPECT_THAT(OpenAsApp({.url = "", .creates_tables = false}),
              StatusIs(Code::kNotFound, HasSubstr("start a node")));
  const Status refused = OpenAsApp().status();
  ASSERT_THAT(refused, StatusIs(Code::kPermissionDenied, HasSubstr("run: ")));
  EXPECT_EQ(Format(), "1");
  const std::string message(refused.message());

  ASSERT_EQ(server_.Sql(message.substr(message.find("run: ") + 5)), "");

  EXPECT_THAT(OpenAsApp(), IsOk());
  EXPECT_EQ(Format(), "2");
}

TEST_F(PostgresMigrationsTest, OpeningsAtOnceNeedNoLockThatAWriterHolds) {
  const auto writer = server_.Connect();
  ASSERT_EQ(RunSql(*writer,
                   "BEGIN; LOCK quern.store, quern.grain_state, quern.grain_json, "
                   "quern.grain_event IN ROW EXCLUSIVE MODE"),
            "");
  std::vector<std::future<Status>> openings(6);

  for (auto& opening : openings) {
    opening = std::async(std::launch::async, [this] {
      return PostgresStateStore::Open({.url = server_->url()}).status();
    });
  }

  for (auto& opening : openings) EXPECT_THAT(opening.get(), IsOk());
  EXPECT_EQ(Format(), "2");
}

TEST_F(PostgresMigrationsTest, TheFormatRisesWithTheOpeningOfTheLastCluster) {
  SaveAsOlderVersion("other");

  server_.Open();
  EXPECT_EQ(Format(), "1");

  ASSERT_THAT(OpenAsApp({.url = "", .cluster = "other"}), IsOk());
  EXPECT_EQ(Format(), "2");
}

TEST_F(PostgresMigrationsTest, AVersionWithoutRowsCannotListAMigratedCluster) {
  SaveAsOlderVersion("other");

  const auto store = server_.Open();

  // That version lists this record, and ends with DATA_LOSS at marks that do not decode.
  EXPECT_EQ(server_.Sql(
                "SELECT encode(marks, 'escape') FROM quern.grain_state WHERE cluster = 'default'"),
            "rows");
  EXPECT_FALSE(internal::DecodeMarks("rows").has_value());
  EXPECT_EQ(Listed(*store), "");
}

}  // namespace quern::postgres::migrations_test
