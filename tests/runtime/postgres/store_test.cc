// PostgresStateStore on a healthy server.

#include <algorithm>
#include <fstream>
#include <thread>

#include "pooler.h"
#include "quern/runtime/state_transfer.h"
#include "quern/testing/state_store_conformance.h"
#include "server.h"

namespace quern::postgres {

class PostgresHarness {
 public:
  StateStore& first() { return *first_; }
  StateStore& second() { return *second_; }

 private:
  Server server_;
  const std::unique_ptr<PostgresStateStore> first_ = server_.Open();
  const std::unique_ptr<PostgresStateStore> second_ = server_.Open();
};

}  // namespace quern::postgres

namespace quern::testing {
INSTANTIATE_TYPED_TEST_SUITE_P(Postgres, StateStoreConformance, postgres::PostgresHarness);
}

namespace quern::postgres::store_test {

std::vector<StateClaim> ClaimMany(StateStore& store, int count) {
  std::vector<std::future<StatusOr<ClaimedState>>> claiming;
  claiming.reserve(static_cast<size_t>(count));
  for (int i = 0; i < count; ++i) claiming.push_back(BeginClaim(store, std::to_string(i)));
  std::vector<StateClaim> claims;
  claims.reserve(claiming.size());
  for (auto& claimed : claiming) claims.push_back(claimed.get().value().claim);
  return claims;
}

// Returns the outcome of a save of each grain, which are all under way at once.
std::vector<Status> SaveAll(StateStore& store, const std::vector<StateClaim>& claims) {
  std::vector<std::future<StatusOr<StateClaim>>> saving;
  saving.reserve(claims.size());
  for (const StateClaim& claim : claims)
    saving.push_back(BeginSave(store, claim, "v" + claim.id.key));
  std::vector<Status> outcomes;
  outcomes.reserve(saving.size());
  for (auto& saved : saving) outcomes.push_back(saved.get().status());
  return outcomes;
}

TEST(PostgresStoreTest, ManyActivationsShareCommitsAndTheGivenConnections) {
  Server server;
  const auto store = server.Open("?connections=3");

  const std::vector<StateClaim> claims = ClaimMany(*store, 100'000);

  EXPECT_EQ(server.Sql("SELECT count(*) FROM quern.grain_state"), "100000");
  EXPECT_EQ(server.Sql("SELECT count(DISTINCT xmin::text) < 5000 FROM quern.grain_state"), "t");
  EXPECT_EQ(
      server.Sql(
          "SELECT count(*) BETWEEN 1 AND 3 FROM pg_stat_activity WHERE query = 'CLOSE quern'"),
      "t");
}

TEST(PostgresStoreTest, AStaleOrInvalidRowFailsOnlyItsOwnSave) {
  Server server;
  const auto store = server.Open();
  std::vector<StateClaim> claims = ClaimMany(*store, 300);
  Claim(*store, "100", 2);
  claims[200].id.key = "\xff";

  std::vector<Status> outcomes = SaveAll(*store, claims);

  EXPECT_THAT(std::exchange(outcomes[100], Status()), StatusIs(Code::kAborted));
  EXPECT_THAT(std::exchange(outcomes[200], Status()),
              StatusIs(Code::kInvalidArgument, HasSubstr("UTF8")));
  EXPECT_THAT(outcomes, ::testing::Each(IsOk()));
}

TEST(PostgresStoreTest, ARowThatAnotherProgramHasLockedFailsOnlyItsOwnSave) {
  Server server;
  const auto store = server.Open();
  const std::vector<StateClaim> claims = ClaimMany(*store, 300);
  const auto operators = server.Connect();
  ASSERT_EQ(
      RunSql(*operators, "BEGIN; SELECT key FROM quern.grain_state WHERE key = '150' FOR UPDATE"),
      "150");

  std::vector<Status> outcomes = SaveAll(*store, claims);

  EXPECT_THAT(std::exchange(outcomes[150], Status()),
              StatusIs(Code::kUnavailable, HasSubstr("k/150")));
  EXPECT_THAT(outcomes, ::testing::Each(IsOk()));
}

TEST(PostgresStoreTest, OverlappingBatchesOfTwoProcessesDoNotDeadlock) {
  Server server({"deadlock_timeout=10ms"});
  const auto up = server.Open();
  const auto down = server.Open();
  std::vector<std::future<StatusOr<ClaimedState>>> claims;

  for (int i = 0; i < 20'000; ++i) {
    claims.push_back(BeginClaim(*up, std::to_string(i % 200)));
    claims.push_back(BeginClaim(*down, std::to_string(199 - i % 200)));
  }

  for (auto& claimed : claims) ASSERT_THAT(claimed.get(), IsOk());
  std::ifstream log(server.folder() + "/postgres/postgres.log");
  EXPECT_THAT(std::string(std::istreambuf_iterator<char>(log), {}), Not(HasSubstr("deadlock")));
}

TEST(PostgresStoreTest, TheLargestStateIsKeptAndALargerOneRefused) {
  Server server;
  const auto store = server.Open();
  const StateClaim claim = Claim(*store, "a").claim;
  const std::string largest(kPostgresStateBytesMax, 'x');

  EXPECT_THAT(Save(*store, claim, largest + "x"),
              StatusIs(Code::kInvalidArgument, HasSubstr("67108864")));
  EXPECT_THAT(Save(*store, claim, largest), IsOk());
  EXPECT_TRUE(Claim(*store, "a").snapshot.data == largest);
}

TEST(PostgresStoreTest, AListingIsOneMomentInByteOrderWhateverTheCollation) {
  Server server;
  ASSERT_EQ(server.Sql(
                "CREATE DATABASE postgres2 TEMPLATE template0 LOCALE_PROVIDER icu ICU_LOCALE 'en'"),
            "");
  const auto store = server.Open("2");
  const std::vector<std::string> keys = {"B", "a", "z", "é"};
  for (const std::string& key : keys)
    ASSERT_THAT(Save(*store, Claim(*store, key).claim, "old"), IsOk());
  Claim(*store, "never saved");
  std::string listed;

  const Status read = store->ForEach("k", kPatience, [&](const StoredState& state) {
    listed += state.id.key + "=" + state.snapshot.data + " ";
    return Save(*store, Claim(*store, "z").claim, "new").status();
  });

  EXPECT_THAT(read, IsOk());
  EXPECT_EQ(listed, "B=old a=old z=old é=old ");
}

TEST(PostgresStoreTest, ClustersAndSchemasHaveSeparateStates) {
  Server server;
  const auto first = server.Open();
  ASSERT_THAT(Save(*first, Claim(*first, "a").claim, "mine"), IsOk());

  const auto other = PostgresStateStore::Open({.url = server->url(), .cluster = "'other'"}).value();

  EXPECT_FALSE(Claim(*other, "a").exists);
  EXPECT_FALSE(Claim(*server.Open("?schema=Shop-2&sslmode=disable"), "a").exists);
  EXPECT_THAT(CopyStates(*first, *other), IsOk());
  EXPECT_EQ(Claim(*other, "a").snapshot.data, "mine");
}

TEST(PostgresStoreTest, TenProcessesCreateTheTablesAtOnce) {
  Server server;
  std::vector<std::future<Status>> openings;
  openings.reserve(10);

  for (int i = 0; i < 10; ++i) {
    openings.push_back(std::async(std::launch::async, [url = server->url()] {
      return PostgresStateStore::Open({.url = url, .timeout = kPatience}).status();
    }));
  }

  for (auto& opened : openings) EXPECT_THAT(opened.get(), IsOk());
  EXPECT_EQ(server.Sql("SELECT count(*) FROM quern.store"), "1");
}

TEST(PostgresStoreTest, AUserWithoutRightsGetsTheSqlThatGrantsThem) {
  Server server;
  for (const std::string user : {"creator", "reader"}) {
    ASSERT_EQ(server.Sql("CREATE USER " + user + " PASSWORD 'p@ss'"), "");
    const std::string url = "PostgreSQL://" + user + ":p%40ss@" + server.address() + "/postgres";
    const Status refused = PostgresStateStore::Open({.url = url}).status();
    ASSERT_THAT(refused, StatusIs(Code::kPermissionDenied, HasSubstr("run: ")));
    const std::string message(refused.message());

    ASSERT_EQ(server.Sql(message.substr(message.find("run: ") + 5)), "");

    const auto store = PostgresStateStore::Open({.url = url}).value();
    EXPECT_THAT(Save(*store, Claim(*store, user).claim, "x"), IsOk());
  }
}

TEST(PostgresStoreTest, WhatItCannotUseIsRefusedWithItsCause) {
  Server server;
  const auto open = [&](const std::string& rest, bool creates = true) {
    return PostgresStateStore::Open(
               {.url = server->url() + rest, .creates_tables = creates, .timeout = 1s})
        .status();
  };
  ASSERT_EQ(server.Sql("CREATE DATABASE postgres1 TEMPLATE template0 ENCODING 'LATIN1'"), "");

  EXPECT_THAT(open("", /*creates=*/false), StatusIs(Code::kNotFound));
  EXPECT_THAT(open("1"), StatusIs(Code::kFailedPrecondition, HasSubstr("LATIN1")));
  EXPECT_THAT(open("3"), StatusIs(Code::kUnavailable, HasSubstr("\"postgres3\" does not exist")));
  EXPECT_THAT(open("?sslmod=require"), StatusIs(Code::kInvalidArgument, HasSubstr("\"sslmod\"")));
  EXPECT_THAT(open("?connections=many"), StatusIs(Code::kInvalidArgument, HasSubstr("1 to 64")));
  EXPECT_THAT(open("?schema=a%22;DROP"), StatusIs(Code::kInvalidArgument, HasSubstr("`schema`")));
  ASSERT_THAT(open(""), IsOk());
  ASSERT_EQ(server.Sql("UPDATE quern.store SET format = 3"), "");
  EXPECT_THAT(open(""), StatusIs(Code::kFailedPrecondition, HasSubstr("newer version")));
}

// The address 0.0.0.0 counts as beyond loopback, and yet leads to the test's own server.
TEST(PostgresStoreTest, BeyondLoopbackAServerWithoutTlsNeedsAnSslmode) {
  Server server;
  const std::string url = server->url("0.0.0.0:" + std::to_string(server->port()));

  EXPECT_THAT(PostgresStateStore::Open({.url = url, .timeout = 1ms}).status(),
              StatusIs(Code::kUnavailable, HasSubstr("sslmode=disable")));
  EXPECT_THAT(PostgresStateStore::Open({.url = url + "?sslmode=disable"}).status(), IsOk());
}

TEST(PostgresStoreTest, BeyondLoopbackOnlyAServerWithATrustedCertificateForItsHostIsUsed) {
  Server server;
  const std::string files = server.folder() + "/postgres/";
  const auto certify = [&](const std::string& name, const std::string& address) {
    const auto command = LocalPostgres::AsServerUser(
        {"openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=" + name,
         "-addext", "subjectAltName=IP:" + address, "-keyout", files + name + ".key", "-out",
         files + name});
    ASSERT_EQ(support::Subprocess::Start({.command = command, .search_path = true})->Reap().number,
              0);
  };
  const auto serve = [&](const std::string& name) {
    ASSERT_EQ(server.Sql("ALTER SYSTEM SET ssl = on"), "");
    ASSERT_EQ(server.Sql("ALTER SYSTEM SET ssl_cert_file = '" + files + name + "'"), "");
    ASSERT_EQ(server.Sql("ALTER SYSTEM SET ssl_key_file = '" + files + name + ".key'"), "");
    server->Stop();
    ASSERT_THAT(server->Restart(), IsOk());
  };
  const auto open = [&](const std::string& query) {
    const std::string url = server->url("0.0.0.0:" + std::to_string(server->port())) + query;
    return Connection::Open(Address::Parse({.url = url}).value()).status();
  };
  const auto is_refused = StatusIs(Code::kUnavailable, HasSubstr("sslrootcert=FILE"));
  certify("right", "0.0.0.0");
  certify("other", "127.0.0.2");

  serve("other");
  EXPECT_THAT(open(""), is_refused);
  EXPECT_THAT(open("?sslrootcert=" + files + "right"), is_refused);
  EXPECT_THAT(open("?sslrootcert=" + files + "other"), is_refused);
  EXPECT_THAT(open("?sslmode=require"), IsOk());
  serve("right");
  EXPECT_THAT(open("?sslrootcert=" + files + "right"), IsOk());
}

TEST(PostgresStoreTest, TheDefaultOfTlsReplacesNoChoiceAndCoversAServiceFile) {
  const TempFolder folder;
  const std::string file = folder.path() + "/services";
  std::ofstream(file) << "[far]\nhost=0.0.0.0\n[strict]\nhost=0.0.0.0\nsslmode=verify-full\n";
  setenv("PGSERVICEFILE", file.c_str(), 1);
  const auto mode = [](const std::string& rest) {
    return Address::Parse({.url = "postgres://" + rest}).value().parameters["sslmode"];
  };

  for (const char* rest : {"localhost,0.0.0.0/a", "localhost?hostaddr=0.0.0.0", "?service=far"})
    EXPECT_EQ(mode(rest), "verify-full") << rest;
  for (const char* rest : {"/a", "127.0.0.1,[::1]/a", "%2Frun/a", "?service=strict"})
    EXPECT_EQ(mode(rest), "") << rest;
  EXPECT_EQ(mode("0.0.0.0?sslmode=prefer"), "prefer");
  unsetenv("PGSERVICEFILE");
}

TEST(PostgresStoreTest, NoErrorHasThePassword) {
  Server server;
  const std::string host = "@" + server.address() + "/postgres";
  for (const std::string& url : std::vector<std::string>{
           "postgres://quern:secret" + host, "postgres://quern:a@secret" + host,
           "postgres://quern:a/secret" + host, "postgres://quern:a?secret" + host,
           "postgres://quern:secret%" + host, "postgres://quern:a?secret=b" + host,
           "postgres://quern:1/a?secret=b" + host, "postgres://quern" + host + "?password=secret",
           "postgres://quern" + host + "?password=secret%zz",
           "postgres://quern:secret@[::1/postgres",
           std::string("host=127.0.0.1 password=secret")}) {
    const Status refused = PostgresStateStore::Open({.url = url, .timeout = 1ms}).status();

    EXPECT_FALSE(refused.ok()) << url;
    EXPECT_THAT(refused.ToString(), Not(HasSubstr("secret"))) << url;
  }
}

TEST(PostgresStoreTest, AStatementIsPreparedOnceAndSurvivesTheLossOfItsSession) {
  Server server;
  const auto connection = server.Connect();
  const auto count_prepared = [&] {
    const Answer answer = connection->RunOften("SELECT count(*)::text FROM pg_prepared_statements",
                                               {}, [] { return kPatience; });
    return answer.rows.size() == 1 ? std::string(answer.rows.Bytes(0, 0)) : answer.error;
  };
  EXPECT_EQ(count_prepared() + count_prepared(), "11");

  ASSERT_EQ(RunSql(*connection, "DISCARD ALL"), "");

  EXPECT_EQ(count_prepared() + count_prepared(), "00");
}

TEST(PostgresStoreTest, ItWorksBehindPgBouncerInTransactionMode) {
  Server server;
  const Pooler pooler(server);
  const std::string port = std::to_string(pooler.port());
  const std::string url = server->url("127.0.0.1:" + port) + "?connections=4";

  const auto store = PostgresStateStore::Open({.url = url, .timeout = kPatience}).value();

  EXPECT_THAT(SaveAll(*store, ClaimMany(*store, 5000)), ::testing::Each(IsOk()));
  EXPECT_THAT(ListStates(*store), IsOkAndHolds(::testing::SizeIs(5000)));
  internal::RowOwner owner(*store, {"k", "a"});
  owner.Save(internal::RowWrite{.changes = {{"p", "a", "1"}}}, WallTime(1ms));
  EXPECT_EQ(owner.Text() + owner.WakeUps(), "a=1 k/a@1 ");
}

}  // namespace quern::postgres::store_test
