// Clients outside a cluster, and the nodes that they call: real connections in one process.

#include "quern/cluster_client.h"

#include <chrono>
#include <fstream>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "../../runtime/temp_folder.h"
#include "held_port.h"
#include "quern/cluster_node.h"
#include "quern/quern.h"
#include "quern/remoting/security.h"

namespace quern::outside_client {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

constexpr Duration kPatience = 30s;

struct CounterApi : Protocol<int64_t(int64_t)> {
  static constexpr std::string_view kKind = "outside.counter";
};
struct Counter : Grain<CounterApi> {
  StatusOr<int64_t> On(const int64_t& n) { return sum.SaveThen(*sum += n); }
  State<int64_t> sum{this};
};

// No node has the role that this kind needs.
struct RenderApi : Protocol<int(int)> {
  static constexpr std::string_view kKind = "outside.render";
};
struct Render : Grain<RenderApi> {
  int On(const int& n) { return n; }
};

struct ListenerApi;
struct Enter {
  Ref<ListenerApi> listener;
};
struct Say {
  std::string text;
};
struct LastHeard {};
struct RoomApi : Protocol<void(Enter), void(Say), std::string(LastHeard)> {
  static constexpr std::string_view kKind = "outside.room";
  using Arguments = std::string;
};
struct ListenerApi : Protocol<void(Say), std::string(LastHeard)> {
  static constexpr std::string_view kKind = "outside.listener";
};

// Sends what is said to one listener, and asks it what it has heard.
struct Room : Actor<RoomApi> {
  explicit Room(std::string name) : name_(std::move(name)) {}
  void On(const Enter& m) { listener_ = m.listener; }
  void On(const Say& m) { listener_.Tell(Say{name_ + ": " + m.text}); }
  StatusOr<std::string> On(const LastHeard& m) { return listener_.Ask(m, kPatience); }
  const std::string name_;
  Ref<ListenerApi> listener_;
};
struct Listener : Actor<ListenerApi> {
  void On(const Say& m) { heard_ = m.text; }
  std::string On(const LastHeard&) { return heard_; }
  std::string heard_;
};

class ClusterClientTest : public ::testing::Test {
 protected:
  static std::string Cluster() {
    return ::testing::UnitTest::GetInstance()->current_test_info()->name();
  }

  void StartNode(const std::string& name) {
    ClusterNodeOptions options = node_options_;
    options.cluster = Cluster();
    options.node = name;
    options.kinds = {KindOf<Counter>(), KindOf<Room>(),
                     KindOf<Render>({.placement = {.role = "gpu"}})};
    options.system.logger = &NullLogger();
    auto node = ClusterNode::Start(std::move(options));
    ASSERT_TRUE(node.ok()) << node.status();
    nodes_.push_back(*std::move(node));
    const size_t count = nodes_.size();
    for (const auto& each : nodes_) ASSERT_EQ(each->WaitForMembers(count, kPatience), Status());
  }

  StatusOr<std::unique_ptr<ClusterClient>> Connect(ClusterClientOptions options = {}) {
    options.cluster = Cluster();
    options.system.logger = &NullLogger();
    if (options.nodes.empty()) {
      for (const ClusterMember& member : nodes_.front()->Members()) {
        options.nodes.push_back(member.address);
      }
    }
    return ClusterClient::Connect(std::move(options));
  }

  // Writes a new key of nodes and one of clients: the nodes get both.
  void MakeKeys() {
    const std::string web = remoting::NewKey("web").value() + "\n";
    std::ofstream(folder_.path() + "/node.keys") << remoting::NewKey().value() << "\n" << web;
    std::ofstream(folder_.path() + "/web.keys") << web;
    std::ofstream(folder_.path() + "/other.keys") << remoting::NewKey("web").value() << "\n";
    node_options_.key_file = folder_.path() + "/node.keys";
  }

