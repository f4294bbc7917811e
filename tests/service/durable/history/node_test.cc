// Histories on nodes: which stores are admitted, and datacenters.

#include "quern/cluster_node.h"
#include "quern/datacenter/global_state_catalog.h"
#include "quern/datacenter/home_state_store.h"
#include "quern/remoting/asio_io.h"
#include "quern/runtime/memory_state_store.h"
#include "quern/runtime/state_transfer.h"
#include "quern/testing/test_cluster.h"
#include "stores.h"

namespace quern::history_test {
namespace {

ClusterNodeOptions NodeWith(std::vector<HostedKind> kinds) {
  ClusterNodeOptions options;
  options.cluster = "bank";
  options.control_plane = "embedded";
  options.log = LogLevel::kError;
  options.kinds = std::move(kinds);
  return options;
}

// Repeats the call while it is guaranteed not to have run.
StatusOr<int64_t> PayOn(ClusterNode& node, const std::string& key, int64_t cents) {
  const Time deadline = SystemClock().Now() + kPatience;
  StatusOr<int64_t> paid;
  do {
    paid = node.system().Grain<AccountApi>(key).Ask(Pay{{cents}}, kPatience);
  } while (absl::IsUnavailable(paid.status()) && SystemClock().Now() < deadline);
  return paid;
}

TEST(HistoryNodeTest, ASingleNodeKeepsEventsWithAndWithoutADataFolder) {
  const TempFolder folder;
  for (const std::string& data : {std::string(), folder.path()}) {
    const Projection tape = ToTape();
    ClusterNodeOptions options =
        NodeWith({KindOf<Account>({.keep_events = true}), KindOf<Tape>(), tape});
    options.data = data;
    const auto node = ClusterNode::Start(options).value();

    EXPECT_THAT(PayOn(*node, "a", 1), IsOk());
    EXPECT_THAT(tape.AwaitCaughtUp(node->system(), kPatience), IsOk());
    EXPECT_THAT(node->Grain<TapeApi>("tape").Ask(Show{}, kPatience), IsOkAndHolds("a1"));
  }
}

TEST(HistoryNodeTest, TwoDatacentersShareTheHistoryOfGlobalGrains) {
  postgres::Server server;
  const Projection table = ToTable();
  const auto start = [&](const std::string& datacenter) {
    ClusterNodeOptions options =
        NodeWith({KindOf<Account>({.keep_events = true, .keep_json = true}), table});
    options.datacenter = datacenter;
    options.global_control_plane = "embedded";
    options.state_store = options.global_state_store = server->url();
    return ClusterNode::Start(options).value();
  };
  const auto west = start("west");
  const auto east = start("east");

  ASSERT_THAT(PayOn(*west, "a", 1), IsOk());
  ASSERT_THAT(PayOn(*east, "b", 2), IsOk());
  ASSERT_THAT(west->Stop(), IsOk());
  EXPECT_THAT(PayOn(*east, "a", 3), IsOkAndHolds(13));

  EXPECT_THAT(east->Grain<AccountApi>("a").Ask(Replay{}, kPatience), IsOkAndHolds(13));
  EXPECT_THAT(table.AwaitCaughtUp(east->system(), kPatience), IsOk());
  EXPECT_EQ(server.Sql("SELECT count(*) || '/' || sum(cents) FROM paid"), "3/6");
  EXPECT_EQ((Query<AccountApi, Balance>(east->system()).value().rows.size()), 2U);
}

TEST(HistoryNodeTest, AQueryThatCouldMissTheStoreOfAnotherDatacenterIsRefusedUnlessItIsLocal) {
  postgres::Server server;
  const auto start = [&](const std::string& datacenter) {
    const auto kind = [](const char* name, GrainScope scope) {
      return KindOf<Account>(
          {.kind = name, .placement = {.scope = scope}, .keep_events = true, .keep_json = true});
    };
    ClusterNodeOptions options =
        NodeWith({kind("account", GrainScope::kAutomatic), kind("each", GrainScope::kDatacenter),
                  kind("global", GrainScope::kGlobal)});
    options.datacenter = datacenter;
    options.global_control_plane = "embedded";
    options.state_store = options.global_state_store = server->url();
    options.home = [](const GrainId& id) { return id.kind == "account" ? id.key : ""; };
    return ClusterNode::Start(options).value();
  };
  const auto west = start("west");
  const auto query = [](ClusterNode& node, const QueryOptions& options) {
    return Query<AccountApi, Balance>(node.system(), options).status();
  };
  ASSERT_THAT(PayOn(*west, "west", 1), IsOk());
  EXPECT_THAT(query(*west, {}), IsOk());

  const auto east = start("east");

  for (const char* kind : {"account", "each"}) {
    EXPECT_THAT(query(*east, {.kind = kind}),
                StatusIs(Code::kFailedPrecondition, HasSubstr("datacenter west: set")));
    EXPECT_THAT(query(*east, {.kind = kind, .local = true}), IsOk());
  }
  EXPECT_THAT(query(*east, {.kind = "global"}), IsOk());
}

TEST(HistoryNodeTest, SelectReadsTheDatabaseThatHasTheRowsAndRefusesIfSeveralMay) {
  postgres::Server own;
  postgres::Server global;
  const Projection table = ToTable();
  const auto start = [&](const std::string& datacenter) {
    ClusterNodeOptions options = NodeWith(
        {KindOf<Account>({.keep_events = true}),
         KindOf<Account>({.kind = "each", .placement = {.scope = GrainScope::kDatacenter}}),
         table});
    options.datacenter = datacenter;
    options.global_control_plane = "embedded";
    options.state_store = own->url();
    options.global_state_store = global->url();
    return ClusterNode::Start(options).value();
  };
  const auto west = start("west");
  const auto east = start("east");
  const auto select = [&](ProjectionOptions options) {
    options.name = "table";
    return ProjectToSql<Paid>(options, [](const Recorded<Paid>&, Sql&) {})
        .Select<int64_t>(east->system(), "SELECT cents FROM paid");
  };
  using Rows = std::vector<std::tuple<int64_t>>;

  ASSERT_THAT(PayOn(*west, "a", 7), IsOk());
  ASSERT_THAT(table.AwaitCaughtUp(east->system(), kPatience), IsOk());

  EXPECT_THAT(select({.kind = "account"}), IsOkAndHolds(Rows{{7}}));
  EXPECT_THAT(select({.kind = "each"}),
              StatusIs(Code::kFailedPrecondition, HasSubstr("select_source")));
  EXPECT_THAT(select({.kind = "each", .select_source = 0}), IsOkAndHolds(Rows{}));
  EXPECT_THAT(select({.kind = "each", .select_source = 2}), StatusIs(Code::kOutOfRange));
}

TEST(HistoryNodeTest, AProjectionOutlivesTheCrashOfItsReceiversNodeInATestCluster) {
  struct Shared : MemoryStateStore {
    bool seen_by_other_processes() const override { return true; }
  } store;
  ProjectionOptions options = OptionsOf("tape");
  options.poll_every = 200ms;
  const Projection tape = ToTape(options);
  testing::TestCluster cluster(
      {.kinds = {KindOf<Account>({.keep_events = true}), KindOf<Tape>(), tape},
       .configure = [&](int, ClusterNodeOptions& node) { node.system.state_store = &store; }});
  ASSERT_THAT(cluster.system(0).Grain<AccountApi>("a").Ask(Pay{{1}}), IsOk());
  ASSERT_THAT(tape.AwaitCaughtUp(cluster.system(0), kPatience), IsOk());
  const int host = cluster.NodeOf({"tape", "tape"}).value();
  System& survivor = cluster.system((host + 1) % 3);
  ASSERT_THAT(survivor.Grain<AccountApi>("a").Ask(Pay{{2}}), IsOk());

  cluster.Crash(host);
  ASSERT_THAT(cluster.Settle(), IsOk());

  EXPECT_THAT(survivor.Grain<AccountApi>("a").Ask(Pay{{3}}), IsOkAndHolds(123));
  EXPECT_THAT(tape.AwaitCaughtUp(survivor, 2 * kPatience), IsOk());
  EXPECT_THAT(survivor.Grain<TapeApi>("tape").Ask(Show{}), IsOkAndHolds("a1a2a3"));
}

// A catalog whose store keeps only states.
class PlainCatalog : public MemoryStateCatalog {
 public:
  StateStore& store() override { return store_; }

