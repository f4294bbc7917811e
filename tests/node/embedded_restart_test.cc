// A single node on SQLite, whose embedded control plane begins empty at each start.

#include <gtest/gtest.h>

#include <atomic>
#include <filesystem>
#include <string>

#include <absl/synchronization/notification.h>

#include "quern/cluster_node.h"
#include "quern/locks.h"
#include "quern/named_actors.h"
#include "quern/runtime/sqlite_state_store.h"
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
                 .kinds = {NamedKindOf<Poller>(),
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
