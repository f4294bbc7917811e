// PostgresStateStore with abandoned sessions, slow answers and the locks of other programs.

#include <csignal>
#include <fstream>
#include <optional>

#include "lane.h"
#include "pooler.h"
#include "quern/runtime/internal/row_store.h"
#include "quern/runtime/internal/state_row.h"
#include "server.h"
#include "valve.h"

namespace quern::postgres::sessions_test {

constexpr char kCommitsThatWait[] =
    "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'";

class PostgresSessionsTest : public ::testing::Test {
 protected:
  std::string Url(uint16_t port) { return server_->url("127.0.0.1:" + std::to_string(port)); }
  std::unique_ptr<PostgresStateStore> OpenAt(uint16_t port) {
    return PostgresStateStore::Open({.url = Url(port), .connections = 1, .timeout = kPatience})
        .value();
  }

  // The checkpointer publishes the setting, and has read it before a checkpoint that follows.
  void RequireStandby(const std::string& names) {
    ASSERT_EQ(server_.Sql("ALTER SYSTEM SET synchronous_standby_names = '" + names + "'"), "");
    ASSERT_EQ(server_.Sql("SELECT pg_reload_conf()"), "t");
    server_.Await("SHOW synchronous_standby_names", names);
    ASSERT_EQ(server_.Sql("CHECKPOINT"), "");
  }

  // Returns a session that holds the locks of the statement.
  std::unique_ptr<Connection> Lock(const std::string& sql) {
    auto other = server_.Connect();
    EXPECT_THAT(RunSql(*other, "BEGIN; " + sql), Not(HasSubstr("error")));
    return other;
  }

  int LockTimeouts() {
    std::ifstream log(server_.folder() + "/postgres/postgres.log");
    int count = 0;
    for (std::string line; std::getline(log, line);)
      count += line.ends_with("lock timeout") ? 1 : 0;
    return count;
  }

  static Status RenewLease(StateStore& store) {
    const auto claimed =
        Begin<ClaimedState>([&](auto done) {
          store.Claim({internal::kStoreKind, internal::kStoreUserKey}, {}, kPatience, done);
        }).get();
    return claimed.ok() ? Save(store, claimed->claim, "").status() : claimed.status();
  }

  static auto BeginSaveOf(StateStore& store, const StateClaim& claim,
                          const StateSnapshot& snapshot) {
    return Begin<StateClaim>([&](auto done) { store.Save(claim, snapshot, kPatience, done); });
  }