  const TempFolder folder_;
  ClusterNodeOptions node_options_;
  std::vector<std::unique_ptr<ClusterNode>> nodes_;
};

TEST_F(ClusterClientTest, TellsRightAfterTheStopOfANodeReachTheNextHost) {
  StartNode("a");
  StartNode("b");
  const auto client = Connect().value();
  std::vector<Ref<CounterApi>> counters;
  for (int i = 0; i < 16; ++i) {
    counters.push_back(client->Grain<CounterApi>(std::to_string(i)));
    ASSERT_TRUE(counters.back().Ask(int64_t{1}, kPatience).ok());
  }

  nodes_[1]->system().Stop();
  for (const auto& counter : counters) counter.Tell(int64_t{1});

  for (const auto& counter : counters) EXPECT_EQ(counter.Ask(int64_t{0}, kPatience).value(), 2);
}

TEST_F(ClusterClientTest, GrainsAreCalledWhereverTheyAre) {
  StartNode("a");
  StartNode("b");
  for (const ClientBalance balance :
       {ClientBalance::kByTurns, ClientBalance::kAtRandom, ClientBalance::kByLoad}) {
    auto client = Connect({.balance = balance});
    ASSERT_TRUE(client.ok()) << client.status();
    EXPECT_EQ((*client)->Members().size(), 2u);
    for (int i = 0; i < 8; ++i) {
      const auto sum = (*client)->Grain<CounterApi>(std::to_string(i)).Ask(int64_t{1}, kPatience);
      EXPECT_TRUE(sum.ok()) << sum.status();
    }
  }

  for (int i = 0; i < 8; ++i) {
    EXPECT_EQ(nodes_[0]->Grain<CounterApi>(std::to_string(i)).Ask(int64_t{1}, kPatience).value(),
              4);
  }
}

TEST_F(ClusterClientTest, AnActorOfTheClusterSendsToOneOfTheClient) {
  StartNode("a");
  StartNode("b");
  auto client = Connect({.nodes = {nodes_[0]->Members()[0].address}}).value();
  const auto room = client->OnNode("b").Spawn<RoomApi>("room", std::string("b"));
  ASSERT_TRUE(room.ok()) << room.status();
  const auto listener = client->Spawn<Listener>("listener").value();

  ASSERT_EQ(room->Ask(Enter{listener}, kPatience), absl::OkStatus());
  ASSERT_EQ(room->Ask(Say{"hello"}, kPatience), absl::OkStatus());

  EXPECT_EQ(room->Ask(LastHeard{}, kPatience).value(), "b: hello");
  EXPECT_EQ(listener.Ask(LastHeard{}).value(), "b: hello");

  client.reset();

  const auto there = nodes_[0]->Find<RoomApi>("//b/room").value();
  const Status gone = there.Ask(LastHeard{}, kPatience).status();
  EXPECT_TRUE(absl::IsUnavailable(gone)) << gone;
}

TEST_F(ClusterClientTest, ActorsAreSpawnedFoundAndStopped) {
  StartNode("a");
  StartNode("b");
  const auto client = Connect().value();
  const auto room = client->OnNode("b").Spawn<RoomApi>("room", std::string("b"));
  ASSERT_TRUE(room.ok()) << room.status();

  EXPECT_EQ(client->Find<RoomApi>("//b/room").value(), *room);
  EXPECT_TRUE(nodes_[1]->Find<RoomApi>("/room").ok());
  EXPECT_EQ(room->Restart(), absl::OkStatus());
  EXPECT_EQ(room->Suspend(), absl::OkStatus());
  EXPECT_EQ(room->Resume(), absl::OkStatus());
  EXPECT_EQ(room->StopAndWait(kPatience), absl::OkStatus());

  EXPECT_TRUE(absl::IsNotFound(client->Find<RoomApi>("//b/room").status()));
  EXPECT_TRUE(absl::IsUnavailable(room->Ask(Say{"anyone?"}, kPatience)));
  EXPECT_TRUE(
      absl::IsNotFound(client->OnNode("c").Spawn<RoomApi>("room", std::string("c")).status()));
}

TEST_F(ClusterClientTest, AnotherNodeIsAskedWhenOneHasLeft) {
  StartNode("a");
  StartNode("b");
  const auto client = Connect().value();
  ASSERT_TRUE(client->Grain<CounterApi>("x").Ask(int64_t{1}, kPatience).ok());

  nodes_.erase(nodes_.begin());

  for (const char* key : {"x", "y", "z"}) {
    const auto sum = client->Grain<CounterApi>(key).Ask(int64_t{1}, kPatience);
    EXPECT_TRUE(sum.ok()) << sum.status();
  }
}

// The term of a home depends on its name, so one of the two changes lowers the grain's epoch.
TEST_F(ClusterClientTest, AClientOutlivesTheLossOfTheGlobalControlPlane) {
  node_options_.listen = "unix:" + folder_.path() + "/node";
  node_options_.global_control_plane = "embedded";
  std::unique_ptr<ClusterClient> client;
  for (const char* datacenter : {"east", "west", "east"}) {
    nodes_.clear();
    node_options_.datacenter = datacenter;
    StartNode("a");
    if (client == nullptr) client = Connect().value();

    StatusOr<int64_t> sum;
    const Time deadline = TimeAfter(SystemClock().Now(), kPatience);
    do {
      sum = client->Grain<CounterApi>("one").Ask(int64_t{0});
    } while (!sum.ok() && SystemClock().Now() < deadline);

    EXPECT_EQ(sum.status(), absl::OkStatus()) << datacenter;
  }
}

TEST_F(ClusterClientTest, AHealthyNodeIsNotBlamedForAGrainWithoutAHost) {
  StartNode("a");
  const auto client = Connect().value();
  const Time end = TimeAfter(SystemClock().Now(), kPatience);

  // The client must hear from the node during the ask, which a busy machine may prevent.
  std::string why;
  while (why.find("role and labels") == std::string::npos && SystemClock().Now() < end) {
    why = client->Grain<RenderApi>("x").Ask(1, 3s).status().ToString();
  }

  EXPECT_THAT(why, HasSubstr("UNAVAILABLE: locate outside.render/x: the cluster answers"));
}

TEST_F(ClusterClientTest, TheErrorNamesEveryNodeThatWasAsked) {
  const HeldPort first;
  const HeldPort second;

  const Status status = Connect({.nodes = {first.address(), second.address()}}).status();

  EXPECT_TRUE(absl::IsUnavailable(status)) << status;
  EXPECT_THAT(std::string(status.message()), HasSubstr(first.address() + " ("));
  EXPECT_THAT(std::string(status.message()), HasSubstr(second.address() + " ("));
}

TEST_F(ClusterClientTest, AClientMayDoOnlyWhatARuleAllows) {
  if (absl::IsFailedPrecondition(remoting::NewKey().status())) GTEST_SKIP() << "without OpenSSL";
  MakeKeys();
  node_options_.client_rules = {"web ask outside.counter"};
  StartNode("a");
  const auto client = Connect({.key_file = folder_.path() + "/web.keys"});
  ASSERT_TRUE(client.ok()) << client.status();

  EXPECT_EQ((*client)->Grain<CounterApi>("x").Ask(int64_t{1}, kPatience).value(), 1);
  const Status spawn = (*client)->OnNode("a").Spawn<RoomApi>("room", std::string("a")).status();
  EXPECT_TRUE(absl::IsPermissionDenied(spawn)) << spawn;
  EXPECT_THAT(std::string(spawn.message()), HasSubstr("\"web spawn outside.room\""));
  const Status find = (*client)->Find<RoomApi>("//a/room").status();
  EXPECT_TRUE(absl::IsPermissionDenied(find)) << find;
}

TEST_F(ClusterClientTest, AClientWithoutTheRightKeyIsRefused) {
  if (absl::IsFailedPrecondition(remoting::NewKey().status())) GTEST_SKIP() << "without OpenSSL";
  MakeKeys();
  StartNode("a");

  const Status without = Connect().status();
  const Status other = Connect({.key_file = folder_.path() + "/other.keys"}).status();

  EXPECT_TRUE(absl::IsUnavailable(without)) << without;
  EXPECT_TRUE(absl::IsUnavailable(other)) << other;
}

}  // namespace quern::outside_client
