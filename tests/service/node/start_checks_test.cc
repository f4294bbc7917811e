// Nodes and subscriptions that start on a wrong store, with real servers.

#include <filesystem>
#include <memory>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "../../cluster/nats/collected_log.h"
#include "../../cluster/nats_test_server.h"
#include "quern/channel/jetstream_store.h"
#include "quern/channel/topics.h"
#include "quern/cluster/internal/blocking_calls.h"
#include "quern/cluster/keys.h"
#include "quern/cluster_node.h"
#include "quern/quern.h"
#include "quern/runtime/memory_state_store.h"
#include "state_store/store_choice.h"

namespace quern::start_checks_test {
namespace {

using namespace std::chrono_literals;
using cluster::NatsTestServer;
using cluster::Table;
using ::testing::AllOf;
using ::testing::HasSubstr;

struct TallyApi : Protocol<int(int)> {
  static constexpr std::string_view kKind = "tally";
};
struct Tally : Grain<TallyApi> {
  StatusOr<int> On(const int& more) {
    return sum.Update([&](int& changed) { return changed += more; });
  }
  State<int> sum{this};
};

class StartChecksTest : public ::testing::Test {
 protected:
  // The node has no data folder.
  ClusterNodeOptions Options(const std::string& node, const NatsTestServer& server,
                             const std::string& datacenter = "") {
    ClusterNodeOptions options{
        .cluster = "bank", .kinds = {KindOf<Tally>()}, .node = node, .log = LogLevel::kError};
    options.admin.local_socket = false;
    options.control_plane = server.url();
    options.lease = 3s;
    options.datacenter = datacenter;
    if (!datacenter.empty()) options.global_control_plane = global_.url();
    return options;
  }
  ClusterNodeOptions WithFolder(ClusterNodeOptions options) const {
    options.data = folder_.path();
    return options;
  }

  // Starts a node and stops it. Returns the status of the start.
  static std::string Try(const ClusterNodeOptions& options) {
    return ClusterNode::Start(options).status().ToString();
  }

  // Copies the records of a place on `own_` to another one.
  void Copy(const std::string& place, NatsTestServer& server, const std::string& new_place,
            std::initializer_list<Table> tables) {
    const auto from = own_.Connect({.url = "", .cluster = place});
    const auto to = server.Connect({.url = "", .cluster = new_place});
    for (const Table table : tables) {
      const auto records = internal::BlockFor<std::vector<cluster::Record>>(
          60s, [&](auto done) { from->List(table, "", 60s, done); });
      for (const cluster::Record& record : records.value()) {
        const auto result = internal::BlockFor<cluster::CasResult>(
            60s, [&](auto done) { to->Create(table, record.key, record.value, 60s, done); });
        ASSERT_EQ(result.value().outcome, cluster::CasOutcome::kApplied);
      }
    }
  }

  const TempFolder folder_;
  NatsTestServer own_;
  NatsTestServer other_;
  NatsTestServer global_;
};

TEST_F(StartChecksTest, AnEmptyControlPlaneIsRefusedWhileAFormerMemberRuns) {
  auto running = ClusterNode::Start(Options("a", own_)).value();
  ASSERT_EQ(Try(WithFolder(Options("b", own_))), "OK");

  EXPECT_THAT(Try(WithFolder(Options("b", other_))),
              AllOf(HasSubstr("FAILED_PRECONDITION"), HasSubstr("the member a runs at")));

  EXPECT_EQ(Try(WithFolder(Options("b", own_))), "OK");
  running.reset();
  EXPECT_EQ(Try(WithFolder(Options("b", other_))), "OK");
}

TEST_F(StartChecksTest, AFileOfMembersThatCannotBeReadRefusesTheStart) {
  const std::string file = folder_.path() + "/control_plane.bank.members";
  std::filesystem::create_directory(file);

  EXPECT_THAT(Try(WithFolder(Options("a", own_))), HasSubstr(file));

  std::filesystem::remove(file);
  EXPECT_EQ(Try(WithFolder(Options("a", own_))), "OK");
}

// Fails its first reads, and then shows the note of an unfinished restore if it has one.
struct SlowCatalog : StateCatalog {
  StateStore& store() override { return states; }
  void Find(const GrainId& id, Duration, std::function<void(StatusOr<StoredState>)> done) override {
    if (failures-- > 0) return done(absl::DeadlineExceededError("too slow"));
    done(StoredState{.id = id, .exists = has_note});
  }
  Status ForEach(std::string_view, Duration, const Visitor&) override { return {}; }