  Server server_{{"fsync=off"}};
};

// The parameter says whether the route leads through PgBouncer.
class PostgresRouteTest : public PostgresSessionsTest, public ::testing::WithParamInterface<bool> {
 protected:
  std::optional<Pooler> pooler_;
  const uint16_t port_ = GetParam() ? pooler_.emplace(server_).port() : server_->port();
  std::unique_ptr<PostgresStateStore> store_ = OpenAt(port_);
};
INSTANTIATE_TEST_SUITE_P(Pooled, PostgresRouteTest, ::testing::Bool());

TEST_P(PostgresRouteTest, ANodeThatDoesNotReadItsClaimHoldsNoLock) {
  const std::string large(32 << 20, 'x');
  ASSERT_THAT(Save(*store_, Claim(*store_, "a").claim, large), IsOk());
  Valve valve(port_);
  const auto paused = OpenAt(valve.port());
  Claim(*paused, "other");
  valve.Hold();
  auto claiming = BeginClaim(*paused, "a", 2);
  server_.Await("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'ClientWrite'", "1");

  const Status taken = BeginClaim(*store_, "a", 3).get().status();
  valve.Release();

  EXPECT_THAT(taken, IsOk());
  const ClaimedState stale = claiming.get().value();
  EXPECT_TRUE(stale.snapshot.data == large);
  EXPECT_THAT(Save(*paused, stale.claim, "stale"), StatusIs(Code::kAborted));
}

TEST_P(PostgresRouteTest, ACommitThatIsGivenUpIsCancelled) {
  const Address address = Address::Parse({.url = Url(port_)}).value();
  auto connection = Connection::Open(address).value();
  RequireStandby("absent");
  connection->RunScript("UPDATE quern.store SET runs = 7", [] { return Duration::zero(); });
  server_.Await(kCommitsThatWait, "1");

  connection.reset();

  server_.Await(kCommitsThatWait, "0");
}

TEST_P(PostgresRouteTest, AClosedStoreLeavesNoWaitingClaim) {
  RequireStandby("absent");
  EXPECT_THAT(BeginClaim(*store_, "a", 1, 300ms).get(), StatusIs(Code::kDeadlineExceeded));
  server_.Await(kCommitsThatWait, "1");

  store_.reset();

  server_.Await(kCommitsThatWait, "0");
}

TEST_P(PostgresRouteTest, LockedRowsCostOneWaitAndFailOnlyTheirGrains) {
  std::vector<StateClaim> claims;
  for (int i = 0; i < 30; ++i) claims.push_back(Claim(*store_, std::to_string(i)).claim);
  const auto other = Lock("SELECT key FROM quern.grain_state FOR UPDATE");
  std::vector<std::future<StatusOr<StateClaim>>> locked;

  for (const StateClaim& claim : claims) locked.push_back(BeginSave(*store_, claim, "x"));

  EXPECT_THAT(RenewLease(*store_), IsOk());
  EXPECT_THAT(Save(*store_, Claim(*store_, "free").claim, "x"), IsOk());
  for (auto& saved : locked)
    EXPECT_THAT(saved.get(), StatusIs(Code::kUnavailable, HasSubstr("lock")));
  EXPECT_THAT(BeginClaim(*store_, "7", 2).get(), StatusIs(Code::kUnavailable, HasSubstr("k/7")));
  EXPECT_EQ(LockTimeouts(), 1);
  ASSERT_EQ(RunSql(*other, "COMMIT"), "");
  EXPECT_THAT(Save(*store_, claims[7], "x"), IsOk());
}

TEST_F(PostgresSessionsTest, CreatingAnIndexDelaysOnlySavesWithJsonAndFailsNone) {
  const auto store = OpenAt(server_->port());
  const StateClaim claim = Claim(*store, "json").claim;
  const auto other = Lock("CREATE INDEX ON quern.grain_json (json)");

  auto saving = BeginSaveOf(*store, claim, {.data = "", .marks = {}, .json = "1"});

  EXPECT_THAT(Save(*store, Claim(*store, "plain").claim, "x"), IsOk());
  EXPECT_THAT(RenewLease(*store), IsOk());
  ASSERT_EQ(RunSql(*other, "COMMIT"), "");
  EXPECT_THAT(saving.get(), IsOk());
  EXPECT_EQ(server_.Sql("SELECT json FROM quern.grain_json"), "1");
}

TEST_F(PostgresSessionsTest, ALockInAnotherTableDelaysItsSaveApartFromTheBatch) {
  const auto store = OpenAt(server_->port());
  const StateClaim waking = Claim(*store, "a").claim;
  const StateClaim plain = Claim(*store, "b").claim;
  const auto other = Lock("LOCK quern.grain_wake_up IN SHARE MODE");
  std::future<StatusOr<StateClaim>> delayed;
  std::future<StatusOr<StateClaim>> free;

  InOneBatch(*store, [&] {
    delayed = BeginSaveOf(*store, waking, {.data = "", .marks = {}, .wake_at = WallTime(1ms)});
    free = BeginSave(*store, plain, "x");
  });

  EXPECT_THAT(free.get(), IsOk());
  ASSERT_EQ(RunSql(*other, "COMMIT"), "");
  EXPECT_THAT(delayed.get(), IsOk());
}

TEST_F(PostgresSessionsTest, TheNextConnectionEndsTheProcessOfABrokenOne) {
  Valve valve(server_->port());
  const auto store = OpenAt(valve.port());
  RequireStandby("absent");
  auto claiming = BeginClaim(*store, "a");
  server_.Await(kCommitsThatWait, "1");
  const std::string first =
      server_.Sql("SELECT pid FROM pg_stat_activity WHERE wait_event = 'SyncRep'");

  valve.Cut();

  server_.Await("SELECT count(*) FROM pg_stat_activity WHERE pid = " + first, "0");
  RequireStandby("");
  EXPECT_THAT(claiming.get(), IsOk());
}

TEST_F(PostgresSessionsTest, ProcessesThatCannotBeEndedAreBounded) {
  const Address address = Address::Parse({.url = server_->url()}).value();
  std::vector<pid_t> hanging;

  while (hanging.size() < 10) {
    const auto connection = Connection::Open(address);
    if (!connection.ok()) break;
    hanging.push_back(std::stoi(RunSql(**connection, "SELECT pg_backend_pid()")));
    server_.Await(
        "SELECT wait_event FROM pg_stat_activity WHERE pid = " + std::to_string(hanging.back()),
        "ClientRead");
    kill(hanging.back(), SIGSTOP);
    (*connection)->RunScript("SELECT 1", [] { return Duration::zero(); });
  }
  for (const pid_t process : hanging) kill(process, SIGCONT);

  EXPECT_EQ(hanging.size(), 6U);
  server_.Await("SELECT count(*) FROM pg_stat_activity WHERE application_name = 'quern'", "1");
  EXPECT_THAT(Connection::Open(address), IsOk());
}

TEST_F(PostgresSessionsTest, LateAnswersKeepTheirConnection) {
  Valve valve(server_->port());
  const auto store = OpenAt(valve.port());
  const StateClaim claim = Claim(*store, "a").claim;

  valve.Hold();
  EXPECT_THAT(Save(*store, claim, "late", 200ms), StatusIs(Code::kDeadlineExceeded));
  valve.Release();
  EXPECT_EQ(Claim(*store, "a").snapshot.data, "late");
  valve.Hold();
  auto reading = Begin<std::vector<internal::WakeUp>>(
      [&](auto done) { store->row_store()->ReadWakeUps({}, 200ms, done); });
  EXPECT_THAT(reading.get().status(), StatusIs(Code::kUnavailable));
  valve.Release();

  EXPECT_THAT(Save(*store, Claim(*store, "a").claim, "next"), IsOk());
  EXPECT_EQ(valve.arrivals(), 1);
}

TEST_F(PostgresSessionsTest, ALateAnswerKeepsTheConnectionOfALane) {
  Valve valve(server_->port());
  const Address address = Address::Parse({.url = Url(valve.port())}).value();
  Lane lane(address, 1);
  const auto run = [&](Duration timeout) {
    const auto select = [](Session& session) { return session.Run("SELECT 1", {}); };
    return Begin<Rows>([&](auto done) { lane.Add<Rows>(timeout, select, done); }).get().status();
  };
  ASSERT_THAT(run(kPatience), IsOk());

  valve.Hold();
  EXPECT_THAT(run(200ms), StatusIs(Code::kUnavailable));
  valve.Release();

  EXPECT_THAT(run(kPatience), IsOk());
  EXPECT_EQ(valve.arrivals(), 1);
}

TEST_F(PostgresSessionsTest, ASlowLoginSucceedsUnlessTheUrlLimitsIt) {
  const auto open = [&](const std::string& more) {
    const std::string url = server_->url() + "?options=-cpost_auth_delay%3D3" + more;
    return Connection::Open(Address::Parse({.url = url}).value()).status();
  };

  auto limited = std::async(std::launch::async, open, "&connect_timeout=2");

  EXPECT_THAT(open(""), IsOk());
  EXPECT_THAT(limited.get(), StatusIs(Code::kUnavailable));
}

TEST_F(PostgresSessionsTest, AStandbyBehindPgBouncerIsRefusedOnlyUntilItsPromotion) {
  Server standby({"fsync=off"}, &server_);
  const Pooler pooler(standby);
  const std::string pooled = Url(pooler.port());
  const auto open = [](const std::string& url) {
    return Connection::Open(Address::Parse({.url = url}).value());
  };
  const Time deadline = SystemClock().Now() + kPatience;
  while (!open(pooled + "?target_session_attrs=any").ok()) ASSERT_LT(SystemClock().Now(), deadline);
  EXPECT_THAT(open(pooled), StatusIs(Code::kUnavailable, HasSubstr("read-only")));
  const auto primary = open(server_->url(standby.address() + "," + server_.address())).value();
  EXPECT_EQ(RunSql(*primary, "SELECT pg_is_in_recovery()"), "f");

  ASSERT_EQ(standby.Sql("SELECT pg_promote()"), "t");

  const auto promoted = open(pooled);
  ASSERT_THAT(promoted, IsOk());
  EXPECT_EQ(RunSql(**promoted, "CREATE TABLE written ()"), "");
  server_->Kill();
  EXPECT_THAT(open(server_->url(server_.address() + ",127.0.0.1:" + std::to_string(pooler.port()))),
              IsOk());
}

TEST_F(PostgresSessionsTest, BothEndsSendKeepalivesAndKeepGivenSettings) {
  ASSERT_EQ(server_.Sql("ALTER ROLE quern SET tcp_keepalives_interval = 7"), "");

  Address address = Address::Parse({.url = server_->url() + "?keepalives_interval=7"}).value();

  EXPECT_EQ(address.parameters["keepalives_idle"] + " " + address.parameters["keepalives_interval"],
            "10 7");
  EXPECT_EQ(
      server_.Sql("SHOW tcp_keepalives_idle") + " " + server_.Sql("SHOW tcp_keepalives_interval"),
      "10 7");
  EXPECT_EQ(server_.Sql("SHOW tcp_user_timeout"), "15000");
}

TEST_F(PostgresSessionsTest, AProjectionThatMayNotCreateItsTableNamesTheGrant) {
  ASSERT_EQ(
      server_.Sql("CREATE USER app PASSWORD 'pw'; REVOKE CREATE ON SCHEMA public FROM PUBLIC"), "");
  const Address address =
      Address::Parse({.url = "postgres://app:pw@" + server_.address() + "/postgres"}).value();
  const auto connection = Connection::Open(address).value();
  const auto create = [&] {
    Session session(*connection, address, kPatience);
    EXPECT_THAT(session.Begin(), IsOk());
    return session.CommitWith({{"CREATE TABLE audit ()", {}}}, {"SELECT 1"});
  };
  const std::string refusal(create().message());
  ASSERT_THAT(refusal, HasSubstr("GRANT"));

  ASSERT_EQ(server_.Sql(refusal.substr(refusal.find("GRANT"))), "");

  EXPECT_THAT(create(), IsOk());
}

TEST_F(PostgresSessionsTest, ARoleThatOnlyReadsCanListStates) {
  const auto writer = server_.Open();
  ASSERT_THAT(Save(*writer, Claim(*writer, "a").claim, "x"), IsOk());
  ASSERT_EQ(server_.Sql("CREATE USER reader PASSWORD 'pw' IN ROLE pg_read_all_data"), "");
  PostgresStateStoreOptions options{
      .url = "postgres://reader:pw@" + server_.address() + "/postgres", .creates_tables = false};
  EXPECT_THAT(PostgresStateStore::Open(options), StatusIs(Code::kPermissionDenied));

  options.only_reads = true;
  const auto reader = PostgresStateStore::Open(options);

  ASSERT_THAT(reader, IsOk());
  std::string listed;
  const auto list = [&](const StoredState& state) {
    listed += state.snapshot.data;
    return absl::OkStatus();
  };
  EXPECT_THAT((*reader)->ForEach("k", kPatience, list), IsOk());
  EXPECT_EQ(listed, "x");
}

}  // namespace quern::postgres::sessions_test
