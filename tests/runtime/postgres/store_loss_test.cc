// Nodes on a state store that goes back, is emptied, or is moved on purpose.

#include <atomic>
#include <optional>

#include "quern/cluster/internal/store_guards.h"
#include "quern/cluster/nats_server.h"
#include "quern/cluster_node.h"
#include "quern/quern.h"
#include "quern/query.h"
#include "quern/runtime/memory_state_store.h"
#include "quern/runtime/sqlite_state_store.h"
#include "quern/runtime/state_transfer.h"
#include "quern/runtime/transaction.h"
#include "server.h"

namespace quern::postgres::store_loss_test {

struct SumApi : Protocol<int64_t(int64_t)> {
  static constexpr std::string_view kKind = "sum";
};
struct Total {
  int64_t sum = 0;
};
struct Sum : Grain<SumApi> {
  StatusOr<int64_t> On(const int64_t& n) {
    if (n == 0) return total->sum;
    if (key() != "kept") DeactivateSoon();
    return total.SaveThen(total->sum += n);
  }
  State<Total> total{this};
};

// A shared store that was written for one kind, and so has one record per key.
struct KeyStore : MemoryStateStore {
  void Claim(const GrainId& id, const Epoch& epoch, Duration timeout,
             std::function<void(StatusOr<ClaimedState>)> done) override {
    if (is_strict && id.kind != "sum") return done(absl::InvalidArgumentError("no such table"));
    MemoryStateStore::Claim({"sum", id.key}, epoch, timeout, std::move(done));
  }
  void Save(const StateClaim& claim, StateSnapshot snapshot, Duration timeout,
            std::function<void(StatusOr<StateClaim>)> done) override {
    if (claim.id.key == "a" && loses_next_save.exchange(false)) return done(claim);
    MemoryStateStore::Save(claim, std::move(snapshot), timeout, std::move(done));
  }
  StatusOr<std::string> CommitScopeOf(const StateClaim&) override { return "keys"; }
  void SaveAll(std::vector<StateWrite> writes, Duration timeout,
               std::function<void(StatusOr<std::vector<StateClaim>>)> done) override {
    if (loses_next_save.exchange(false)) return done(std::vector{writes.front().claim});
    MemoryStateStore::SaveAll(std::move(writes), timeout, std::move(done));
  }
  bool seen_by_other_processes() const override { return true; }

  std::atomic<bool> is_strict = false;
  std::atomic<bool> loses_next_save = false;
};

using Node = std::unique_ptr<ClusterNode>;

// Repeats the call while it is guaranteed not to have run.
StatusOr<int64_t> Count(ClusterNode& node, const std::string& key) {
  const Time deadline = SystemClock().Now() + kPatience;
  StatusOr<int64_t> sum;
  do {
    sum = node.Grain<SumApi>(key).Ask(int64_t{1}, kPatience);
  } while (absl::IsUnavailable(sum.status()) && SystemClock().Now() < deadline);
  return sum;
}

auto IsLost() { return StatusIs(Code::kDataLoss, HasSubstr("quern accept-loss")); }

// Returns the names of the stores whose loss it has accepted.
std::string AcceptLosses(ClusterNode& node) {
  std::string names;
  for (const auto& guard : node.system().Service<cluster::internal::StoreGuards>().All()) {
    auto loss = Begin<std::string>([&](auto done) { guard->AcceptLoss(kPatience, done); });
    if (!loss.get().value().empty()) names += guard->name();
  }
  return names;
}

double StandbyRisks(ClusterNode& node) {
  return node.system().Metrics().Value("quern_state_stores_with_async_standbys");
}

class StoreLossTest : public ::testing::Test {
 protected:
  StoreLossTest() {
    options_.cluster = "shop";
    options_.kinds = {KindOf<Sum>()};
    options_.lease = 4s;
    options_.log = LogLevel::kError;
  }

  void UseNats() {
    nats_ =
        cluster::NatsServer::Start({.data_folder = folder_.path() + "/nats", .sync_always = false})
            .value();
    options_.control_plane = nats_->url();
  }
  void UseFolder() { options_.data = folder_.path() + "/data"; }
  Node Start() const { return ClusterNode::Start(options_).value(); }
  StatusOr<int64_t> Visit(const std::string& key) const {
    const StatusOr<Node> node = ClusterNode::Start(options_);
    return node.ok() ? Count(**node, key) : node.status();
  }

