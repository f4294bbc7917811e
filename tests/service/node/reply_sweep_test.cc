// Stored replies on NATS expire although the process that has stored them is gone.

#include <unistd.h>

#include <filesystem>
#include <string>

#include <gtest/gtest.h>

#include "quern/cluster/internal/stored_grains.h"
#include "quern/cluster/wake_event.h"
#include "quern/cluster_node.h"
#include "quern/quern.h"
#include "quern/runtime/call_headers.h"
#include "quern/runtime/header_scope.h"
#include "quern/runtime/internal/record_format.h"

namespace quern::reply_sweep_test {

using namespace std::chrono_literals;

struct TabApi : Protocol<int64_t(int64_t)> {
  static constexpr std::string_view kKind = "tab";
};
struct Tab : Grain<TabApi> {
  StatusOr<int64_t> On(const int64_t& n) { return sum.SaveThen(*sum += n); }
  State<int64_t> sum{this};
};

class ReplySweepTest : public ::testing::Test {
 protected:
  ~ReplySweepTest() override { std::filesystem::remove_all(folder_); }

  std::unique_ptr<ClusterNode> Start(bool hosts) {
    ClusterNodeOptions options;
    options.cluster = "tabs";
    options.control_plane = "local:" + folder_;
    options.log = LogLevel::kError;
    if (hosts) {
      options.kinds = {
          KindOf<Tab>({.placement = {.strategy = PlacementStrategy::kLocal}, .keep_replies = 3s})};
    }
    return ClusterNode::Start(options).value();
  }

  static void CallAndStop(ClusterNode& node) {
    const HeaderScope key({{kIdempotencyKeyHeader, "one"}});
    ASSERT_EQ(node.Grain<TabApi>("a").Ask(int64_t{7}, 1min).value(), 7);
    ASSERT_EQ(node.Stop(), absl::OkStatus());
  }

  static bool HasReply(ClusterNode& node) {
    const auto& stored = node.system().Service<cluster::internal::StoredGrains>();
    const StateSnapshot snapshot = stored.FindOwn({"tab", "a"}, 1min).value().snapshot;
    return !internal::DecodeRecord(snapshot).value().replies.empty();
  }

  static void ExpectTheReplyToGo(ClusterNode& node) {
    const Time deadline = SystemClock().Now() + 1min;
    for (; HasReply(node); cluster::WakeEvent().Wait(20ms))
      ASSERT_LT(SystemClock().Now(), deadline);
    EXPECT_EQ(node.Grain<TabApi>("a").Ask(int64_t{0}, 1min).value(), 7);
  }

  const std::string folder_ = ::testing::TempDir() + "reply-sweep-" + std::to_string(getpid());
};

TEST_F(ReplySweepTest, ANewProcessRemovesTheRepliesOfTheLastOne) {
  const auto server = Start(/*hosts=*/false);
  CallAndStop(*Start(/*hosts=*/true));

  ExpectTheReplyToGo(*Start(/*hosts=*/true));
}

TEST_F(ReplySweepTest, TheOldestHostRemovesTheRepliesOfOneThatHasLeft) {
  const auto oldest = Start(/*hosts=*/true);
  CallAndStop(*Start(/*hosts=*/true));

  ExpectTheReplyToGo(*oldest);
}

}  // namespace quern::reply_sweep_test
