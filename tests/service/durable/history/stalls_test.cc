// Histories with slow statements, large backlogs, a distant server and a copied database.

#include <future>
#include <string>
#include <vector>

#include <absl/strings/str_cat.h>
#include <absl/strings/str_replace.h>

#include "../../../../service/durable/src/projection/pace.h"
#include "history_schema.h"
#include "quern/runtime/metrics.h"
#include "quern/runtime/state_transfer.h"
#include "slow_link.h"
#include "stores.h"

namespace quern::history_test {
namespace {

constexpr char kCountEvents[] = "SELECT count(*) FROM grain_event";
constexpr char kCountWaiters[] = "SELECT count(*) FROM pg_locks WHERE NOT granted";

std::vector<int64_t> Ones(size_t count) {
  std::vector<int64_t> cents(count, 1);
  return cents;
}

StatusOr<StateClaim> SaveEvents(StateStore& store, const std::string& key, uint64_t count,
                                uint64_t delete_to = 0) {
  StateSnapshot snapshot{
      .data = "state", .schema_version = 1, .marks = {}, .delete_events_to = delete_to};
  for (uint64_t n = 1; n <= count; ++n)
    snapshot.events.push_back({.number = n, .type = "e", .data = key});
  const StateClaim claim = postgres::Claim(store, key).claim;
  return Begin<StateClaim>([&](auto done) { store.Save(claim, snapshot, kPatience, done); }).get();
}

class StallTest : public StoreTest {
 protected:
  // Returns the last result of the query, which it repeats until that is `wanted`.
  std::string AwaitSql(const std::string& sql, const std::string& wanted) {
    const Time deadline = SystemClock().Now() + kPatience / 2;
    std::string seen = database_.Sql(sql);
    while (seen != wanted && SystemClock().Now() < deadline) seen = database_.Sql(sql);
    return seen;
  }

