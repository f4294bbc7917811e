// A single node on SQLite, whose embedded control plane begins empty at each start.

#include <gtest/gtest.h>
#include <sqlite3.h>

#include <atomic>
#include <filesystem>
#include <string>

#include <absl/synchronization/notification.h>

#include "quern/cluster_node.h"
#include "quern/locks.h"
#include "quern/named_actors.h"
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