 private:
  struct Plain : MemoryStateStore {
    HistoryStore* history() override { return nullptr; }
  };

  Plain store_;
};

class HomeHistoryTest : public ::testing::Test {
 protected:
  ~HomeHistoryTest() override {
    io_->Run([this] { stores_.clear(); });
  }

  StateStore& Home(StateCatalog& own, StateCatalog& global) {
    datacenter::HomeStateStoreOptions options{
        .cluster = "bank", .own = &own.store(), .global_store = &global};
    options.list_own = [](const std::string&, Duration, const auto& done) {
      done(std::vector<StoredState>());
    };
    return *stores_.emplace_back(std::make_unique<datacenter::HomeStateStore>(*io_, options));
  }

  static Status HostOn(StateStore& store, const GrainPlacement& placement = {}) {
    System system({.name = "bank", .workers = 1, .state_store = &store});
    return system.Host<Account>({.placement = placement, .keep_events = true});
  }

  static void Fill(StateCatalog& catalog, const std::vector<std::string>& keys) {
    System system({.name = "bank", .workers = 1, .state_store = &catalog.store()});
    ASSERT_THAT(system.Host<Account>({.keep_events = true, .keep_json = true}), IsOk());
    for (const std::string& key : keys)
      ASSERT_THAT(system.Grain<AccountApi>(key).Ask(Pay{{1}}, kPatience), IsOk());
  }

