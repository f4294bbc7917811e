// PostgresStateStore when its server crashes, is silent, is replaced by a standby, or goes back in time.

#include <atomic>
#include <csignal>
#include <thread>

#include "../../cluster/nats/nats_proxy.h"
#include "quern/testing/internal/row_store_cases.h"
#include "server.h"

namespace quern::postgres::faults_test {

constexpr char kWaitsForStandby[] = "FROM pg_stat_activity WHERE wait_event = 'SyncRep'";

void RequireStandby(Server& server, const std::string& names) {
  ASSERT_EQ(server.Sql("ALTER SYSTEM SET synchronous_standby_names = '" + names + "'"), "");
  ASSERT_EQ(server.Sql("SELECT pg_reload_conf()"), "t");
  server.Await("SHOW synchronous_standby_names", names);
}

// Returns the server process whose commit waits for a standby, unless that is `former`.
std::string AwaitWaitingCommit(Server& server, const std::string& former = "0") {
  const std::string others = std::string(kWaitsForStandby) + " AND pid <> " + former;
  server.Await("SELECT count(*) " + others, "1");
  return server.Sql("SELECT pid " + others);
}

// Grains that each save 1, 2, 3 and so on, without a pause.
class Counters {
 public:
  explicit Counters(StateStore& store) : store_(store) {
    for (size_t i = 0; i < kCount; ++i) threads_.emplace_back([this, i] { Count(i); });
  }
  ~Counters() { Stop(); }

  void AwaitProgress() {
    const int wanted = saves_ + 500;
    while (saves_ < wanted && failures_ == 0) std::this_thread::yield();
  }

  void ExpectAllStored() {
    Stop();
    EXPECT_EQ(failures_, 0);
    for (size_t i = 0; i < kCount; ++i) {
      EXPECT_EQ(Claim(store_, std::to_string(i), 2).snapshot.data, std::to_string(confirmed_[i]));
    }
  }

 private:
  static constexpr size_t kCount = 16;

  // A save that the server has lost makes the next one fail, because that has its revision.
  void Count(size_t i) {
    for (StatusOr<StateClaim> claim = Claim(store_, std::to_string(i)).claim; !stops_; ++saves_) {
      claim = Save(store_, *claim, std::to_string(confirmed_[i] + 1));
      EXPECT_THAT(claim, IsOk());
      if (!claim.ok()) return (void)++failures_;
      ++confirmed_[i];
    }
  }
  void Stop() {
    stops_ = true;
    for (std::thread& thread : std::exchange(threads_, {})) thread.join();
  }

