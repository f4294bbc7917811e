// A single node on SQLite, whose embedded control plane begins empty at each start.

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sqlite3.h>

#include <atomic>
#include <filesystem>
#include <sstream>
#include <string>

#include <absl/synchronization/notification.h>

#include "../../runtime/shrinking_input.h"
#include "quern/cluster_node.h"
#include "quern/locks.h"
#include "quern/named_actors.h"
#include "quern/runtime/journal.h"
#include "quern/runtime/sqlite_state_store.h"
#include "quern/runtime/state.h"
#include "quern/runtime/state_transfer.h"

namespace quern::embedded_restart_test {

struct Starts {
  absl::Notification singleton;
  absl::Notification grain;
};
std::atomic<Starts*> starts;  // of the present node

struct Ping {};
struct PollerApi : Protocol<void(Ping)> {
  static constexpr std::string_view kKind = "poller";
  using Arguments = std::string;
};
struct Poller : Actor<PollerApi> {
  explicit Poller(const std::string& /*inbox*/) { starts.load()->singleton.Notify(); }
  void On(const Ping&) {}
};

struct TickerApi : Protocol<void(Ping)> {
  static constexpr std::string_view kKind = "ticker";
};
struct Ticker : Grain<TickerApi> {
  Ticker() { starts.load()->grain.Notify(); }
  void On(const Ping&) {}
};

struct Add {
  int amount = 0;  // 0 only reads
};
struct SumApi : Protocol<int(Add)> {
  static constexpr std::string_view kKind = "sum";
};
struct Sum : Grain<SumApi> {
  StatusOr<int> On(const Add& add) {
    return add.amount == 0 ? *sum : sum.SaveThen(*sum += add.amount);
  }

  State<int> sum{this};
};

struct Total {
  void Apply(const Add& add) { sum += add.amount; }

  int sum = 0;
};
struct LedgerApi : Protocol<int(Add)> {
  static constexpr std::string_view kKind = "ledger";
};
struct Ledger : Grain<LedgerApi> {
  StatusOr<int> On(const Add& add) {
    if (add.amount == 0) return total->sum;
    total.Record(add);
    return total.SaveThen(total->sum);
  }

  Journal<Total, Add> total{this};
};

using ::testing::HasSubstr;

class EmbeddedRestartTest : public ::testing::Test {
 protected:
  void SetUp() override { ASSERT_NE(mkdtemp(folder_.data()), nullptr); }
  void TearDown() override {
    node_.reset();
    std::filesystem::remove_all(folder_);
  }

  System& Restart(const std::string& data) {
    node_.reset();
    starts = &starts_.emplace();
    node_ = ClusterNode::Start(
                {.cluster = "restart",
                 .data = folder_ + data,
                 .kinds = {NamedKindOf<Poller>(), KindOf<Sum>(),
                           KindOf<Ticker>({.placement = {.relocation = Relocation::kEager}})},
                 .log = LogLevel::kWarn,
                 .admin = {.local_socket = false}})
                .value();
    return node_->system();
  }

  // Runs a node for one call, and returns its answer or the error.
  std::string Visit(int amount, ClusterNodeOptions options = {}) const {
    options.data = folder_;
    options.kinds = {KindOf<Sum>()};
    options.log = LogLevel::kOff;
    options.admin.local_socket = false;
    const auto node = ClusterNode::Start(options);
    const StatusOr<int> sum =
        node.ok() ? (*node)->Grain<SumApi>("a").Ask(Add{amount}) : node.status();
    return sum.ok() ? std::to_string(*sum) : sum.status().ToString();
  }
  void CopyFile(const std::string& from, const std::string& to) const {
    std::filesystem::copy_file(folder_ + from, folder_ + to,
                               std::filesystem::copy_options::overwrite_existing);
  }
  std::unique_ptr<SqliteStateStore> OpenFile(const std::string& name = "/state.db") const {
    return SqliteStateStore::Open({.path = folder_ + name}).value();
  }
  void PutAnOldFileBack() const {
    ASSERT_EQ(Visit(100), "100");
    CopyFile("/state.db", "/old.db");
    ASSERT_EQ(Visit(900), "1000");
    CopyFile("/state.db", "/new.db");
    CopyFile("/old.db", "/state.db");
  }
  static std::string IdIn(const std::string& refusal) {
    const std::string setting = "QUERN_ACCEPT_LOSS=";
    return refusal.substr(refusal.find(setting) + setting.size(), 12);
  }