  MemoryStateStore states;
  int failures = 0;
  bool has_note = false;
};

TEST(RestoreCheckTest, ItIsUnavailableWhileTheNoteCannotBeReadAndRepeatsTheRead) {
  System system({.name = "bank", .workers = 1});
  SlowCatalog catalog;
  cluster::internal::StoredGrains stores(system);
  stores.Use({.cluster = "bank", .catalog = &catalog});
  const auto check = [&](int failures, Duration timeout) {
    catalog.failures = failures;
    return internal::CheckRestoresAreComplete(stores, timeout).code();
  };

  EXPECT_EQ(check(1000, 1ms), absl::StatusCode::kUnavailable);
  EXPECT_EQ(check(2, 60s), absl::StatusCode::kOk);
  catalog.has_note = true;
  EXPECT_EQ(check(2, 60s), absl::StatusCode::kFailedPrecondition);
}

TEST_F(StartChecksTest, AnEmptyControlPlaneIsRefusedWhileAFormerMemberHasLostItsOwn) {
  const auto running = ClusterNode::Start(Options("a", own_)).value();
  ASSERT_EQ(Try(WithFolder(Options("b", own_))), "OK");
  const int server = own_.server().pid();

  kill(server, SIGSTOP);
  const std::string started = Try(WithFolder(Options("b", other_)));
  kill(server, SIGCONT);

  EXPECT_THAT(started, HasSubstr("is unknown to this node's control plane"));
}

TEST_F(StartChecksTest, ACopyWithTheSameViewIsRefusedWhileAFormerMemberRuns) {
  const auto running = ClusterNode::Start(Options("a", own_)).value();
  ASSERT_EQ(Try(WithFolder(Options("b", own_))), "OK");

  Copy("bank", other_, "bank", {Table::kControl, Table::kLease, Table::kState});

  EXPECT_THAT(Try(WithFolder(Options("b", other_))), HasSubstr("uses another control plane"));
}

TEST_F(StartChecksTest, ACopyOfARunningDatacenterIsRefusedWithoutADataFolder) {
  const auto running = ClusterNode::Start(Options("a", own_, "eu")).value();

  Copy("bank.eu", other_, "bank.eu", {Table::kControl, Table::kLease, Table::kState});

  EXPECT_THAT(Try(Options("b", other_, "eu")), HasSubstr("uses another control plane"));
  EXPECT_EQ(Try(Options("b", own_, "eu")), "OK");
}

TEST_F(StartChecksTest, ACopyOfARunningDatacenterIsRefusedIfItsGatewaysCannotBeReached) {
  ClusterNodeOptions hidden = Options("a", own_, "eu");
  hidden.listen = "unix:" + folder_.path() + "/a";
  const auto running = ClusterNode::Start(hidden).value();
  std::filesystem::remove(folder_.path() + "/a");
  Copy("bank.eu", other_, "bank.eu", {Table::kControl, Table::kLease, Table::kState});
  const auto global = global_.Connect({.url = "", .cluster = "bank"});
  int renewals = 0;
  std::promise<void> aged;
  const auto watch = global->Watch(Table::kControl, "bank", [&](const cluster::WatchEvent& event) {
    if (event.record.key.ends_with(".datacenter.eu") && ++renewals == 5) aged.set_value();
  });
  aged.get_future().wait();

  EXPECT_THAT(Try(Options("b", other_, "eu")), HasSubstr("such as a, but renew no lease"));
}

TEST_F(StartChecksTest, ASecondGlobalControlPlaneIsRefusedWhileAnotherDatacenterRuns) {
  const auto running = ClusterNode::Start(Options("a", own_, "us")).value();
  ClusterNodeOptions options = WithFolder(Options("b", own_, "eu"));
  for (int start = 0; start < 2; ++start) ASSERT_EQ(Try(options), "OK");

  options.global_control_plane = other_.url();

  EXPECT_THAT(Try(options),
              AllOf(HasSubstr("global_control_plane"), HasSubstr("the member a runs at")));
}

int Add(const ClusterNodeOptions& options, int more) {
  return ClusterNode::Start(options).value()->Grain<TallyApi>("t").Ask(more, 60s).value();
}

// Returns the id that a refusal or a log offers.
std::string IdIn(const std::string& text,
                 const std::string& setting = "QUERN_ACCEPT_GLOBAL_STORE=") {
  const size_t at = text.find(setting);
  return at == std::string::npos ? "none in " + text : text.substr(at + setting.size(), 16);
}

// Repeats the call while it is guaranteed not to have run.
StatusOr<int> AddSoon(ClusterNode& node, int more, const std::string& key = "t") {
  const Time deadline = SystemClock().Now() + 60s;
  StatusOr<int> sum;
  do {
    sum = node.Grain<TallyApi>(key).Ask(more, 60s);
  } while (absl::IsUnavailable(sum.status()) && SystemClock().Now() < deadline);
  return sum;
}

// The global control plane is on `own_`, so that Copy() reaches it.
class GlobalStoreTest : public StartChecksTest {
 protected:
  ClusterNodeOptions In(const std::string& datacenter, const NatsTestServer& global) {
    ClusterNodeOptions options = Options(datacenter + "-1", global_, datacenter);
    options.global_control_plane = global.url();
    options.system.logger = &log_;
    return options;
  }

