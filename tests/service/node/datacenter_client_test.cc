// A client that uses the datacenter "west", and the actors of "east": real connections in one process.

#include <chrono>
#include <memory>
#include <string>
#include <utility>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/cluster/wake_event.h"
#include "quern/cluster_client.h"
#include "quern/cluster_node.h"
#include "quern/datacenters.h"
#include "quern/quern.h"

namespace quern::datacenter_client {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

constexpr Duration kPatience = 60s;

struct PeerApi;
struct Guard {
  Ref<PeerApi> peer;
};
struct Release {
  Ref<PeerApi> peer;
};
struct AskForEnds {
  Ref<PeerApi> peer;
};
struct Ends {};
struct Guarded {};
struct PeerApi : Protocol<void(Guard), void(Release), std::string(AskForEnds), std::string(Ends),
                          Ref<PeerApi>(Guarded)> {
  static constexpr std::string_view kKind = "peer";
  using Arguments = std::string;
};
struct Peer : Actor<PeerApi> {
  explicit Peer(std::string first) : ends(std::move(first)) {}

  Status On(const Guard& m, Context& context) {
    guarded = m.peer;
    return context.Watch(*this, m.peer);
  }
  Ref<PeerApi> On(const Guarded&) { return guarded; }
  void On(const Release& m, Context& context) { context.Unwatch(m.peer); }
  StatusOr<std::string> On(const AskForEnds& m) { return m.peer.Ask(Ends{}, kPatience); }
  std::string On(const Ends&) { return ends; }
  void On(const Terminated& m) { ends += m.node_lost ? "lost;" : "stopped;"; }

  std::string ends;
  Ref<PeerApi> guarded;
};

class DatacenterClientTest : public ::testing::Test {
 protected:
  DatacenterClientTest() {
    for (ClusterNode* node : {west_.get(), east_.get()}) {
      EXPECT_EQ(node->datacenters().WaitFor({"west", "east"}, kPatience), absl::OkStatus());
    }
    client_ = ClusterClient::Connect({.cluster = Cluster(), .nodes = {west_->Members()[0].address}})
                  .value();
    own_ = client_->Spawn<Peer>("own", std::string()).value();
  }

  static std::string Cluster() {
    return ::testing::UnitTest::GetInstance()->current_test_info()->name();
  }

  static std::unique_ptr<ClusterNode> Start(const std::string& datacenter) {
    ClusterNodeOptions options{.cluster = Cluster(), .kinds = {KindOf<Peer>()}};
    options.node = datacenter + "-1";
    options.datacenter = datacenter;
    options.region = datacenter + "ern";
    options.global_control_plane = "embedded";
    options.log = LogLevel::kError;
    options.system.workers = 1;
    return ClusterNode::Start(std::move(options)).value();
  }

  // Returns the client's Ref to a new actor in the east. It comes in a reply from the west, so the
  // client has had no contact with the east.
  Ref<PeerApi> SpawnInEast(const std::string& name) {
    const auto near = west_->system().Spawn<Peer>(name, std::string()).value();
    const auto far = west_->system().In("east").Spawn<PeerApi>(name, std::string()).value();
    EXPECT_EQ(near.Ask(Guard{far}, kPatience), absl::OkStatus());
    return client_->Find<PeerApi>("//west-1/" + name).value().Ask(Guarded{}, kPatience).value();
  }

  // Returns the ends that the actor has seen, once there are some.
  static std::string AwaitEnds(const Ref<PeerApi>& watcher) {
    const Time deadline = TimeAfter(SystemClock().Now(), kPatience);
    std::string ends;
    while (ends.empty() && SystemClock().Now() < deadline) {
      cluster::WakeEvent().Wait(5ms);
      ends = watcher.Ask(Ends{}, kPatience).value();
    }
    return ends;
  }

  const std::unique_ptr<ClusterNode> west_ = Start("west");
  const std::unique_ptr<ClusterNode> east_ = Start("east");
  std::unique_ptr<ClusterClient> client_;
  Ref<PeerApi> own_;
};

TEST_F(DatacenterClientTest, FindTakesTheNamesOfDatacenterAndNode) {
  ASSERT_TRUE(west_->system().Spawn<Peer>("peer", std::string("w")).ok());
  ASSERT_TRUE(east_->system().Spawn<Peer>("peer", std::string("e")).ok());

  EXPECT_EQ(client_->Find<PeerApi>("//west/west-1/peer").value().Ask(Ends{}).value(), "w");
  EXPECT_EQ(client_->Find<PeerApi>("//east/east-1/peer").value().Ask(Ends{}).value(), "e");
  for (const char* path : {"//east/east-1/other", "//east/west-1/peer", "//mars/east-1/peer"}) {
    EXPECT_TRUE(absl::IsNotFound(client_->Find<PeerApi>(path).status())) << path;
  }
}

TEST_F(DatacenterClientTest, ASpawnGoesToTheDatacenterThatItNamesOrDescribes) {
  System& system = client_->system();

  EXPECT_TRUE(system.In("east").Spawn<PeerApi>("named", std::string()).ok());
  EXPECT_TRUE(system.In({.region = "eastern"}).Spawn<PeerApi>("chosen", std::string()).ok());
  EXPECT_TRUE(system.In("west").Spawn<PeerApi>("near", std::string()).ok());

  EXPECT_TRUE(east_->Find<PeerApi>("/named").ok());
  EXPECT_TRUE(east_->Find<PeerApi>("/chosen").ok());
  EXPECT_TRUE(west_->Find<PeerApi>("/near").ok());
  EXPECT_THAT(system.In("mars").Spawn<PeerApi>("far", std::string()).status().ToString(),
              HasSubstr("NOT_FOUND"));
}

TEST_F(DatacenterClientTest, ADrainedDatacenterTakesNoSpawn) {
  ASSERT_EQ(west_->datacenters().Drain("east"), absl::OkStatus());

  const Status spawn = client_->system().In("east").Spawn<PeerApi>("late", std::string()).status();

  EXPECT_EQ(ReasonOf(spawn), Reason::kDcDraining) << spawn;
}

TEST_F(DatacenterClientTest, AWatchEndsWithTheStopOfTheActorUnlessItWasUndone) {
  const Ref<PeerApi> released = SpawnInEast("released");
  const Ref<PeerApi> watched = SpawnInEast("watched");
  ASSERT_EQ(own_.Ask(Guard{released}, kPatience), absl::OkStatus());
  ASSERT_EQ(own_.Ask(Guard{watched}, kPatience), absl::OkStatus());
  ASSERT_EQ(own_.Ask(Release{released}, kPatience), absl::OkStatus());

  ASSERT_EQ(released.StopAndWait(kPatience), absl::OkStatus());
  ASSERT_EQ(watched.StopAndWait(kPatience), absl::OkStatus());

  EXPECT_EQ(AwaitEnds(own_), "stopped;");
}

TEST_F(DatacenterClientTest, AnActorThatTheClientHasOnlyAskedCanWatchAndAskItsActors) {
  const Ref<PeerApi> far = SpawnInEast("far");

  EXPECT_EQ(far.Ask(AskForEnds{own_}, kPatience).status(), absl::OkStatus());
  ASSERT_EQ(far.Ask(Guard{own_}, kPatience), absl::OkStatus());
  ASSERT_EQ(own_.StopAndWait(kPatience), absl::OkStatus());

  EXPECT_EQ(AwaitEnds(far), "stopped;");
}

}  // namespace quern::datacenter_client
