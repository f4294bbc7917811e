// Nodes whose state store is no part of their control plane: PostgreSQL, or a store of the program's own.

#include <map>
#include <thread>

#include "quern/cluster/nats_server.h"
#include "quern/cluster/wake_event.h"
#include "quern/cluster_node.h"
#include "quern/outbox.h"
#include "quern/quern.h"
#include "quern/runtime/memory_state_store.h"
#include "quern/runtime/metrics.h"
#include "quern/runtime/sqlite_state_store.h"
#include "quern/runtime/state_transfer.h"
#include "quern/schedules.h"
#include "server.h"
#include "state_store/store_user.h"

namespace quern::postgres::node_test {

struct Amount {
  int64_t value = 0;
};
struct SumApi : Protocol<int64_t(int64_t), Confirmation(Batch<Amount>)> {
  static constexpr std::string_view kKind = "sum";
};
struct Total {
  int64_t sum = 0;
  Marks marks;
};
struct Sum : Grain<SumApi> {
  StatusOr<int64_t> On(const int64_t& n) { return total.SaveThen(total->sum += n); }
  StatusOr<Confirmation> On(const Batch<Amount>& batch) {
    return total.SaveThen(
        total->marks.Apply(batch, [this](const Amount& n) { total->sum += n.value; }));
  }
  State<Total> total{this};
};

struct PayerApi : Protocol<void(Amount)> {
  static constexpr std::string_view kKind = "payer";
};
struct Payer : Grain<PayerApi> {
  Status On(const Amount& amount, Context& context) {
    paid.Send(context.Grain<SumApi>("a"), amount);
    return paid.Save();
  }
  StateWithOutbox<int64_t, Amount> paid{this};
};

// A store as a program wrote it before stores knew their cluster.
struct OwnStore : MemoryStateStore {
  bool seen_by_other_processes() const override { return true; }
};

using Node = std::unique_ptr<ClusterNode>;

// Repeats the call while it is guaranteed not to have run.
StatusOr<int64_t> Add(ClusterNode& node, int64_t amount) {
  const Time deadline = SystemClock().Now() + kPatience;
  StatusOr<int64_t> sum;
  do {
    sum = node.Grain<SumApi>("a").Ask(amount, kPatience);
  } while (absl::IsUnavailable(sum.status()) && SystemClock().Now() < deadline);
  return sum;
}

class SeparateStoreTest : public ::testing::Test {
 protected:
  // Each name stands for a nats-server of its own.
  std::string Plane(const std::string& name) {
    if (name == "embedded") return name;
    auto& server = planes_[name];
    if (server == nullptr) {
      server = cluster::NatsServer::Start(
                   {.data_folder = folder_.path() + "/" + name, .sync_always = false})
                   .value();
    }
    return server->url();
  }

  ClusterNodeOptions On(const std::string& plane, const std::string& state_store) {
    ClusterNodeOptions options;
    options.cluster = "shop";
    options.control_plane = Plane(plane);
    options.state_store = state_store;
    options.kinds = {KindOf<Sum>()};
    options.lease = 4s;
    options.log = LogLevel::kError;
    return options;
  }

  // Starts a node, adds 1, and stops it.
  static StatusOr<int64_t> Visit(const ClusterNodeOptions& options) {
    const StatusOr<Node> node = ClusterNode::Start(options);
    return node.ok() ? Add(**node, 1) : node.status();
  }