  std::unique_ptr<PostgresStateStore> OpenThrough(const SlowLink& link) {
    postgres::Server& server = database_.server();
    const std::string far = absl::StrCat("127.0.0.1:", link.port());
    return PostgresStateStore::Open(
               {.url = absl::StrReplaceAll(server->url(), {{server.address(), far}})})
        .value();
  }
};
using PostgresStallTest = StallTest;
using SqliteStallTest = StallTest;
INSTANTIATE_TEST_SUITE_P(Stores, StallTest, ::testing::Values("Sqlite", "Postgres"), NameOfStore);
INSTANTIATE_TEST_SUITE_P(Stores, PostgresStallTest, ::testing::Values("Postgres"), NameOfStore);
INSTANTIATE_TEST_SUITE_P(Stores, SqliteStallTest, ::testing::Values("Sqlite"), NameOfStore);

TEST_P(StallTest, AQueryThatHoldsItsThreadStopsNeitherQueriesNorSaves) {
  std::promise<void> release;
  Begin<bool>([&](auto done) {
    database_.tables().FindStates({.kind = "k"}, kPatience,
                                  [done, released = release.get_future().share()](const auto&) {
                                    done(true);
                                    released.wait();
                                  });
  }).wait();

  auto other = Begin<internal::JsonRows>(
      [&](auto done) { database_.tables().FindStates({.kind = "k"}, kPatience, done); });

  EXPECT_EQ(other.wait_for(kPatience / 2), std::future_status::ready);
  if (!HasFailure()) PayAll("a", {1});
  release.set_value();
  EXPECT_THAT(other.get(), IsOk());
}

TEST_P(StallTest, CleanupContinuesUntilNoDeletedEventIsLeft) {
  const Projection tape = ToTape();
  ASSERT_THAT(tape.Pause(*system_), IsOk());
  for (int i = 0; i < 3; ++i) PayAll("a", Ones(5000));
  PayAll("b", {1});
  ASSERT_THAT(Ask("a", Trim{15000}), IsOk());
  ASSERT_EQ(database_.Sql(kCountEvents), "15001");

  ASSERT_THAT(tape.Remove(*system_), IsOk());

  EXPECT_EQ(AwaitSql(kCountEvents, "1"), "1");
  EXPECT_EQ(tape.Progress(*system_)->front().lag, 15001U);
}

constexpr char kCountAlive[] = "SELECT count(*) FROM grain_event WHERE NOT deleted";
constexpr char kCountFeeds[] = "SELECT count(*) FROM event_feed";

// The callback holds SQLite's writer, and no cleaner runs on PostgreSQL before a kind is admitted.
TEST_P(StallTest, ASaveLeavesALongDeletionToTheBackground) {
  std::unique_ptr<PostgresStateStore> store;
  if (GetParam() == "Postgres")
    store = PostgresStateStore::Open({.url = database_.server()->url(), .cluster = "new"}).value();
  StateStore& used = store != nullptr ? *store : database_.store();
  const StateClaim claim = SaveEvents(used, "a", 9000).value();
  std::promise<void> release;
  const StateSnapshot trim{.data = "s", .schema_version = 1, .marks = {}, .delete_events_to = 8990};

  Begin<StateClaim>([&](auto done) {
    used.Save(claim, trim, kPatience, [done, released = release.get_future().share()](auto saved) {
      done(std::move(saved));
      released.wait();
    });
  }).wait();

  EXPECT_EQ(database_.Sql(kCountAlive), "9000");
  release.set_value();
  ASSERT_THAT(used.history()->Admits({}), IsOk());
  EXPECT_EQ(AwaitSql("SELECT min(number) FROM grain_event", "8991"), "8991");
  EXPECT_EQ(AwaitSql(kCountFeeds, "1"), "1");
  EXPECT_EQ(database_.Sql(kCountAlive), "10");
}

TEST_P(StallTest, ALongDeletionSparesTheEventsThatReplaceItsOwn) {
  ASSERT_THAT(SaveEvents(database_.store(), "a", 30000, /*delete_to=*/30000), IsOk());

  ASSERT_THAT(SaveEvents(database_.store(), "a", 5), IsOk());

  ASSERT_THAT(database_.store().history()->Admits({}), IsOk());
  EXPECT_EQ(AwaitSql(kCountFeeds, "1"), "1");
  EXPECT_EQ(AwaitSql(kCountEvents, "5"), "5");
}

TEST_P(StallTest, ACopyHasNoEventOfALongDeletionThatIsUnderWay) {
  ASSERT_THAT(SaveEvents(database_.store(), "a", 30000, /*delete_to=*/29990), IsOk());
  MemoryStateCatalog copy;

  ASSERT_THAT(CopyStates(database_.catalog(), copy), IsOk());

  auto events = Begin<std::vector<StoredEvent>>([&](auto done) {
    copy.store().history()->ReadEvents({{"k", "a"}, {}}, {}, kPatience, done);
  });
  EXPECT_EQ(events.get()->size(), 10U);
}

TEST_P(PostgresStallTest, ANewNodeRemovesOnlyTheLeftoversThatNoProjectionNeeds) {
  const Projection tape = ToTape();
  PayAll("a", Ones(5000));
  ASSERT_THAT(tape.SetOffset(*system_, 4990), IsOk());
  PayAll("a", {1});
  ASSERT_EQ(database_.Sql("UPDATE grain_event SET deleted = true"), "");

  const auto store = database_.server().Open();
  ASSERT_THAT(store->history()->Admits({}), IsOk());

  EXPECT_EQ(AwaitSql(kCountEvents, "11"), "11");
}

TEST_P(PostgresStallTest, ALockedTableHoldsUpOnlyItsProjection) {
  const Projection table = ToTable();
  const Projection tape = ToTape();
  ASSERT_THAT(table.Resume(*system_), IsOk());
  const auto index = database_.server().Connect();
  ASSERT_EQ(postgres::RunSql(*index, "BEGIN; SET LOCAL search_path = public, quern; LOCK paid"),
            "");
  PayAll("a", {1});
  ASSERT_THAT(table.Start(*system_), IsOk());
  database_.server().Await(kCountWaiters, "1");

  ASSERT_THAT(tape.Start(*system_), IsOk());

  ASSERT_EQ(TapeOf(tape), "a1");
  AwaitError(table, "lock timeout");
  EXPECT_THAT(table.Pause(*system_), IsOk());
  ASSERT_EQ(postgres::RunSql(*index, "COMMIT"), "");
  ASSERT_THAT(table.Resume(*system_), IsOk());
  EXPECT_THAT(table.AwaitCaughtUp(*system_, kPatience), IsOk());
  EXPECT_EQ(database_.Sql("SELECT count(*) FROM paid"), "1");
}

TEST_P(PostgresStallTest, ReplaysShareRoundTrips) {
  SlowLink link(database_.server()->port());
  const auto store = OpenThrough(link);
  for (const char* key : {"0", "1"}) ASSERT_THAT(SaveEvents(database_.store(), key, 300), IsOk());
  link.TakeTrips();

  std::vector<std::future<StatusOr<std::vector<StoredEvent>>>> reads;
  for (uint64_t i = 1; i <= 200; ++i) {
    reads.push_back(Begin<std::vector<StoredEvent>>([&](auto done) {
      store->history()->ReadEvents({{"k", std::to_string(i % 3)}, {}}, {.from = i, .count_max = 2},
                                   kPatience, done);
    }));
  }

  for (uint64_t i = 1; i <= 200; ++i) {
    const std::vector<StoredEvent> events = reads[i - 1].get().value();
    std::string text;
    for (const StoredEvent& event : events)
      absl::StrAppend(&text, event.data, ":", event.number, " ");
    EXPECT_EQ(text, i % 3 == 2 ? "" : absl::StrCat(i % 3, ":", i, " ", i % 3, ":", i + 1, " "));
  }
  EXPECT_LT(link.TakeTrips(), 30);
}

// At 80 ms, 1,000 events a second are 80 per round trip.
TEST_P(PostgresStallTest, AProjectionAppliesOverEightyEventsPerRoundTrip) {
  SlowLink link(database_.server()->port());
  const auto store = OpenThrough(link);
  System far({.name = "far", .workers = 1, .logger = &NullLogger(), .state_store = store.get()});
  ProjectionOptions options = OptionsOf("table");
  options.poll_every = 1h;
  const Projection table = ProjectToSql<Paid>(options, [](const Recorded<Paid>& paid, Sql& sql) {
    sql.Add("INSERT INTO paid VALUES ($1, 1)", paid.key);
  });
  ASSERT_THAT(ToTable().Resume(*system_), IsOk());
  for (const char* key : {"a", "b"}) PayAll(key, Ones(4000));
  link.TakeTrips();

  ASSERT_THAT(table.Start(far), IsOk());

  EXPECT_THAT(table.AwaitCaughtUp(*system_, kPatience / 2), IsOk());
  EXPECT_LT(link.TakeTrips(), 8000 / 80);
  EXPECT_EQ(database_.Sql("SELECT count(*) FROM paid"), "8000");
}

TEST_P(StallTest, AFailureInALongBatchCommitsNothingAfterIt) {
  const Projection table = ToTable();
  std::vector<int64_t> cents = Ones(200);
  cents[70] = 9;
  PayAll("a", cents);

  ASSERT_THAT(table.Start(*system_), IsOk());

  EXPECT_THAT(AwaitError(table, "position 71 ").error.ToString(), HasSubstr("constraint"));
  EXPECT_EQ(database_.Sql("SELECT count(*) FROM paid"), "70");
}

TEST_P(PostgresStallTest, ATextThatTheDatabaseCannotHoldFailsItsEvent) {
  const Projection table =
      ProjectToSql<Noted>(OptionsOf("table"), [](const Recorded<Noted>& noted, Sql& sql) {
        sql.Add("INSERT INTO paid VALUES ($1, $2)", noted.event.text, noted.number);
      });
  ASSERT_THAT(ToTable().Resume(*system_), IsOk());
  ASSERT_THAT(Ask("a", Note{std::string("a\0b", 3)}), IsOk());

  ASSERT_THAT(table.Start(*system_), IsOk());

  EXPECT_THAT(AwaitError(table, "position ").error.ToString(), HasSubstr("ReplaceInvalid"));
  EXPECT_EQ(database_.Sql("SELECT count(*) FROM paid WHERE cents = 2"), "0");
}

TEST_P(PostgresStallTest, ACutCharacterIsReplacedOnRequest) {
  const Projection table =
      ProjectToSql<Noted>(OptionsOf("table"), [](const Recorded<Noted>& noted, Sql& sql) {
        sql.Add("INSERT INTO paid VALUES ($1, $2)", Sql::ReplaceInvalid(noted.event.text),
                noted.number);
      });
  ASSERT_THAT(ToTable().Resume(*system_), IsOk());
  ASSERT_THAT(Ask("a", Note{std::string("\xC3\xA9\0\xC3", 4)}), IsOk());

  ASSERT_THAT(table.Start(*system_), IsOk());

  EXPECT_THAT(table.AwaitCaughtUp(*system_, kPatience / 2), IsOk());
  EXPECT_EQ(database_.Sql("SELECT account FROM paid WHERE cents = 2"), "\u00E9\uFFFD\uFFFD");
}

TEST_P(SqliteStallTest, AnEndlessStatementGivesWayToASave) {
  const Projection endless = ProjectToSql<Paid>(OptionsOf("endless"), [](const Recorded<Paid>&,
                                                                         Sql& sql) {
    sql.Add("WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT max(i) FROM n");
  });
  PayAll("a", {1});
  StateClaim claim = database_.Claim("other").claim;
  ASSERT_THAT(endless.Start(*system_), IsOk());

  const Time deadline = SystemClock().Now() + kPatience / 2;
  while (system_->Metrics().Value(metric_names::kProjectionFailing, "endless") != 1) {
    claim = postgres::Save(database_.store(), claim, "state").value();
    ASSERT_LT(SystemClock().Now(), deadline);
  }

  EXPECT_EQ(database_.Sql("SELECT position FROM projection_offset"), "0");
}

// Each row notes the offset at which its transaction began.
TEST_P(SqliteStallTest, ASlowBatchCommitsInPartsOfWholeEvents) {
  const Projection table =
      ProjectToSql<Paid>(OptionsOf("table"), [](const Recorded<Paid>&, Sql& sql) {
        sql.Add("INSERT INTO paid SELECT position, 1 FROM projection_offset");
        sql.Add(
            "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i FROM n LIMIT 50000) SELECT "
            "max(i) FROM n");
        sql.Add("INSERT INTO paid SELECT position, -1 FROM projection_offset");
      });
  ASSERT_THAT(ToTable().Resume(*system_), IsOk());
  PayAll("a", Ones(30));

  ASSERT_THAT(table.Start(*system_), IsOk());

  EXPECT_THAT(table.AwaitCaughtUp(*system_, kPatience), IsOk());
  EXPECT_EQ(database_.Sql("SELECT count(*) || '/' || sum(cents * account) FROM paid"), "60/0");
  EXPECT_NE(database_.Sql("SELECT count(DISTINCT account) FROM paid"), "1");
}

TEST(AmendmentsTest, ADeletionInOlderTablesTouchesOnlyItsOwnEventsAndLeavesAGap) {
  postgres::Server server;
  server.CreateOlderSchema(postgres::StateTablesScript() + postgres::HistoryTablesScript());
  const auto store = server.Open();
  ASSERT_THAT(SaveEvents(*store, "old", 100), IsOk());

  ASSERT_THAT(SaveEvents(*store, "new", 3, /*delete_to=*/2), IsOk());

  EXPECT_EQ(server.Sql("SELECT count(*) || '/' || count(position) FROM quern.grain_event"),
            "101/0");
  EXPECT_EQ(server.Sql("SELECT last FROM quern.event_feed"), "2");
}

TEST(AmendmentsTest, EachConnectionRaisesASequenceThatACopyHasLeftBehind) {
  postgres::Server server;
  const std::string rewind = "ALTER TABLE quern.grain_event ALTER id RESTART";
  const std::string others =
      " FROM pg_stat_activity WHERE backend_type = 'client backend' AND pid <> pg_backend_pid()";
  ASSERT_THAT(SaveEvents(*server.Open(), "a", 2), IsOk());

  ASSERT_EQ(server.Sql(rewind), "");
  const auto store = server.Open("?connections=1");
  EXPECT_THAT(SaveEvents(*store, "b", 2), IsOk());
  ASSERT_EQ(server.Sql(rewind), "");
  server.Await("SELECT count(pg_terminate_backend(pid))" + others, "0");
  EXPECT_THAT(SaveEvents(*store, "c", 2), IsOk());

  EXPECT_EQ(server.Sql("SELECT string_agg(key, '' ORDER BY id) FROM quern.grain_event"), "aabbcc");
}

TEST(AmendmentsTest, ARunBeginsUnderAPublicationOfAllTables) {
  postgres::Server server;
  const auto store = server.Open();

  ASSERT_EQ(server.Sql("CREATE PUBLICATION everything FOR ALL TABLES"), "");

  EXPECT_THAT(Begin<uint64_t>([&](auto done) { store->BeginRun(kPatience, done); }).get(), IsOk());
}

TEST(MomentTest, AListingOutlastsTheTransactionTimeout) {
  postgres::Server server;
  const auto store = server.Open();
  const auto other = server.Connect();
  ASSERT_THAT(SaveEvents(*store, "a", 1), IsOk());
  if (!server.Sql("ALTER ROLE ALL SET transaction_timeout = '1s'").empty())
    GTEST_SKIP() << "it needs PostgreSQL 17";

  const Status listed = store->ForEach("k", kPatience, [&](const StoredState&) {
    postgres::RunSql(*other, "SELECT pg_sleep(1.2)");
    return Status();
  });

  EXPECT_THAT(listed, IsOk());
}

TEST(PaceTest, ABatchGrowsOnlyWhileItIsFarFromTheTimeout) {
  const ProjectionOptions options;
  projection::Pace pace(options);
  std::vector<size_t> sizes = {pace.batch()};

  for (const Duration took : {1s, 10s, 3s, 6s, 1s}) {
    took == options.timeout ? pace.OnFailed(pace.batch(), took)
                            : pace.OnCommitted(pace.batch(), took);
    sizes.push_back(pace.batch());
  }

  EXPECT_THAT(sizes, ElementsAre(256, 1000, 62, 62, 31, 62));
}

TEST(PaceTest, IdlePollsBackOffWhileTheyAreExpensive) {
  const ProjectionOptions options;
  projection::Pace pace(options);
  std::vector<int64_t> pauses;

  for (const Duration cost : {130ms, 130ms, 900ms, 900ms, 4ms})
    pauses.push_back(pace.IdlePause(cost) / 1ms);

  EXPECT_THAT(pauses, ElementsAre(100, 2600, 2600, 5000, 100));
}

}  // namespace
}  // namespace quern::history_test