  // Leaves eu running, and us stopped.
  void RunBoth() {
    eu_ = ClusterNode::Start(In("eu", own_)).value();
    ASSERT_EQ(AddSoon(*eu_, 5).value(), 5);
    ASSERT_EQ(AddSoon(*ClusterNode::Start(In("us", own_)).value(), 0).value(), 5);
  }

  static size_t CountRecords(NatsTestServer& server) {
    const auto plane = server.Connect({.url = "", .cluster = "bank"});
    size_t count = 0;
    for (const Table table : {Table::kControl, Table::kLease, Table::kState}) {
      count += internal::BlockFor<std::vector<cluster::Record>>(60s, [&](auto done) {
                 plane->List(table, "", 60s, done);
               })->size();
    }
    return count;
  }

  cluster::CollectedLog log_;
  std::unique_ptr<ClusterNode> eu_;
};

TEST_F(GlobalStoreTest, AnEmptyOneIsRefusedWithoutADataFolderAndNothingChanges) {
  RunBoth();

  EXPECT_THAT(Try(In("us", other_)),
              AllOf(HasSubstr("FAILED_PRECONDITION: global_control_plane"), HasSubstr("is empty")));
  eu_.reset();
  EXPECT_THAT(Try(In("us", other_)), HasSubstr("is empty"));

  EXPECT_EQ(CountRecords(other_), 0);
  EXPECT_EQ(AddSoon(*ClusterNode::Start(In("us", own_)).value(), 0).value(), 5);
}

TEST_F(GlobalStoreTest, AnIdAcceptsOneStoreAndOnlyIfNoDatacenterRunsOnTheFormer) {
  RunBoth();
  ClusterNodeOptions us = In("us", other_);
  us.accept_global_store = IdIn(Try(us));

  EXPECT_THAT(Try(us), HasSubstr("the member eu-1 runs at"));
  eu_.reset();
  EXPECT_EQ(AddSoon(*ClusterNode::Start(us).value(), 1).value(), 1);

  EXPECT_EQ(Try(In("us", other_)), "OK");
  for (const NatsTestServer* later : {&own_, &global_}) {
    us.global_control_plane = later->url();
    EXPECT_THAT(Try(us), HasSubstr("not the one that this datacenter has used"));
  }
}

TEST_F(GlobalStoreTest, ADatacenterWithoutANoteKnowsItsStoreByItsMemory) {
  RunBoth();
  eu_.reset();
  const auto plane = global_.Connect({.url = "", .cluster = "bank.eu"});
  cluster::Record note =
      internal::ReadControl(*plane, cluster::KeySpace("bank", 0).Key("global_store", "eu"), 60s)
          .value();
  note.value.clear();
  ASSERT_EQ(internal::WriteControl(*plane, note, 60s), Status());

  EXPECT_THAT(Try(In("eu", other_)), HasSubstr("not the one that this datacenter has used"));
  EXPECT_EQ(Try(In("eu", own_)), "OK");
}

TEST_F(GlobalStoreTest, ACopyIsRefusedForAnOldAndANewDatacenterWhileAnotherOneRuns) {
  RunBoth();

  Copy("bank", other_, "bank", {Table::kControl, Table::kState});

  for (const char* name : {"us", "asia"})
    EXPECT_THAT(Try(In(name, other_)), HasSubstr("the member eu-1 runs at"));
}

class OlderGlobalStoreTest : public GlobalStoreTest {
 protected:
  // Starts us on an older copy, and waits until its recovery lacks eu.
  void SetUp() override {
    RunBoth();
    Copy("bank", other_, "bank", {Table::kControl, Table::kState});
    ASSERT_EQ(AddSoon(*ClusterNode::Start(In("us", own_)).value(), 1, "later").value(), 1);
    eu_.reset();
    ClusterNodeOptions us = In("us", other_);
    us.serve_after_any_loss = true;  // the copy also lacks a save
    us_ = ClusterNode::Start(us).value();
    ASSERT_TRUE(log_.Await("waits for datacenters that may use another one")) << log_.Text();
    ASSERT_EQ(us_->Grain<TallyApi>("t").Ask(0, 60s).status().code(),
              absl::StatusCode::kUnavailable);
  }