  TempFolder folder_;
  std::map<std::string, std::unique_ptr<cluster::NatsServer>> planes_;
};

TEST_F(SeparateStoreTest, StatesAndOutboxesAreInTheDatabaseAndMoveWithTheirGrains) {
  Server server;
  ClusterNodeOptions options = On("nats", server->url());
  options.kinds = {KindOf<Sum>(), KindOf<Payer>(), SchedulesKind()};
  auto starting = std::async(std::launch::async, [&] { return ClusterNode::Start(options); });
  Node first = ClusterNode::Start(options).value();
  const Node second = starting.get().value();
  ASSERT_THAT(Add(*first, 1), IsOkAndHolds(1));
  ASSERT_THAT(first->Grain<PayerApi>("p").Ask(Amount{41}), IsOk());

  first.reset();

  while (Add(*second, 0).value() == 1) std::this_thread::yield();
  EXPECT_THAT(Add(*second, 0), IsOkAndHolds(42));
  EXPECT_EQ(
      server.Sql("SELECT count(DISTINCT kind) FROM quern.grain_state WHERE cluster = 'shop' AND "
                 "kind IN ('sum', 'payer', 'quern.schedules')"),
      "3");
}

TEST_F(SeparateStoreTest, GrainsKeepTheirStateOnEachNewControlPlaneAndBackOnAnOldOne) {
  Server server;
  int64_t visits = 0;

  for (const char* plane : {"old", "old", "old", "new", "embedded", "embedded", "old"}) {
    EXPECT_THAT(Visit(On(plane, server->url())), IsOkAndHolds(++visits)) << plane;
  }
}

TEST_F(SeparateStoreTest, TheSameHoldsForAStoreOfTheProgramsOwn) {
  OwnStore store;
  int64_t visits = 0;

  for (const char* plane : {"old", "old", "new", "old"}) {
    ClusterNodeOptions options = On(plane, "");
    options.system.state_store = &store;
    EXPECT_THAT(Visit(options), IsOkAndHolds(++visits)) << plane;
  }
}

TEST_F(SeparateStoreTest, ADumpOfARunningClusterServesOnItsControlPlaneAndOnANewOne) {
  Server original;
  const std::string dump = folder_.path() + "/dump.sql";
  {
    const Node node = ClusterNode::Start(On("old", original->url())).value();
    ASSERT_THAT(Add(*node, 40), IsOkAndHolds(40));
    ASSERT_EQ(original.Run("pg_dump", {"--file=" + dump}), 0);
    ASSERT_THAT(Add(*node, 100), IsOkAndHolds(140));
  }

  for (const char* plane : {"old", "new"}) {
    Server restored;
    ASSERT_EQ(restored.Run("psql", {"--quiet", "--output=/dev/null", "--set=ON_ERROR_STOP=1",
                                    "--file=" + dump}),
              0);

    // Only the old control plane shows that the dump lacks a save.
    ClusterNodeOptions options = On(plane, restored->url());
    if (std::string(plane) == "old") {
      const Status refused = Visit(options).status();
      ASSERT_THAT(refused, StatusIs(Code::kDataLoss, HasSubstr("QUERN_ACCEPT_LOSS=")));
      const std::string text(refused.message());
      options.accept_loss = {text.substr(text.rfind('=') + 1, 12)};
    }

    EXPECT_THAT(Visit(options), IsOkAndHolds(41)) << plane;
  }
}

TEST_F(SeparateStoreTest, ASecondClusterOnTheStoreIsRefusedAndDisturbsNothing) {
  Server server;
  const Node first = ClusterNode::Start(On("one", server->url())).value();
  ASSERT_THAT(Add(*first, 1), IsOkAndHolds(1));

  EXPECT_THAT(Visit(On("two", server->url())),
              StatusIs(Code::kFailedPrecondition, HasSubstr(first->name())));

  EXPECT_THAT(Add(*first, 1), IsOkAndHolds(2));
  EXPECT_THAT(Visit(On("two", "")), IsOkAndHolds(1));
}

TEST_F(SeparateStoreTest, ASettingThatWouldHideStateIsRefusedWithTheCommandThatMovesIt) {
  Server server;
  const auto refused = [](const std::string& text) {
    return StatusIs(Code::kFailedPrecondition, HasSubstr(text));
  };
  const auto shown = [this](const std::string& name) {
    const std::string url = Plane(name);
    return "nats://***" + url.substr(url.find('@'));
  };
  ASSERT_THAT(Visit(On("with state", "")), IsOkAndHolds(1));
  ASSERT_THAT(Visit(On("with database", server->url())), IsOkAndHolds(1));

  EXPECT_THAT(Visit(On("with state", server->url() + "?schema=other")),
              refused("quern migrate --cluster shop --from " + shown("with state") + " --to"));
  EXPECT_THAT(Visit(On("with database", "")), refused("--to " + shown("with database")));
  EXPECT_THAT(Visit(On("with database", server->url() + "?schema=mistyped")),
              refused("schema quern)"));

  EXPECT_THAT(Visit(On("with state", "")), IsOkAndHolds(2));
  EXPECT_THAT(Visit(On("with database", server->url())), IsOkAndHolds(2));
}

TEST_F(SeparateStoreTest, StateMovesFromSqliteToTheDatabase) {
  Server server;
  ClusterNodeOptions options = On("embedded", "");
  options.data = folder_.path() + "/data";
  ASSERT_THAT(Visit(options), IsOkAndHolds(1));
  options.state_store = server->url();
  ASSERT_THAT(Visit(options), StatusIs(Code::kFailedPrecondition, HasSubstr("state.db")));

  ASSERT_THAT(
      CopyStates(*SqliteStateStore::Open({.path = options.data + "/state.db"}).value(),
                 *PostgresStateStore::Open({.url = server->url(), .cluster = "shop"}).value()),
      IsOk());

  EXPECT_THAT(Visit(options), IsOkAndHolds(2));
  EXPECT_THAT(Visit(options), IsOkAndHolds(3));
}

TEST_F(SeparateStoreTest, ANodeWithADatabaseCannotJoinNodesWithoutOne) {
  Server server;
  const Node running = ClusterNode::Start(On("nats", "")).value();

  EXPECT_THAT(Visit(On("nats", server->url())),
              StatusIs(Code::kFailedPrecondition, HasSubstr("may still run")));
}

TEST_F(SeparateStoreTest, ANodeDoesNotStartOnADatabaseThatWasEmptiedBefore) {
  Server server;
  ASSERT_THAT(Visit(On("nats", server->url())), IsOkAndHolds(1));

  ASSERT_EQ(server.Sql("TRUNCATE quern.grain_state"), "");

  EXPECT_THAT(Visit(On("nats", server->url())),
              StatusIs(Code::kFailedPrecondition, HasSubstr("is empty")));
}

TEST_F(SeparateStoreTest, AnIdleNodeReportsThatItsDatabaseFailsAndThatItIsBack) {
  Server server;
  const Node node = ClusterNode::Start(On("embedded", server->url())).value();
  const auto becomes = [&](double value) {
    const Time deadline = SystemClock().Now() + kPatience;
    while (node->system().Metrics().Value("quern_store_failing", "state_store") != value) {
      if (SystemClock().Now() > deadline) return false;
      cluster::WakeEvent().Wait(100ms);  // the node notices only at its renewals
    }
    return true;
  };

  server->Kill();
  EXPECT_TRUE(becomes(1));
  ASSERT_THAT(server->Restart(), IsOk());
  EXPECT_TRUE(becomes(0));
}

TEST_F(SeparateStoreTest, AServerThatDoesNotSyncIsRefusedUnlessItIsAllowed) {
  Server server({"fsync=off"});
  ClusterNodeOptions options = On("embedded", server->url());

  EXPECT_THAT(ClusterNode::Start(options).status().ToString(),
              HasSubstr("QUERN_ALLOW_UNSYNCED_DATABASE=yes"));
  options.allow_unsynced_database = true;
  const Node node = ClusterNode::Start(options).value();

  EXPECT_EQ(node->system().Metrics().Value("quern_state_stores_without_sync"), 1);
}

class GlobalDatabaseTest : public SeparateStoreTest,
                           public ::testing::WithParamInterface<HomeState> {};

TEST_P(GlobalDatabaseTest, StateFollowsItsHomeAndOutlivesAllControlPlanes) {
  Server server;
  const auto in = [&](const std::string& datacenter, const std::string& plane) {
    ClusterNodeOptions options = On(plane, server->url());
    options.datacenter = datacenter;
    options.global_control_plane = options.control_plane;
    options.global_state_store = server->url();
    options.kinds = {KindOf<Sum>({.placement = {.home_state = GetParam()}})};
    return options;
  };
  {
    Node west = ClusterNode::Start(in("west", "old")).value();
    const Node east = ClusterNode::Start(in("east", "old")).value();
    ASSERT_THAT(Add(*west, 40), IsOkAndHolds(40));
    ASSERT_THAT(west->Stop(), IsOk());
    EXPECT_THAT(Add(*east, 1), IsOkAndHolds(41));
  }
  EXPECT_EQ(
      server.Sql("SELECT count(*) FROM quern.grain_state WHERE cluster = 'shop' AND kind = 'sum'"),
      "1");

  EXPECT_THAT(Visit(in("west", "new")), IsOkAndHolds(42));
  EXPECT_THAT(Visit(in("east", "newer")), IsOkAndHolds(43));
}
INSTANTIATE_TEST_SUITE_P(Choices, GlobalDatabaseTest,
                         ::testing::Values(HomeState::kGlobalStore, HomeState::kMirrored));

using Verdict = quern::internal::StoreUserWatch::Verdict;
constexpr Time kStart = Time(1h);

TEST(StoreUserWatchTest, AForeignUserIsOutwaitedAndARenewalBeginsTheWaitAgain) {
  quern::internal::StoreUserWatch watch;
  quern::internal::StoreUser user{
      .plane = {7, 1, 5}, .renewal = 1, .lease = 20s, .released = false};
  const auto judge = [&](Duration after) { return watch.Judge(user, {8, 1, 9}, kStart + after); };

  EXPECT_EQ(judge(0s), Verdict::kWait);
  EXPECT_EQ(judge(19s), Verdict::kWait);
  user.renewal = 2;
  EXPECT_EQ(judge(20s), Verdict::kTaken);
  EXPECT_EQ(judge(39s), Verdict::kWait);
  EXPECT_EQ(judge(40s), Verdict::kFree);
  watch.OnStoreFailed();
  EXPECT_EQ(judge(60s), Verdict::kWait);
}

TEST(StoreUserWatchTest, AStaleReadOnlyWaitsButARestoredControlPlaneAdoptsAnew) {
  quern::internal::StoreUserWatch watch;
  quern::internal::StoreUser user{
      .plane = {7, 1, 5}, .renewal = 1, .lease = 20s, .released = false};

  EXPECT_EQ(watch.Judge(user, {7, 1, 4}, kStart), Verdict::kWait);
  user.renewal = 2;
  EXPECT_EQ(watch.Judge(user, {7, 1, 4}, kStart + 5s), Verdict::kWait);
  EXPECT_EQ(watch.Judge(user, {7, 1, 4}, kStart + 25s), Verdict::kFree);
  EXPECT_EQ(watch.Judge(user, {7, 1, 5}, kStart + 26s), Verdict::kOwn);
  EXPECT_EQ(watch.Judge(user, {9, 2, 1}, kStart + 27s), Verdict::kOwn) << "after a recovery";
}

}  // namespace quern::postgres::node_test
