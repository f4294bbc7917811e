// Events in the commit of a state, and their replay.

#include "stores.h"

namespace quern::history_test {
namespace {

using JournalTest = StoreTest;
INSTANTIATE_TEST_SUITE_P(Stores, JournalTest, kAllStores, NameOfStore);

TEST_P(JournalTest, ReadsAreInOrderWithInclusiveBoundsAndACount) {
  PayAll("a", {1, 2, 3});
  PayAll("b", {7});
  PayAll("a", {4, 5});

  EXPECT_THAT(Ask("a", List{}), IsOkAndHolds("1;2;3;4;5;"));
  EXPECT_THAT(Ask("a", List{.from = 2, .to = 4}), IsOkAndHolds("2;3;4;"));
  EXPECT_THAT(Ask("a", List{.from = 2, .count_max = 2}), IsOkAndHolds("2;3;"));
  EXPECT_THAT(Ask("a", List{.from = 4, .to = 3}), IsOkAndHolds(""));
  EXPECT_THAT(Ask("a", List{.from = 6}), IsOkAndHolds(""));
  EXPECT_THAT(Ask("unknown", List{}), IsOkAndHolds(""));
}

// Such an event never reaches the store.
using WrongEventTest = StoreTest;
INSTANTIATE_TEST_SUITE_P(Stores, WrongEventTest, ::testing::Values("Memory"), NameOfStore);

TEST_P(WrongEventTest, AnEventThatCannotBeEncodedOrAppliedStoresNoneOfItsSave) {
  PayAll("a", {1});

  EXPECT_THAT(Ask("a", Note{std::string(kEventBytesMax, 'x')}), StatusIs(Code::kInvalidArgument));
  EXPECT_FALSE(Ask("a", Pay{{2, kPoison}}).ok());

  EXPECT_THAT(Ask("a", Pay{{3}}), IsOkAndHolds(13));
  EXPECT_EQ(database_.Feed("account").events.size(), 2U);
}

TEST_P(JournalTest, DeletedEventsNeverReturnAndTheNumbersAndTheValueContinue) {
  PayAll("a", {1});
  PayAll("a", {2, 3});

  ASSERT_THAT(Ask("a", Trim{2}), IsOk());
  Restart();
  EXPECT_THAT(Ask("a", List{.from = 2}), IsOkAndHolds("3;"));
  EXPECT_THAT(Ask("a", Replay{}), StatusIs(Code::kFailedPrecondition));
  ASSERT_THAT(Ask("a", Trim{99}), IsOk());
  Restart();

  EXPECT_THAT(Ask("a", Pay{{4}}), IsOkAndHolds(1234));
  EXPECT_THAT(Ask("a", List{}), IsOkAndHolds("4;"));
  EXPECT_EQ(database_.Feed("account").events.size(), 1U);
}

TEST_P(JournalTest, ASnapshotAndTheLaterEventsEqualAFullReplay) {
  int64_t expected = 0;
  for (const std::vector<int64_t>& save : {std::vector<int64_t>{1}, {2}, {3, 4, 5, 6}, {7}, {8}}) {
    PayAll("a", save);
    for (const int64_t cents : save) expected = expected * 10 + cents;
    Restart();
    EXPECT_THAT(Ask("a", Pay{}), IsOkAndHolds(expected));
  }
  EXPECT_THAT(Ask("a", Replay{}), IsOkAndHolds(12345678));
}

TEST_P(JournalTest, AFailureInTheReplayFailsTheActivationAndChangesNothing) {
  PayAll("a", {1});
  PayAll("a", {2});
  Restart();

  refuses_replays = true;
  EXPECT_FALSE(Ask("a", Pay{}).ok());
  refuses_replays = false;

  EXPECT_THAT(Ask("a", Pay{}), IsOkAndHolds(12));
}

TEST_P(JournalTest, AReadOfLargeEventsTakesSeveralPages) {
  for (int i = 0; i < 10; ++i) ASSERT_THAT(Ask("a", Note{std::string(500'000, 'x')}), IsOk());

  EXPECT_THAT(Ask("a", List{.from = 2}), IsOkAndHolds(::testing::EndsWith("17;18;19;20;")));
}

StateSnapshot WithEvent(uint64_t number, const std::string& json = "") {
  return {.data = "state",
          .schema_version = 1,
          .marks = {},
          .json = json,
          .events = {{.number = number, .type = "e", .data = "event"}}};
}

TEST_P(JournalTest, AStaleActivationWritesNeitherEventsNorJson) {
  const StateClaim stale = database_.Claim("a", 1).claim;
  ASSERT_THAT(database_.Save(database_.Claim("a", 2).claim, WithEvent(1, R"({"n":2})")), IsOk());
  StateSnapshot late = WithEvent(2, R"({"n":1})");
  late.delete_events_to = 1;

  EXPECT_THAT(database_.Save(stale, late), StatusIs(Code::kAborted));

  const internal::FeedPage feed = database_.Feed("k");
  ASSERT_EQ(feed.events.size(), 1U);
  EXPECT_EQ(feed.events[0].event.number, 1U);
  if (GetParam() != "Memory") {
    EXPECT_EQ(database_.Sql("SELECT json ->> 'n' FROM grain_json"), "2");
  }
}

TEST(PostgresHistoryTest, ACommitThatIsLateLosesNoEvent) {
  Database database("Postgres");
  const auto slow = database.server().Connect();
  ASSERT_EQ(postgres::RunSql(
                *slow,
                "BEGIN; INSERT INTO quern.grain_event (cluster, kind, key, number, time_ns, "
                "type, deleted, data) VALUES ('default', 'k', 'late', 1, 0, 'e', false, '')"),
            "");
  ASSERT_THAT(database.Save(database.Claim("early").claim, WithEvent(1)), IsOk());
  ASSERT_EQ(database.Feed("k").last, 1U);

  ASSERT_EQ(postgres::RunSql(*slow, "COMMIT"), "");

  const internal::FeedPage feed = database.Feed("k");
  ASSERT_EQ(feed.events.size(), 2U);
  EXPECT_EQ(feed.events[1].key, "late");
  EXPECT_EQ(feed.events[1].position, 2U);
}

// The first commit is visible, but no standby confirms it, so the store repeats the call.
TEST(PostgresHistoryTest, ARepeatedWriteAppendsOnce) {
  Database database("Postgres");
  postgres::Server& server = database.server();
  const StateClaim claim = database.Claim("a").claim;
  const auto require = [&](const std::string& standby) {
    server.Sql("ALTER SYSTEM SET synchronous_standby_names = '" + standby + "'");
    server.Sql("SELECT pg_reload_conf()");
    server.Await("SHOW synchronous_standby_names", standby);
  };
  require("absent");
  server.Sql("CHECKPOINT");  // that process announces the setting to the others
  const std::string waiting = " FROM pg_stat_activity WHERE wait_event = 'SyncRep'";

  auto saving = Begin<StateClaim>(
      [&](auto done) { database.store().Save(claim, WithEvent(1), kPatience, done); });
  server.Await("SELECT count(*)" + waiting, "1");
  const std::string first = server.Sql("SELECT pid" + waiting);
  ASSERT_EQ(server.Sql("SELECT pg_cancel_backend(" + first + ")"), "t");
  server.Await("SELECT count(*)" + waiting + " AND pid <> " + first, "1");
  require("");

  EXPECT_THAT(saving.get(), IsOk());
  EXPECT_EQ(database.Feed("k").last, 1U);
}

TEST(PostgresHistoryTest, AProcessThatWritesNoJsonRemovesThatOfAnother) {
  Database database("Postgres");
  const auto other = database.server().Open();
  ASSERT_THAT(database.Save(database.Claim("a", 1).claim, WithEvent(1, "{}")), IsOk());

  ASSERT_THAT(postgres::Save(*other, postgres::Claim(*other, "a", 2).claim, "plain"), IsOk());

  EXPECT_EQ(database.Sql("SELECT count(*) FROM grain_json"), "0");
}

TEST(PostgresHistoryTest, AnOlderSchemaGetsTheTablesFromAUserThatMayCreateThem) {
  postgres::Server server;
  server.CreateOlderSchema(postgres::StateTablesScript());
  ASSERT_EQ(server.Sql("SET search_path = quern; CREATE USER app PASSWORD 'pw'; GRANT USAGE ON "
                       "SCHEMA quern TO app; "
                       "GRANT ALL ON store, grain_state TO app"),
            "");
  const auto open = [&] {
    return PostgresStateStore::Open({.url = "postgres://app:pw@" + server.address() + "/postgres"});
  };

  EXPECT_THAT(open(), StatusIs(Code::kPermissionDenied, HasSubstr("GRANT CREATE")));
  EXPECT_THAT(server.Open()->history()->Admits({}), IsOk());
  const auto limited = open().value();
  EXPECT_THAT(postgres::Save(*limited, postgres::Claim(*limited, "a").claim, "plain"), IsOk());
  EXPECT_THAT(limited->history()->Admits({}),
              StatusIs(Code::kFailedPrecondition, HasSubstr("GRANT SELECT")));
}

TEST(SqliteHistoryTest, AFileKeepsItsFormatAndAnOlderProgramLeavesNoOutdatedJson) {
  Database database("Sqlite");
  ASSERT_THAT(postgres::Save(database.store(), database.Claim("plain").claim, "plain"), IsOk());
  EXPECT_EQ(database.Sql("SELECT count(*) FROM sqlite_schema WHERE type = 'table'"), "3");
  ASSERT_THAT(database.Save(database.Claim("a").claim, WithEvent(1, "{}")), IsOk());
  ASSERT_EQ(database.Sql("SELECT count(*) FROM grain_json"), "1");

  ASSERT_EQ(database.Sql("UPDATE grain_state SET data = 'newer'"), "");

  EXPECT_EQ(database.Sql("SELECT count(*) FROM grain_json"), "0");
  EXPECT_EQ(database.Sql("PRAGMA user_version"), "2");
}

}  // namespace
}  // namespace quern::history_test