  StateStore& store_;
  std::atomic<bool> stops_ = false;
  std::atomic<int> saves_ = 0;
  std::atomic<int> failures_ = 0;
  int confirmed_[kCount] = {};
  std::vector<std::thread> threads_;
};

// The setting would lose the last commits, so the store overrides it.
TEST(PostgresFaultsTest, KillsOfTheServerFailNoSaveAndLoseNone) {
  Server server({"synchronous_commit=off", "wal_writer_delay=10s"});
  const auto store = server.Open();
  Counters counters(*store);

  for (int kill = 0; kill < 3; ++kill) {
    counters.AwaitProgress();
    server->Kill();
    ASSERT_THAT(server->Restart(), IsOk());
  }
  counters.AwaitProgress();

  counters.ExpectAllStored();
}

TEST(PostgresFaultsTest, ThePromotionOfASynchronousStandbyFailsNoSaveAndLosesNone) {
  Server primary;
  Server standby({}, &primary);
  RequireStandby(primary, "*");
  const auto store =
      PostgresStateStore::Open({.url = primary->url(standby.address() + "," + primary.address())})
          .value();
  Counters counters(*store);
  counters.AwaitProgress();

  primary->Kill();
  ASSERT_EQ(standby.Sql("SELECT pg_promote()"), "t");
  counters.AwaitProgress();

  counters.ExpectAllStored();
}

TEST(PostgresFaultsTest, ASaveWhoseReplyIsLostSucceeds) {
  Server server;
  cluster::NatsProxy proxy(server->port());
  const auto store =
      PostgresStateStore::Open({.url = server->url("127.0.0.1:" + std::to_string(proxy.port()))})
          .value();
  const StateClaim claim = Claim(*store, "a").claim;
  RequireStandby(server, "absent");
  auto saving = BeginSave(*store, claim, "once");
  AwaitWaitingCommit(server);

  proxy.Cut();
  RequireStandby(server, "");

  const StatusOr<StateClaim> saved = saving.get();
  ASSERT_THAT(saved, IsOk());
  EXPECT_THAT(Save(*store, *saved, "next"), IsOk());
}

TEST(PostgresFaultsTest, ACommitThatNoStandbyHasConfirmedIsNotAcknowledged) {
  Server server({"client_min_messages=error"});
  const auto store = server.Open("?connections=1");
  const StateClaim claim = Claim(*store, "a").claim;
  RequireStandby(server, "absent");
  auto saving = BeginSave(*store, claim, "visible");
  const std::string first = AwaitWaitingCommit(server);

  ASSERT_EQ(server.Sql("SELECT pg_cancel_backend(" + first + ")"), "t");
  AwaitWaitingCommit(server, first);

  EXPECT_EQ(server.Sql("SELECT encode(data, 'escape') FROM quern.grain_state"), "visible");
  EXPECT_EQ(saving.wait_for(0s), std::future_status::timeout);
  RequireStandby(server, "");
  EXPECT_THAT(saving.get(), IsOk());
}

TEST(PostgresFaultsTest, ARepeatedSaveChangesRowsAndEventsOnce) {
  Server server({"client_min_messages=error", "synchronous_commit=off"});
  const auto store = server.Open("?connections=1");
  internal::RowOwner owner(*store, {"k", "a"});
  std::vector<internal::StoredRow> rows(internal::kRowsPerSweep + 1);
  for (size_t i = 0; i < rows.size(); ++i)
    rows[i] = {"p", std::to_string(i), "", WallTime(Duration(i))};
  owner.Change(rows);
  const StateSnapshot next{.data = "",
                           .marks = {},
                           .events = {{.number = 1}},
                           .rows = internal::RowWrite{.sweeps = {{"p", WallTime(1h)}}},
                           .wake_at = WallTime(1ms)};
  RequireStandby(server, "absent");
  auto saving = Begin<StateClaim>(
      [&](auto done) { store->Save(owner.claimed.claim, next, kPatience, done); });
  const std::string first = AwaitWaitingCommit(server);

  ASSERT_EQ(server.Sql("SELECT pg_cancel_backend(" + first + ")"), "t");
  AwaitWaitingCommit(server, first);
  RequireStandby(server, "");

  owner.claimed.claim = saving.get().value();
  EXPECT_EQ(owner.Text() + owner.WakeUps(), "1000= k/a@1 ");
  EXPECT_EQ(server.Sql("SELECT max(id) FROM quern.grain_event"), "1");
}

TEST(PostgresFaultsTest, ASilentServerCostsOneTimeoutAndTheWriteMayStillLand) {
  Server server;
  const auto store = server.Open("?connections=1");  // a second one would answer instead
  const StateClaim claim = Claim(*store, "a").claim;
  const StateClaim other = Save(*store, Claim(*store, "b").claim, "first").value();
  const pid_t backend = std::stoi(
      server.Sql("SELECT pid FROM pg_stat_activity WHERE query LIKE 'SELECT * FROM%apply%'"));
  ASSERT_EQ(kill(backend, SIGSTOP), 0);

  const Status first = Save(*store, claim, "late", 300ms).status();
  const Status second = Save(*store, other, "on a new connection").status();
  kill(backend, SIGCONT);

  EXPECT_THAT(first, StatusIs(Code::kDeadlineExceeded, HasSubstr("has not answered")));
  EXPECT_THAT(second, IsOk());
}

TEST(PostgresFaultsTest, WithoutAServerASaveIsGuaranteedNotWrittenAndSaysWhy) {
  Server server;
  const auto store = server.Open();
  const StateClaim claim = Claim(*store, "a").claim;
  server->Stop();

  const Status failed = Save(*store, claim, "x", 1s).status();

  EXPECT_THAT(failed, StatusIs(Code::kUnavailable, HasSubstr(server.address())));
  EXPECT_EQ(ReasonOf(failed), Reason::kStorageUnavailable);
  ASSERT_THAT(server->Restart(), IsOk());
  EXPECT_THAT(Save(*store, claim, "x"), IsOk());
}

TEST(PostgresFaultsTest, AnOldClaimCannotWriteAfterTheDatabaseHasGoneBackInTime) {
  Server server;
  const auto store = server.Open();
  const StateClaim first = Claim(*store, "a").claim;
  ASSERT_EQ(server.Sql("CREATE TABLE copy AS TABLE quern.grain_state"), "");
  const StateClaim old_owner = Save(*store, Save(*store, first, "lost").value(), "lost").value();
  ASSERT_EQ(server.Sql("TRUNCATE quern.grain_state; INSERT INTO quern.grain_state TABLE copy"), "");

  ASSERT_THAT(Save(*store, Claim(*store, "a").claim, "new"), IsOk());

  EXPECT_THAT(Save(*store, old_owner, "stale"), StatusIs(Code::kAborted));
}

TEST(PostgresFaultsTest, ClosingAnswersTheCallsThatWait) {
  Server server;
  auto store = server.Open();
  server->Stop();
  auto claiming = BeginClaim(*store, "a");

  store.reset();

  EXPECT_THAT(claiming.get(), StatusIs(Code::kCancelled));
}

}  // namespace quern::postgres::faults_test