  // Copies the database "postgres" by pg_dump, and returns the URL of the copy.
  std::string Dump(Server& server, const std::string& name) const {
    const std::string file = "--file=" + folder_.path() + "/dump.sql";
    std::string url = server->url() + "?dbname=" + name;
    EXPECT_EQ(server.Sql("CREATE DATABASE " + name), "");
    EXPECT_EQ(server.Run("pg_dump", {file}), 0);
    EXPECT_EQ(server.Run("psql", {"--dbname=" + url, "--quiet", "--output=/dev/null", file}), 0);
    return url;
  }

  TempFolder folder_;
  std::unique_ptr<cluster::NatsServer> nats_;
  ClusterNodeOptions options_;
};

TEST_F(StoreLossTest, ALaggingStandbyIsRefusedAndItsPromotionIsALossOnAllNodes) {
  Server primary;
  Server standby({}, &primary);
  primary.Await("SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'", "1");
  ASSERT_EQ(primary.Sql("CREATE USER app PASSWORD 'pw'; CREATE SCHEMA quern AUTHORIZATION app"),
            "");
  options_.state_store =
      "postgres://app:pw@" + primary.address() + "," + standby.address() + "/postgres";
  EXPECT_THAT(Visit("old"),
              StatusIs(Code::kFailedPrecondition, HasSubstr("ASYNCHRONOUS_STANDBYS")));
  options_.allow_asynchronous_standbys = true;
  const Node first = Start();
  EXPECT_EQ(StandbyRisks(*first), 1);
  ASSERT_THAT(Count(*first, "old"), IsOkAndHolds(1));
  standby.Await("SELECT count(data) FROM quern.grain_state WHERE key = 'old'", "1");
  ASSERT_EQ(standby.Sql("SELECT pg_promote()"), "t");
  ASSERT_THAT(Count(*first, "new"), IsOkAndHolds(1));

  primary->Kill();

  EXPECT_THAT(Count(*first, "new"), IsLost());
  EXPECT_THAT(Count(*first, "old"), IsLost());
  const Node second = Start();
  EXPECT_EQ(second->system().Metrics().Value("quern_store_lost_state", "state_store"), 1);
  EXPECT_EQ(AcceptLosses(*second), "state_store");
  for (const char* key : {"new", "a", "b", "c"}) EXPECT_THAT(Count(*first, key), IsOkAndHolds(1));
  EXPECT_THAT(Count(*first, "old"), IsOkAndHolds(2));
}

TEST_F(StoreLossTest, SavesFailWhileARunningServerCanLoseThem) {
  Server primary;
  options_.state_store = primary->url();
  options_.kinds = {KindOf<Sum>({.state_timeout = 1s})};
  const Node node = Start();
  const auto await_save = [&](const char* outcome) {
    const Time deadline = SystemClock().Now() + kPatience;
    std::string last;
    while (last.find(outcome) == last.npos && SystemClock().Now() < deadline)
      last = node->Grain<SumApi>("a").Ask(int64_t{1}, kPatience).status().ToString();
    EXPECT_THAT(last, HasSubstr(outcome));
  };
  const auto set = [&](const std::string& setting) {
    EXPECT_EQ(primary.Sql("ALTER SYSTEM SET " + setting), "");
    EXPECT_EQ(primary.Sql("SELECT pg_reload_conf()"), "t");
  };
  await_save("OK");

  set("fsync = off");
  await_save("fsync = on");
  set("fsync = on");
  await_save("OK");

  const Server standby({}, &primary);
  await_save("none of its standbys is synchronous");
  set("synchronous_standby_names = '*'");
  await_save("OK");
}

TEST_F(StoreLossTest, ASynchronousFailoverIsNoLoss) {
  Server primary({"synchronous_standby_names=*"});
  Server standby({}, &primary);
  UseFolder();
  options_.state_store = primary->url(primary.address() + "," + standby.address());
  Node node = Start();
  EXPECT_EQ(StandbyRisks(*node), 0);
  ASSERT_THAT(Count(*node, "a"), IsOkAndHolds(1));

  primary->Kill();
  ASSERT_EQ(standby.Sql("SELECT pg_promote()"), "t");

  EXPECT_THAT(Count(*node, "b"), IsOkAndHolds(1));
  node.reset();
  EXPECT_THAT(Visit("c"), IsOkAndHolds(1));
}

TEST_F(StoreLossTest, TheControlPlaneTellsAnOldDumpFromACompleteOne) {
  Server server;
  UseNats();
  options_.state_store = server->url();
  ASSERT_THAT(Visit("a"), IsOkAndHolds(1));

  options_.state_store = Dump(server, "copy");
  EXPECT_THAT(Visit("b"), IsOkAndHolds(1));

  options_.state_store = server->url();
  EXPECT_THAT(Visit("b"), IsLost());
  EXPECT_THAT(Visit("a"), IsLost());
}

TEST_F(StoreLossTest, ADataFolderShowsEmptiedTablesUntilTheLossIsAccepted) {
  Server server;
  UseFolder();
  options_.state_store = server->url();
  ASSERT_THAT(Visit("a"), IsOkAndHolds(1));

  ASSERT_EQ(server.Sql("DROP SCHEMA quern CASCADE"), "");

  EXPECT_THAT(Visit("a"), IsLost());
  EXPECT_EQ(AcceptLosses(*Start()), "state_store");
  EXPECT_THAT(Visit("a"), IsOkAndHolds(1));
}

TEST_F(StoreLossTest, TablesThatAreEmptiedUnderANodeAreALossAcrossItsRestart) {
  Server server;
  UseNats();
  options_.state_store = server->url();
  Node node = Start();
  ASSERT_THAT(Count(*node, "a"), IsOkAndHolds(1));

  ASSERT_EQ(server.Sql("TRUNCATE quern.grain_state"), "");

  EXPECT_THAT(Count(*node, "a"), IsLost());
  server.Await("SELECT count(data) FROM quern.grain_state WHERE key = 'user'", "1");
  node.reset();
  EXPECT_THAT(Visit("a"), IsLost());
}

TEST_F(StoreLossTest, AMigrationIsNoLoss) {
  Server server;
  UseNats();
  UseFolder();
  options_.state_store = server->url();
  ASSERT_THAT(Visit("a"), IsOkAndHolds(1));
  const auto open = [](const std::string& url) {
    return PostgresStateStore::Open({.url = url, .cluster = "shop"}).value();
  };

  options_.state_store += "?schema=other";
  ASSERT_THAT(CopyStates(*open(server->url()), *open(options_.state_store)), IsOk());

  EXPECT_THAT(Visit("b"), IsOkAndHolds(1));
  EXPECT_THAT(Visit("c"), IsOkAndHolds(1));
}

TEST_F(StoreLossTest, AnOldGlobalDatabaseIsALoss) {
  Server server;
  UseNats();
  options_.datacenter = "west";
  options_.global_control_plane = options_.control_plane;
  options_.global_state_store = server->url();
  Node node = Start();
  const std::string old = Dump(server, "old");
  ASSERT_THAT(Count(*node, "a"), IsOkAndHolds(1));
  node.reset();

  options_.global_state_store = old;
  node = Start();

  EXPECT_THAT(Count(*node, "a"), IsLost());
  EXPECT_EQ(AcceptLosses(*node), "global_state_store");
  EXPECT_THAT(Count(*node, "a"), IsOkAndHolds(1));
}

TEST_F(StoreLossTest, AnOldStateFileIsALossThatOutlastsAnImport) {
  UseFolder();
  const std::string file = options_.data + "/state.db";
  const auto open = [](const std::string& path) {
    return SqliteStateStore::Open({.path = path}).value();
  };
  ASSERT_THAT(Visit("a"), IsOkAndHolds(1));
  std::filesystem::copy_file(file, file + ".old");
  ASSERT_THAT(Visit("b"), IsOkAndHolds(1));

  std::filesystem::rename(file, file + ".new");
  std::filesystem::rename(file + ".old", file);

  EXPECT_THAT(Visit("b"), IsLost());
  ASSERT_THAT(CopyStates(*open(file + ".new"), *open(file)), IsOk());
  EXPECT_THAT(Visit("b"), IsLost());
  EXPECT_EQ(AcceptLosses(*Start()), "state_store");
  EXPECT_THAT(Visit("b"), IsOkAndHolds(2));
  EXPECT_THAT(Visit("c"), IsOkAndHolds(1));
}

TEST_F(StoreLossTest, TheDataFolderRefusesTheStoreThatAMigrationHasLeft) {
  Server server;
  UseFolder();
  const auto file = [&] {
    return SqliteStateStore::Open({.path = options_.data + "/state.db"}).value();
  };
  const auto database = [&] {
    return PostgresStateStore::Open({.url = server->url(), .cluster = "shop"}).value();
  };
  ASSERT_THAT(Visit("a"), IsOkAndHolds(1));
  ASSERT_THAT(CopyStates(*file(), *database()), IsOk());
  options_.state_store = server->url();
  ASSERT_THAT(Visit("a"), IsOkAndHolds(2));

  options_.state_store = "";
  EXPECT_THAT(Visit("a"), StatusIs(Code::kFailedPrecondition, HasSubstr("is missing")));

  ASSERT_THAT(CopyStates(*database(), *file(), {.replace = true}), IsOk());
  EXPECT_THAT(Visit("a"), IsOkAndHolds(3));
  options_.state_store = server->url();
  EXPECT_THAT(Visit("a"), StatusIs(Code::kFailedPrecondition, HasSubstr("newer state")));
  options_.state_store = "";
  EXPECT_THAT(Visit("b"), IsOkAndHolds(1));
}

TEST_F(StoreLossTest, AForgottenDatabaseIsRefusedAndLeavesNoStateFile) {
  Server server;
  UseFolder();
  options_.state_store = server->url();
  ASSERT_THAT(Visit("a"), IsOkAndHolds(1));

  options_.state_store = "";

  EXPECT_THAT(Visit("a"), StatusIs(Code::kFailedPrecondition, HasSubstr("is missing")));
  options_.state_store = server->url();
  EXPECT_THAT(Visit("a"), IsOkAndHolds(2));
}

TEST_F(StoreLossTest, ALossEndsTheActiveGrainsAndStopsQueriesUntilItIsAccepted) {
  Server server;
  options_.state_store = server->url();
  options_.kinds = {KindOf<Sum>({.keep_json = true})};
  const Node node = Start();
  const auto kept = node->Grain<SumApi>("kept");
  const auto query = [&] { return Query<SumApi, Total>(node->system(), {}).status(); };
  ASSERT_THAT(kept.Ask(int64_t{5}, kPatience), IsOkAndHolds(5));
  ASSERT_THAT(query(), IsOk());

  ASSERT_EQ(
      server.Sql("DELETE FROM quern.grain_state WHERE kind = 'quern.store' AND key <> 'user'"), "");
  server.Await(
      "SELECT count(*) FROM quern.grain_state WHERE position('; loss ' IN encode(data, 'escape')) "
      "> 0",
      "1");

  EXPECT_THAT(query(), IsLost());
  EXPECT_THAT(Count(*node, "new"), IsLost());
  EXPECT_THAT(kept.Ask(int64_t{0}, kPatience), IsLost());
  ASSERT_EQ(AcceptLosses(*node), "state_store");
  EXPECT_THAT(Count(*node, "kept"), IsOkAndHolds(6));
  EXPECT_THAT(query(), IsOk());
}

TEST_F(StoreLossTest, AnAcceptedLossEndsTheGrainsThatStillHaveLostValues) {
  Server server;
  options_.state_store = server->url();
  const Node node = Start();
  const auto kept = node->Grain<SumApi>("kept");
  ASSERT_THAT(kept.Ask(int64_t{5}, kPatience), IsOkAndHolds(5));
  ASSERT_EQ(server.Sql("TRUNCATE quern.grain_state"), "");
  ASSERT_THAT(kept.Ask(int64_t{0}, kPatience), IsOkAndHolds(5));

  ASSERT_EQ(AcceptLosses(*node), "state_store");

  EXPECT_THAT(kept.Ask(int64_t{0}, kPatience), IsOkAndHolds(0));
  EXPECT_THAT(kept.Ask(int64_t{1}, kPatience), IsOkAndHolds(1));
}

TEST_F(StoreLossTest, AFirstSaveThatTheProgramsStoreLosesAtOnceIsNotAcknowledged) {
  KeyStore store;
  options_.system.state_store = &store;
  const Node node = Start();

  store.loses_next_save = true;

  EXPECT_THAT(Count(*node, "a"), StatusIs(Code::kAborted, HasSubstr("has not kept it")));
  for (const int sum : {1, 2}) EXPECT_THAT(Count(*node, "a"), IsOkAndHolds(sum));
}

TEST_F(StoreLossTest, ACommitThatTheProgramsStoreLosesAtOnceIsNotAcknowledged) {
  KeyStore store;
  options_.system.state_store = &store;
  options_.kinds = {KindOf<Sum>({.transactional = true})};
  const Node node = Start();
  const auto kept = node->Grain<SumApi>("kept");
  const auto add = [&](Transaction& tx) { return tx.Ask(kept, int64_t{1}); };

  for (const int before : {0, 2}) {
    store.loses_next_save = true;

    EXPECT_THAT(Transact({kept}, add, {30s}),
                StatusIs(Code::kDeadlineExceeded, HasSubstr("has not kept it")));
    for (const int added : {1, 2})
      EXPECT_THAT(Transact({kept}, add, {30s}), IsOkAndHolds(before + added));
  }
}

TEST_F(StoreLossTest, AnEmptiedStoreOfTheProgramOrOfAKindIsALoss) {
  for (const std::string name : {"state_store", "kind.sum"}) {
    std::optional<KeyStore> store(std::in_place);
    options_.data = folder_.path() + "/" + name;
    options_.system.state_store = name == "state_store" ? &*store : nullptr;
    options_.kinds = {KindOf<Sum>({.state_store = &*store})};
    ASSERT_THAT(Visit("a"), IsOkAndHolds(1));

    store.emplace();

    EXPECT_THAT(Visit("a"), IsLost());
    EXPECT_EQ(AcceptLosses(*Start()), name);
    EXPECT_THAT(Visit("a"), IsOkAndHolds(1));
  }
}

TEST_F(StoreLossTest, TheStoreOfAKindRefusesASecondClusterUntilTheFirstHasStopped) {
  KeyStore store;
  options_.kinds = {KindOf<Sum>({.state_store = &store})};
  Node first = Start();
  ASSERT_THAT(Count(*first, "user"), IsOkAndHolds(1));

  options_.cluster = "second";

  EXPECT_THAT(Visit("user"), StatusIs(Code::kFailedPrecondition, HasSubstr(first->name())));
  options_.kinds = {KindOf<Sum>({.kind = "another", .state_store = &store})};
  EXPECT_THAT(Start()->system().Host<Sum>({.state_store = &store}),
              StatusIs(Code::kFailedPrecondition));
  first.reset();
  options_.kinds = {KindOf<Sum>({.state_store = &store})};
  EXPECT_THAT(Visit("user"), IsOkAndHolds(2));
}

TEST_F(StoreLossTest, AStoreThatRefusesOtherKindsIsUnavailableUntilItTakesThem) {
  KeyStore store;
  store.is_strict = true;
  options_.kinds = {KindOf<Sum>({.state_store = &store})};
  const Node node = Start();

  EXPECT_THAT(node->Grain<SumApi>("a").Ask(int64_t{1}, kPatience),
              StatusIs(Code::kUnavailable, HasSubstr("QUERN_ALLOW_UNAUDITED_STORE")));

  store.is_strict = false;
  EXPECT_THAT(Count(*node, "a"), IsOkAndHolds(1));
}

TEST_F(StoreLossTest, AStoreThatRefusesOtherKindsServesWithoutAGuardOnRequest) {
  KeyStore store;
  store.is_strict = true;
  UseFolder();
  options_.kinds = {KindOf<Sum>({.state_store = &store})};
  options_.allow_unaudited_store = true;

  EXPECT_THAT(Visit("a"), IsOkAndHolds(1));
  EXPECT_THAT(Visit("b"), IsOkAndHolds(1));
}

TEST_F(StoreLossTest, AMistypedClusterNameIsRefusedOnADatabaseUntilItsIdIsAccepted) {
  Server server;
  UseFolder();
  options_.state_store = server->url();
  ASSERT_THAT(Visit("a"), IsOkAndHolds(1));

  options_.cluster = "shpo";

  const Status refused = Visit("a").status();
  EXPECT_THAT(refused, StatusIs(Code::kFailedPrecondition, HasSubstr("the name \"shop\"")));
  EXPECT_EQ(Visit("a").status(), refused);
  const std::string text(refused.message());
  options_.accept_loss = {text.substr(text.rfind('=') + 1)};
  EXPECT_THAT(Visit("a"), IsOkAndHolds(1));
}

}  // namespace quern::postgres::store_loss_test