  std::unique_ptr<ClusterNode> us_;
};

TEST_F(OlderGlobalStoreTest, ItServesOnceTheSilentDatacenterUsesItToo) {
  const auto eu = ClusterNode::Start(In("eu", other_)).value();

  EXPECT_EQ(AddSoon(*us_, 0).value(), 5);
}

TEST_F(OlderGlobalStoreTest, ItServesOnceAnOperatorHasAcceptedThatRecovery) {
  ClusterNodeOptions second = In("us", other_);
  second.node = "us-2";
  second.accept_global_store = IdIn(log_.Text());

  const auto accepting = ClusterNode::Start(second).value();

  EXPECT_EQ(AddSoon(*us_, 0).value(), 5);
}

TEST_F(GlobalStoreTest, OfTwoFirstDatacentersOnlyOneChoosesTheSortOfStore) {
  ClusterNodeOptions with_database = In("eu", own_);
  with_database.global_state_store = "postgres:///bank?host=" + folder_.path();
  with_database.join_timeout = 1s;
  ASSERT_NE(Try(with_database), "OK");  // it stands for a start that has not noted its database yet

  ClusterNodeOptions without = In("us", own_);
  const std::string refusal = Try(without);

  EXPECT_THAT(refusal, HasSubstr("has begun to start with the global states in a database"));
  without.accept_global_store = IdIn(refusal);
  EXPECT_EQ(Try(without), "OK");
}

TEST_F(StartChecksTest, ARenamedDatacenterIsRefusedWithoutADataFolder) {
  ClusterNodeOptions options = Options("a", own_, "eu");
  options.kinds = {KindOf<Tally>({.placement = {.scope = GrainScope::kDatacenter}})};
  ASSERT_EQ(Add(options, 5), 5);

  options.datacenter = "europe";
  const std::string refusal = Try(options);

  EXPECT_THAT(refusal, HasSubstr("the state of the datacenter eu, which does not run"));
  options.accept_loss = {IdIn(refusal, "QUERN_ACCEPT_LOSS=").substr(0, 12)};
  EXPECT_EQ(Try(options), "OK");
}

TEST_F(StartChecksTest, TheNameOfADatacenterInAnotherLetterCaseIsRefused) {
  const auto running = ClusterNode::Start(Options("a", own_, "eu")).value();

  EXPECT_THAT(Try(Options("b", other_, "EU")), HasSubstr("Set QUERN_DATACENTER=eu"));
  EXPECT_EQ(Try(Options("b", other_, "us")), "OK");
}

TEST_F(StartChecksTest, AnAddedDatacenterIsRefusedUntilItHasTheStates) {
  ASSERT_EQ(Add(Options("a", own_), 5), 5);

  for (int attempt = 0; attempt < 2; ++attempt) {
    EXPECT_THAT(
        Try(Options("a", own_, "eu")),
        AllOf(HasSubstr("FAILED_PRECONDITION"),
              HasSubstr("quern migrate --cluster bank --into-datacenter eu --from nats://")));
  }
  Copy("bank", own_, "bank.eu", {Table::kState});

  EXPECT_EQ(Add(Options("a", own_, "eu"), 0), 5);
  EXPECT_EQ(Try(Options("b", own_, "us")), "OK");
}

TEST_F(StartChecksTest, TheDataFolderRefusesAnAddedDatacenterOnANewServer) {
  ASSERT_EQ(Add(WithFolder(Options("a", own_)), 5), 5);

  EXPECT_THAT(Try(WithFolder(Options("a", other_, "eu"))), HasSubstr("--from FORMER_URL"));
}

TEST_F(StartChecksTest, TheDataFolderRefusesARenamedOrRemovedDatacenter) {
  ClusterNodeOptions options = WithFolder(Options("a", own_, "eu"));
  options.kinds = {KindOf<Tally>({.placement = {.scope = GrainScope::kDatacenter}})};
  ASSERT_EQ(Add(options, 5), 5);

  for (const char* name : {"europe", "", "europe"}) {
    EXPECT_THAT(Try(WithFolder(Options("a", own_, name))),
                AllOf(HasSubstr("FAILED_PRECONDITION"), HasSubstr("that of the datacenter eu,")));
  }

  const auto running = ClusterNode::Start(options).value();
  EXPECT_EQ(running->Grain<TallyApi>("t").Ask(0, 60s).value(), 5);
  ClusterNodeOptions neighbour = WithFolder(Options("b", own_, "us"));
  neighbour.kinds = options.kinds;
  EXPECT_EQ(Try(neighbour), "OK");  // they share the folder
}

TEST_F(StartChecksTest, ADatacenterThatHasRunStartsBesideOldRecords) {
  ASSERT_EQ(Try(Options("a", own_)), "OK");
  ASSERT_EQ(Try(Options("a", own_, "eu")), "OK");  // there is no state to hide

  ASSERT_EQ(Add(Options("a", own_), 5), 5);

  EXPECT_EQ(Try(Options("a", own_, "eu")), "OK");
}

class StoppedSubscriptionTest : public ::testing::Test {
 protected:
  // Each of these two has a store of its own, as a new process has.
  void Publish(int first, int last) {
    Topics topics;
    ASSERT_TRUE(topics.SetDurableStore(JetStreamStore({.url = server_->url()}).value()).ok());
    for (int value = first; value <= last; ++value) {
      ASSERT_TRUE(topics.Publish("t", value, {.timeout = 60s, .durable = true}).ok());
    }
  }
  std::vector<int> ReceiveUpTo(int last) {
    Topics topics;
    EXPECT_TRUE(topics.SetDurableStore(JetStreamStore({.url = server_->url()}).value()).ok());
    const auto news =
        topics.Subscribe<int>("t", {.replay = Replay::FromSequence(1), .name = "reader"}).value();
    std::vector<int> values;
    while (values.empty() || values.back() != last)
      values.push_back(news.Receive(60s).value().value);
    news.Ack();
    return values;
  }