  MemoryStateCatalog own_;
  MemoryStateCatalog global_;
  PlainCatalog plain_;
  const std::unique_ptr<remoting::AsioIo> io_ = remoting::AsioIo::Start({.name = "test"}).value();
  std::vector<std::unique_ptr<datacenter::HomeStateStore>> stores_;
};

TEST_F(HomeHistoryTest, OtherStoresAndMirroredKindsAreRefusedWithTheSettingToChange) {
  const auto names = [](const char* text) {
    return StatusIs(Code::kFailedPrecondition, HasSubstr(text));
  };
  Fill(own_, {"a"});

  EXPECT_THAT(HostOn(plain_.store()), names("QUERN_STATE_STORE"));
  EXPECT_THAT(HostOn(Home(plain_, global_)), names("QUERN_STATE_STORE"));
  EXPECT_THAT(HostOn(Home(plain_, global_), {.scope = GrainScope::kGlobal}), IsOk());
  EXPECT_THAT(HostOn(Home(own_, plain_)), names("QUERN_GLOBAL_STATE_STORE"));
  EXPECT_THAT(HostOn(Home(own_, plain_), {.scope = GrainScope::kDatacenter}), IsOk());
  EXPECT_THAT(HostOn(Home(own_, global_), {.home_state = HomeState::kMirrored}),
              names("home_state"));
  EXPECT_THAT(CopyStates(own_, plain_), names("cannot keep"));
}

TEST_F(HomeHistoryTest, AGrainThatBecomesGlobalIsRefusedUntilItsEventsAreCopied) {
  StateStore& home = Home(own_, global_);
  const auto claim = [&] {
    return Begin<ClaimedState>(
               [&](auto done) { home.Claim({"account", "a"}, {1, 9, 1, 1}, kPatience, done); })
        .get();
  };
  Fill(own_, {"a"});
  datacenter::GlobalStateCatalog global(global_, {});

  EXPECT_THAT(claim(), StatusIs(Code::kFailedPrecondition, HasSubstr("CopyStates")));
  ASSERT_THAT(CopyStates(own_, global, {.kind = "account"}), IsOk());

  const StateClaim granted = claim().value().claim;
  auto events = Begin<std::vector<StoredEvent>>(
      [&](auto done) { home.history()->ReadEvents(granted, {}, kPatience, done); });
  EXPECT_EQ(events.get().value().size(), 1U);
}

TEST_F(HomeHistoryTest, AQueryMergesTheOwnStoreAndTheGlobalOne) {
  Fill(own_, {"a", "b", "c", "f"});
  Fill(global_, {"d", "e", "g"});
  System system({.name = "bank", .workers = 1, .state_store = &Home(own_, global_)});

  std::string keys;
  for (QueryOptions options{.order_by = "digits", .limit = 2}; keys.size() < 20; keys += '|') {
    const auto page = Query<AccountApi, Balance>(system, options).value();
    for (const auto& row : page.rows) keys += row.key;
    options.page = page.next;
    if (page.next.empty()) break;
  }

  EXPECT_EQ(keys, "ab|cd|ef|g");
}

}  // namespace
}  // namespace quern::history_test
