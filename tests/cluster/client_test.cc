// A client outside a cluster whose nodes die.

#include "quern/cluster/client.h"

#include <memory>
#include <string>
#include <vector>

#include "node_test_kit.h"

namespace quern::cluster::outside {

struct SleepyApi : Protocol<int(int)> {
  static constexpr std::string_view kKind = "outside.sleepy";
};
struct Sleepy : Actor<SleepyApi> {
  int On(const int& m) { return m; }
};

struct Look {
  Ref<SleepyApi> actor;
};
struct WatcherApi : Protocol<void(Look)> {};
struct Watcher : Actor<WatcherApi> {
  explicit Watcher(absl::Notification* lost) : lost_(lost) {}
  Status On(const Look& m, Context& context) { return context.Watch(*this, m.actor); }
  void On(const Terminated& m) {
    if (m.node_lost) lost_->Notify();
  }
  absl::Notification* const lost_;
};

class ClientTest : public NodeTest {
 protected:
  std::unique_ptr<cluster::Client> Connect(System& system) {
    ClientOptions options;
    options.cluster_id = "test";
    for (const MemberInfo& member : peer(0).node->view().members) {
      options.nodes.push_back(member.address.address);
    }
    auto client = cluster::Client::Connect(system, options);
    EXPECT_TRUE(client.ok()) << client.status();
    return client.ok() ? *std::move(client) : nullptr;
  }
};

TEST_F(ClientTest, GrainsOfADeadNodeAreFoundElsewhere) {
  StartCluster(2);
  System system("outside");
  const auto client = Connect(system);
  ASSERT_NE(client, nullptr);
  EXPECT_EQ(client->Members().size(), 2u);
  for (int i = 0; i < 8; ++i) {
    const std::string key = std::to_string(i);
    EXPECT_EQ(system.Grain<CounterApi>(key).Ask(int64_t{i}, kPatience).value(), i);
  }

  peer(0).node.reset();

  for (int i = 0; i < 8; ++i) {
    const auto grain = system.Grain<CounterApi>(std::to_string(i));
    auto total = grain.Ask(int64_t{1}, kPatience);
    // An ask may still go to the dead node. It did not run there.
    while (absl::IsDeadlineExceeded(total.status())) total = grain.Ask(int64_t{1}, kPatience);
    EXPECT_EQ(total.value_or(-1), i + 1) << total.status();
  }
}

TEST_F(ClientTest, AWatchReportsTheLossOfTheNode) {
  absl::Notification lost;
  StartCluster(2);
  System system("outside");
  const auto client = Connect(system);
  ASSERT_NE(client, nullptr);
  ASSERT_TRUE(peer(1).system->Spawn<Sleepy>("sleepy").ok());
  const auto sleepy = system.Find<SleepyApi>("//node-1/sleepy", kPatience);
  ASSERT_TRUE(sleepy.ok()) << sleepy.status();
  const auto watcher = system.Spawn<Watcher>("watcher", &lost).value();
  ASSERT_EQ(watcher.Ask(Look{*sleepy}, kPatience), absl::OkStatus());

  peer(1).node.reset();

  EXPECT_TRUE(lost.WaitForNotificationWithTimeout(absl::FromChrono(kPatience)));
  EXPECT_TRUE(absl::IsUnavailable(sleepy->Ask(1, kPatience).status()));
}

TEST_F(ClientTest, TheErrorNamesTheWrongOption) {
  System system("outside");
  const auto refusal = [&](const ClientOptions& options) {
    return cluster::Client::Connect(system, options).status();
  };

  EXPECT_TRUE(absl::IsInvalidArgument(refusal({.nodes = {"127.0.0.1:7000"}})));
  EXPECT_TRUE(absl::IsInvalidArgument(refusal({.cluster_id = "test"})));
  const Status address = refusal({.cluster_id = "test", .nodes = {"no port"}});
  EXPECT_TRUE(absl::IsInvalidArgument(address)) << address;
  EXPECT_THAT(std::string(address.message()), ::testing::HasSubstr("ClientOptions::nodes"));
}

}  // namespace quern::cluster::outside
