// Rows and wake-ups in PostgreSQL, beyond the conformance suite: sizes, batches, costs and exports.

#include "known_records.h"
#include "quern/runtime/internal/history_archive.h"
#include "quern/runtime/internal/postgres_transaction.h"
#include "quern/runtime/internal/record_format.h"
#include "quern/runtime/internal/row_archive.h"
#include "quern/runtime/random.h"
#include "quern/runtime/state_transfer.h"
#include "quern/testing/internal/row_store_cases.h"
#include "server.h"

namespace quern::postgres::rows_test {

using internal::RowOwner;
using internal::RowPage;
using internal::RowWrite;

// Returns a record with a map of `count` rows, each of which has `data`.
StateSnapshot MapOf(size_t count, const std::string& data) {
  internal::RecordContent content{.value = {true, 1, "value"}, .wake_at = WallTime(1ms)};
  content.parts["map.m"] = {.count = count, .has_rows = true};
  StateSnapshot snapshot = internal::EncodeRecord(content);
  RowWrite& rows = snapshot.rows.emplace();
  for (size_t i = 0; i < count; ++i) rows.changes.push_back({"map.m", std::to_string(i), data});
  snapshot.wake_at = content.wake_at;
  return snapshot;
}

StateSnapshot WithAllParts(const std::string& json, uint64_t event = 1) {
  StateSnapshot snapshot = MapOf(1, json);
  snapshot.json = json;
  snapshot.events = {{.number = event}};
  return snapshot;
}

// Returns the numbers of rows, wake-ups, JSON values and events.
std::string Counts(Server& server) {
  return server.Sql(
      "SET search_path = quern; SELECT concat_ws(' ', (SELECT count(*) FROM grain_row), (SELECT "
      "count(*) FROM grain_wake_up), (SELECT count(*) FROM grain_json), (SELECT count(*) FROM "
      "grain_event))");
}

TEST(PostgresRowsTest, OneSaveWritesAHundredThousandRows) {
  Server server;
  const auto store = server.Open();
  RowOwner owner(*store, {"k", "a"});

  owner.claimed.claim = owner.TrySave(MapOf(100'000, "x")).value();

  EXPECT_EQ(Counts(server), "100000 1 0 0");
  EXPECT_EQ(owner.Text({"map.m", "99998"}), "99998=x 99999=x ");
}

TEST(PostgresRowsTest, TheLongestNamesFitTheIndexes) {
  const auto noise = [](size_t size) {  // the server would compress a repeated character
    std::string text(size, ' ');
    for (char& c : text) c = static_cast<char>('!' + SystemRandom().Next() % 94);
    return text;
  };
  Server server;
  const auto store =
      PostgresStateStore::Open({.url = server->url(), .cluster = noise(1000)}).value();
  RowOwner owner(*store, {noise(64), noise(255)});
  const internal::StoredRow row{noise(internal::kPartNameBytesMax),
                                noise(internal::kRowKeyBytesMax), "x", WallTime::min()};

  owner.Save(RowWrite{.changes = {row}}, WallTime::max());

  EXPECT_TRUE(owner.Read({row.part}).value().rows == std::vector{row});
}

TEST(PostgresRowsTest, AStaleOrInvalidSaveLeavesTheOthersOfItsBatchWhole) {
  Server server;
  const auto store = server.Open("?connections=1");
  std::vector<StateClaim> claims;
  for (const char key : std::string("abcdefgh")) claims.push_back(Claim(*store, {key}).claim);
  Claim(*server.Open(), "b", 2);
  std::vector<std::future<StatusOr<StateClaim>>> saves;

  InOneBatch(*store, [&] {
    for (const StateClaim& claim : claims) {
      saves.push_back(Begin<StateClaim>([&](auto done) {
        store->Save(claim, WithAllParts(claim.id.key == "g" ? "no JSON" : "1"), kPatience, done);
      }));
    }
  });

  std::string outcomes;
  for (auto& save : saves) outcomes += absl::StatusCodeToString(save.get().status().code()) + " ";
  EXPECT_EQ(outcomes, "OK ABORTED OK OK OK OK INVALID_ARGUMENT OK ");
  EXPECT_EQ(Counts(server), "6 6 6 6");
}

TEST(PostgresRowsTest, EachReadOfABatchGetsItsOwnPage) {
  Server server;
  const auto store = server.Open("?connections=1");
  RowOwner owner(*store, {"k", "a"});
  const StateClaim stale = owner.claimed.claim;
  owner.Change({{"p", "a", "1"}, {"p", "b", "2"}});
  std::vector<std::future<StatusOr<RowPage>>> reads;
  const auto read = [&](const StateClaim& claim, const std::string& from, const std::string& to) {
    reads.push_back(Begin<RowPage>(
        [&](auto done) { store->row_store()->ReadRows(claim, {"p", from, to}, kPatience, done); }));
  };

  for (const std::string highest : {"a", "z"}) {
    InOneBatch(*store, [&] {
      read(owner.claimed.claim, "b", "b");
      read(stale, "a", "a");
      read(owner.claimed.claim, "c", "c");
      read(owner.claimed.claim, "a", highest);
    });
  }

  std::string pages;
  for (auto& reading : reads) {
    const StatusOr<RowPage> result = reading.get();
    const RowPage page = result.value_or(RowPage());
    for (const internal::StoredRow& row : page.rows) pages += row.key;
    pages += absl::IsAborted(result.status()) ? "stale," : ",";
  }
  EXPECT_EQ(pages, "b,stale,,a,b,stale,,ab,");
}

TEST(PostgresRowsTest, ASaveThatHasWaitedForAnotherProgramsUpdateWritesAllParts) {
  Server server;
  const auto store = server.Open();
  const StateClaim claim = Claim(*store, "a").claim;
  const auto other = server.Connect();
  ASSERT_EQ(RunSql(*other, "BEGIN; UPDATE quern.grain_state SET data = data"), "");
  auto saving =
      Begin<StateClaim>([&](auto done) { store->Save(claim, WithAllParts("1"), kPatience, done); });

  ASSERT_EQ(RunSql(*other,
                   "SET statement_timeout = '60s'; DO $$ BEGIN WHILE (SELECT bool_and(granted) "
                   "FROM pg_locks) LOOP END LOOP; END $$; COMMIT"),
            "");

  EXPECT_THAT(saving.get(), IsOk());
  EXPECT_EQ(Counts(server), "1 1 1 1");
}

TEST(PostgresRowsTest, JsonAndWakeUpsAreWrittenOnlyWhenTheyChange) {
  const std::string writers =
      "SELECT concat(j.xmin, ' ', w.xmin) FROM quern.grain_json j, quern.grain_wake_up w";
  Server server;
  const auto store = server.Open();
  RowOwner owner(*store, {"k", "a"});
  owner.claimed.claim = owner.TrySave(WithAllParts("1")).value();
  const std::string first = server.Sql(writers);

  owner.claimed.claim = owner.TrySave(WithAllParts("1", 2)).value();
  EXPECT_EQ(server.Sql(writers), first);

  for (const std::string json : {"2", "3"}) {
    owner.claimed.claim = owner.TrySave(WithAllParts(json, 2)).value();
    EXPECT_EQ(server.Sql("DELETE FROM quern.grain_json RETURNING json"), json);
  }
  EXPECT_EQ(Counts(server), "1 1 0 2");
}

TEST(PostgresRowsTest, APlainSaveOfAnotherProcessRemovesTheParts) {
  Server server;
  const auto first = server.Open();
  const auto second = server.Open();
  ASSERT_THAT(RowOwner(*first, {"k", "a"}).TrySave(WithAllParts("1")), IsOk());
  const StateClaim unknown = RowOwner(*first, {"k", "b"}).TrySave(WithAllParts("1")).value();

  EXPECT_THAT(Save(*second, Claim(*second, "a").claim, "plain"), IsOk());
  EXPECT_THAT(Save(*second, unknown, "plain"), IsOk());

  EXPECT_EQ(Counts(server), "0 0 0 2");
}

TEST(PostgresRowsTest, ARetirementRemovesWhatADeletionByHandHasLeft) {
  Server server;
  const auto store = server.Open();
  ASSERT_THAT(RowOwner(*store, {"k", "a"}).TrySave(MapOf(3, "x")), IsOk());
  ASSERT_EQ(server.Sql("DELETE FROM quern.grain_state"), "");

  store->Retire(Claim(*store, "a").claim);

  server.Await("SELECT count(*) FROM quern.grain_state", "0");
  EXPECT_EQ(Counts(server), "0 0 0 0");
}

TEST(PostgresRowsTest, ALargeValueIsCompressedWithLz4) {
  Server server;
  const auto store = server.Open();

  ASSERT_THAT(Save(*store, Claim(*store, "a").claim, std::string(100'000, 'x')), IsOk());

  EXPECT_EQ(server.Sql("SELECT pg_column_compression(data) FROM quern.grain_state"), "lz4");
}

TEST(PostgresRowsTest, TheCatalogFoldsTheRowsOfTheSameRevision) {
  Server server;
  const auto store = server.Open();
  const StateSnapshot saved = MapOf(4500, "old");
  const std::string folded = internal::FoldRows(saved, saved.rows.value().changes).value().data;
  for (const char* key : {"a", "b"})
    ASSERT_THAT(RowOwner(*store, {"k", key}).TrySave(saved), IsOk());
  std::string listed;

  const auto found =
      Begin<StoredState>([&](auto done) { store->Find({"k", "a"}, kPatience, done); }).get();
  const Status read = store->ForEach("", kPatience, [&](const StoredState& state) {
    listed += state.snapshot.data == folded ? state.id.key : "?";
    return RowOwner(*store, {"k", "b"}).TrySave(MapOf(10, "new")).status();
  });

  EXPECT_TRUE(found.value().snapshot.data == folded);
  EXPECT_THAT(read, IsOk());
  EXPECT_EQ(listed, "ab");
}

TEST(PostgresRowsTest, ImportsAndRestoresCarryRowsThatAreTooLargeToFold) {
  Server server;
  const auto store = server.Open();
  const auto copy = PostgresStateStore::Open({.url = server->url(), .cluster = "copy"}).value();
  const std::string large(internal::kImportedRowBytes / 20, 'x');
  StateSnapshot saved = MapOf(30, large);
  saved.json = "1";
  saved.marks[large] = 1;
  ASSERT_THAT(RowOwner(*store, {"k", "a"}).TrySave(saved), IsOk());
  const auto exported = [&](const StateCatalog::Visitor& write) {
    return internal::HistoryArchive::Of(*store)->ExportAll("", kPatience,
                                                           internal::JoinRows(write));
  };

  EXPECT_THAT(CopyStates(*store, *copy, {.timeout = kPatience}), IsOk());
  EXPECT_THAT(internal::WritePostgresStates({.url = server->url(), .cluster = "restored"},
                                            kPatience, exported),
              IsOk());

  EXPECT_EQ(Counts(server), "90 3 3 0");
  EXPECT_EQ(
      server.Sql("SELECT count(DISTINCT (marks, data)) FROM quern.grain_state WHERE kind = 'k'"),
      "1");
  EXPECT_TRUE(RowOwner(*copy, {"k", "a"}).Text({"map.m", "9"}) == "9=" + large + " ");
}

TEST(KnownRecordsTest, ItKnowsOnlyTheNotedRevisionsOfRecentGrains) {
  KnownRecords known;
  const auto knows = [&](size_t grain, uint64_t revision) {
    return known.Find({{"k", std::to_string(grain)}, {}, revision}).has_value();
  };

  for (size_t i = 0; i <= kKnownRecordsMax; ++i)
    known.Note({"k", std::to_string(i)}, {.revision = 7});

  EXPECT_TRUE(knows(kKnownRecordsMax / 2, 7) && knows(kKnownRecordsMax, 7));
  EXPECT_FALSE(knows(0, 7) || knows(kKnownRecordsMax, 8));
}

}  // namespace quern::postgres::rows_test