  // Passes the folder of the log's stream to `change` while the server is stopped.
  void ChangeLog(const std::function<void(const std::filesystem::path&)>& change) {
    server_.reset();
    std::filesystem::path log;
    for (const auto& stream :
         std::filesystem::directory_iterator(folder_.path() + "/server/jetstream/$G/streams")) {
      if (stream.path().filename().string().find("positions") == std::string::npos) log = stream;
    }
    change(log);
    server_ = StartServer();
  }
  std::unique_ptr<cluster::NatsServer> StartServer() const {
    return cluster::NatsServer::Start({.data_folder = folder_.path() + "/server"}).value();
  }

  const TempFolder folder_;
  std::unique_ptr<cluster::NatsServer> server_ = StartServer();
};

TEST_F(StoppedSubscriptionTest, GetsAllThatWasPublishedSinceItsLogWentBack) {
  const std::string backup = folder_.path() + "/backup";
  Publish(1, 2);
  ChangeLog([&](const auto& log) { copy(log, backup, std::filesystem::copy_options::recursive); });
  Publish(3, 4);
  ASSERT_EQ(ReceiveUpTo(4), std::vector({1, 2, 3, 4}));

  ChangeLog([&](const auto& log) {
    std::filesystem::remove_all(log);
    std::filesystem::rename(backup, log);
  });
  Publish(5, 8);

  EXPECT_EQ(ReceiveUpTo(7), std::vector({5, 6, 7}));
  EXPECT_EQ(ReceiveUpTo(8), std::vector({8}));
}

TEST_F(StoppedSubscriptionTest, GetsAllThatWasPublishedSinceItsLogWasLost) {
  Publish(1, 2);
  ASSERT_EQ(ReceiveUpTo(2), std::vector({1, 2}));

  ChangeLog([](const auto& log) { std::filesystem::remove_all(log); });
  Publish(3, 5);

  EXPECT_EQ(ReceiveUpTo(5), std::vector({3, 4, 5}));
}

}  // namespace
}  // namespace quern::start_checks_test