  std::string folder_ = std::filesystem::temp_directory_path() / "quern-restart-XXXXXX";
  std::optional<Starts> starts_;
  std::unique_ptr<ClusterNode> node_;
};

TEST_F(EmbeddedRestartTest, SingletonsAndEagerGrainsStartWithoutACallEvenFromACopy) {
  System& first = Restart("/first");
  ASSERT_EQ(SpawnSingleton<PollerApi>(first, "tenant").status(), Status());
  ASSERT_EQ(first.Grain<TickerApi>("a").Ask(Ping{}), Status());
  node_.reset();
  const auto open = [this](const std::string& data) {
    return SqliteStateStore::Open({.path = folder_ + data + "/state.db"}).value();
  };
  std::filesystem::create_directory(folder_ + "/copy");
  ASSERT_EQ(CopyStates(*open("/first"), *open("/copy")).status(), Status());

  for (const char* data : {"/first", "/first", "/copy"}) {
    Restart(data);

    EXPECT_TRUE(starts_->singleton.WaitForNotificationWithTimeout(absl::Seconds(20))) << data;
    ASSERT_TRUE(starts_->grain.WaitForNotificationWithTimeout(absl::Seconds(20))) << data;
  }
}

TEST_F(EmbeddedRestartTest, AGrainThatWasOnlyReadLeavesNoRecord) {
  for (int start = 1; start <= 3; ++start) {
    System& system = Restart("/data");
    ASSERT_EQ(system.Grain<SumApi>("saved").Ask(Add{1}).value(), start);
    ASSERT_EQ(system.Grain<SumApi>(std::to_string(start)).Ask(Add{}).value(), 0);
  }
  node_.reset();

  sqlite3* file = nullptr;
  ASSERT_EQ(sqlite3_open((folder_ + "/data/state.db").c_str(), &file), SQLITE_OK);
  std::string keys;
  const auto append = [](void* text, int, char** values, char**) {
    *static_cast<std::string*>(text) += values[0];
    return 0;
  };
  sqlite3_exec(file, "SELECT key FROM grain_state WHERE kind = 'sum'", append, &keys, nullptr);
  sqlite3_close(file);
  EXPECT_EQ(keys, "saved");
}

TEST_F(EmbeddedRestartTest, AnOldFileServesNothingUntilItsLossIsAcceptedAndAnIdFitsNoLaterOne) {
  PutAnOldFileBack();

  const std::string refusal = Visit(1);
  ASSERT_THAT(refusal, HasSubstr("DATA_LOSS"));
  CopyFile("/state.db", "/noted.db");
  ClusterNodeOptions options{.accept_loss = {"0123456789ab"}};
  EXPECT_EQ(IdIn(Visit(0, options)), IdIn(refusal));
  options.accept_loss = {IdIn(refusal)};
  EXPECT_EQ(Visit(5, options), "105");

  for (const char* copy : {"/noted.db", "/old.db"}) {
    CopyFile(copy, "/state.db");
    EXPECT_THAT(Visit(0, options), HasSubstr("DATA_LOSS")) << copy;
  }
  EXPECT_EQ(Visit(0, {.serve_after_any_loss = true}), "100");
}

TEST_F(EmbeddedRestartTest, AnExplicitRecoverControlPlaneAcceptsNoLoss) {
  PutAnOldFileBack();

  setenv("QUERN_RECOVER_CONTROL_PLANE", "yes", 1);
  const StatusOr<ClusterNodeOptions> options = ClusterNode::FromEnvironment({});
  unsetenv("QUERN_RECOVER_CONTROL_PLANE");

  EXPECT_THAT(Visit(0, options.value()), HasSubstr("DATA_LOSS"));
}

TEST_F(EmbeddedRestartTest, AnImportThatKeepsAnOldStateEndsNoLoss) {
  PutAnOldFileBack();

  ASSERT_EQ(CopyStates(*OpenFile("/new.db"), *OpenFile()).status(), Status());

  EXPECT_THAT(Visit(0), HasSubstr("DATA_LOSS"));
  EXPECT_TRUE(absl::IsDataLoss(CopyStates(*OpenFile(), *OpenFile("/other.db")).status()));
  ASSERT_EQ(CopyStates(*OpenFile("/new.db"), *OpenFile(), {.replace = true}).status(), Status());
  EXPECT_EQ(Visit(0, {.accept_loss = {IdIn(Visit(0))}}), "1000");
}

TEST_F(EmbeddedRestartTest, AnImportOfOtherStatesNeitherHidesNorEndsALoss) {
  ASSERT_EQ(Restart("/other").Grain<SumApi>("seed").Ask(Add{1}).value(), 1);
  node_.reset();
  const auto import = [this] {
    return CopyStates(*OpenFile("/other/state.db"), *OpenFile(), {.replace = true}).status();
  };
  PutAnOldFileBack();

  for (int repetition = 0; repetition < 2; ++repetition) {  // before a node has noticed, and after
    ASSERT_EQ(import(), Status());
    EXPECT_THAT(Visit(0), HasSubstr("DATA_LOSS"));
  }
  for (const char* file : {"/state.db", "/state.db-wal"}) std::filesystem::remove(folder_ + file);
  const std::string refusal = Visit(0);
  ASSERT_THAT(refusal, HasSubstr("DATA_LOSS"));
  ASSERT_EQ(import(), Status());
  EXPECT_EQ(Visit(0), refusal);
}

TEST_F(EmbeddedRestartTest, AnImportThatFailsLeavesNoGrainEmptyAndKeepsNodesOut) {
  const auto ask = [this](int amount) {
    const auto file = OpenFile();
    System system({.name = "books", .workers = 1, .state_store = file.get()});
    EXPECT_EQ(system.Host<Ledger>({.keep_events = true}), Status());
    EXPECT_EQ(system.Host<Sum>(), Status());
    const StatusOr<int> sum = system.Grain<LedgerApi>("the key").Ask(Add{amount});
    EXPECT_EQ(system.Grain<SumApi>("of another kind").Ask(Add{0}).ok(), sum.ok());
    return sum.ok() ? std::to_string(*sum) : sum.status().ToString();
  };
  ASSERT_EQ(ask(7), "7");
  std::stringstream whole;
  ASSERT_EQ(ExportStates(*OpenFile(), whole).status(), Status());
  const size_t cut = whole.str().find("the key");
  const auto import = [this](std::streambuf&& bytes) {
    std::istream in(&bytes);
    return ImportStates(in, *OpenFile(), {.replace = true}).status().code();
  };

  EXPECT_EQ(import(std::stringbuf(whole.str().substr(0, cut))), absl::StatusCode::kDataLoss);
  EXPECT_EQ(ask(0), "7");
  EXPECT_EQ(import(ShrinkingInput(whole.str(), cut, /*checks=*/2)), absl::StatusCode::kDataLoss);
  EXPECT_THAT(ask(0), HasSubstr("unfinished import"));
  EXPECT_THAT(Visit(0), HasSubstr("is incomplete"));
  ASSERT_EQ(Restart("/other").Grain<SumApi>("seed").Ask(Add{1}).value(), 1);
  node_.reset();
  ASSERT_EQ(CopyStates(*OpenFile("/other/state.db"), *OpenFile()).status(), Status());
  EXPECT_THAT(Visit(0), HasSubstr("is incomplete")) << "another import is no repetition";

  EXPECT_EQ(import(std::stringbuf(whole.str())), absl::StatusCode::kOk);
  EXPECT_EQ(ask(0), "7");
  EXPECT_EQ(Visit(0), "0");
}

TEST_F(EmbeddedRestartTest, FencingTokensRiseAtEachStart) {
  FencingToken highest;
  for (int start = 0; start < 3; ++start) {
    const ClusterLock lock(Restart("/data"), "billing");

    for (int grant = 0; grant < 5; ++grant) {
      const FencingToken token = lock.Acquire().value().token();
      EXPECT_GT(token, highest);
      highest = token;
    }
  }
}

}  // namespace quern::embedded_restart_test
