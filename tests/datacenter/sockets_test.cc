// Nodes and a client with threads and loopback sockets, and control planes in this process.

#include <atomic>
#include <future>
#include <memory>
#include <string>
#include <thread>

#include <absl/synchronization/notification.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/cluster/embedded_control_plane.h"
#include "quern/cluster/keys.h"
#include "quern/cluster/scoped_control_plane.h"
#include "quern/datacenter/client.h"
#include "quern/datacenter/node.h"
#include "quern/datacenter/v1/datacenter.pb.h"
#include "quern/remoting/asio_io.h"
#include "quern/runtime/actor.h"
#include "quern/runtime/grain.h"
#include "quern/runtime/system.h"

namespace quern::datacenter {
namespace {

using ::testing::HasSubstr;
using namespace std::chrono_literals;

struct EchoApi : Protocol<std::string(std::string)> {
  static constexpr std::string_view kKind = "echo";
  using Arguments = std::string;
};
struct Echo : Actor<EchoApi> {
  explicit Echo(const std::string&) {}
  std::string On(const std::string&, Context& context) { return context.system().name(); }
};

class DatacenterSocketsTest : public ::testing::Test {
 protected:
  // A cluster of one node, with a control plane of its own.
  struct Site {
    Site(Executor& executor, const std::string& name) : plane(executor), system(name) {}

    cluster::EmbeddedControlPlane plane;
    System system;
    StatusOr<std::unique_ptr<Node>> node;
  };

  std::unique_ptr<Site> Start(const std::string& name, const std::string& region) {
    auto site = std::make_unique<Site>(*io_, name);
    EXPECT_TRUE(site->system.HostActor<Echo>().ok());
    NodeOptions options;
    options.cluster.cluster_id = "shop";
    options.cluster.datacenter = name;
    options.cluster.node_id = "node-1";
    options.cluster.records = options.cluster.leases = &site->plane;
    options.cluster.logger = &NullLogger();
    options.global = &global_;
    options.cluster.lease.renew_every = renew_every_;
    options.region = region;
    site->node = Node::Start(site->system, options);
    return site;
  }

  StatusOr<std::unique_ptr<Client>> Connect(System& system) {
    ClientOptions options;
    options.cluster_id = "shop";
    options.global = &global_;
    options.wait_for = {"dublin", "ohio"};
    options.logger = &NullLogger();
    return Client::Connect(system, options);
  }

  const std::unique_ptr<remoting::AsioIo> io_ = remoting::AsioIo::Start({}).value();
  cluster::EmbeddedControlPlane global_{*io_};
  // A node watches the others for three of its renewals before it refuses to start.
  Duration renew_every_ = cluster::LeaseTimes().renew_every;
};

TEST_F(DatacenterSocketsTest, AClientChoosesAndDrainsLikeANode) {
  const auto dublin = Start("dublin", "eu");
  const auto ohio = Start("ohio", "us");
  System system("launcher");
  const auto client = Connect(system);
  ASSERT_TRUE(client.ok()) << client.status();

  const auto echo = system.In({.region = "us"}).Spawn<EchoApi>("a", std::string());
  const auto nearest = system.In(DatacenterChoice()).Spawn<EchoApi>("b", std::string());

  EXPECT_EQ(echo.value().Ask(std::string(), 60s).value(), "ohio");
  EXPECT_EQ(system.Explain(*echo)->datacenter, "ohio");
  EXPECT_TRUE(nearest.ok()) << nearest.status();

  absl::Notification drained;
  (*client)->registry()->SetDrained("ohio", true, "dublin", [&](const Status& status) {
    EXPECT_TRUE(status.ok()) << status;
    drained.Notify();
  });
  drained.WaitForNotification();
  EXPECT_EQ(ReasonOf(system.In("ohio").Spawn<EchoApi>("c", std::string()).status()),
            Reason::kDcDraining);
}

TEST_F(DatacenterSocketsTest, TheStartOfASecondClusterWithTheSameNameFails) {
  const auto first = Start("dublin", "eu");
  ASSERT_TRUE(first->node.ok()) << first->node.status();
  renew_every_ = 200ms;

  const auto second = Start("dublin", "eu");

  EXPECT_THAT(second->node.status().ToString(),
              HasSubstr("ALREADY_EXISTS: join dublin: another cluster at 127.0.0.1:"));
  ASSERT_TRUE((*first->node)->Leave().ok());
  EXPECT_TRUE(Start("dublin", "eu")->node.ok());
}

struct MirrorApi : Protocol<int64_t(int64_t)> {
  static constexpr std::string_view kKind = "mirror";
};
struct Reflector : Grain<MirrorApi> {
  int64_t On(const int64_t& number) { return number; }
};

TEST_F(DatacenterSocketsTest, GrainsOfEachScopeStartUnderTheirTermWhileTheExecutorIsBusy) {
  using enum GrainScope;
  for (const GrainScope scope : {kAutomatic, kDatacenter, kGlobal}) {
    cluster::EmbeddedControlPlane global(*io_);
    Site site(*io_, "dublin");
    ASSERT_TRUE(site.system.Host<Reflector>({.placement = {.scope = scope}}).ok());
    NodeOptions options;
    options.cluster.cluster_id = "shop";
    options.cluster.datacenter = options.cluster.node_id = "dublin";
    options.cluster.records = options.cluster.leases = &site.plane;
    options.cluster.logger = &NullLogger();
    options.global = &global;
    options.home = [](const GrainId&) { return "dublin"; };
    const auto node = Node::Start(site.system, options).value();
    ASSERT_TRUE(site.system.Grain<MirrorApi>("first").Ask(int64_t{1}, 60s).ok());

    Status asked;
    static_cast<remoting::AsioIo&>(node->cluster().executor()).Run([&] {
      std::thread([&] {
        asked = site.system.Grain<MirrorApi>("next").Ask(int64_t{1}, 5s).status();
      }).join();
    });

    EXPECT_EQ(asked, absl::OkStatus());
    for (const ActivationInfo& grain : site.system.network_port().Activations()) {
      EXPECT_EQ(grain.epoch.home_term, scope == kGlobal ? node->Homes().at(0).term : 0);
    }
  }
}

class GlobalMarkTest : public DatacenterSocketsTest {
 protected:
  GlobalMarkTest() { renew_every_ = 200ms; }

  StatusOr<std::unique_ptr<Node>> Join(System& system, cluster::ControlPlane& global,
                                       cluster::ControlPlane* own = nullptr) {
    NodeOptions options;
    options.cluster.cluster_id = "shop";
    options.cluster.datacenter = "dublin";
    options.cluster.node_id = system.name();
    options.cluster.records = options.cluster.leases = own != nullptr ? own : &own_;
    options.cluster.logger = &NullLogger();
    options.cluster.lease.renew_every = renew_every_;
    options.global = &global;
    if (own != nullptr) options.cluster.store = {1, 1};  // as in a rejoin, which asks no gateway
    options.homes.recovers = recovers_;
    options.global_store.accepted_id = accepted_id_;
    return Node::Start(system, options);
  }

  void AwaitNote() {
    absl::Notification noted;
    const std::string key = cluster::KeySpace("shop", 0).Key("global_store", "dublin");
    const auto watch =
        own_.Watch(cluster::Table::kControl, key, [&](const cluster::WatchEvent& event) {
          if (!event.record.value.empty() && !noted.HasBeenNotified()) noted.Notify();
        });
    noted.WaitForNotification();
  }

  void AwaitMark(bool (*holds)(const v1::GlobalMark&)) {
    absl::Notification marked;
    const std::string key = cluster::KeySpace("shop", 0).Key("global_mark", "dublin");
    const auto watch =
        own_.Watch(cluster::Table::kLease, key, [&](const cluster::WatchEvent& event) {
          v1::GlobalMark mark;
          if (mark.ParseFromString(event.record.value) && holds(mark) && !marked.HasBeenNotified())
            marked.Notify();
        });
    marked.WaitForNotification();
  }

  cluster::EmbeddedControlPlane own_{*io_};
  cluster::EmbeddedControlPlane other_{*io_};
  bool recovers_ = true;
  std::string accepted_id_;
  System first_{"first"};
  System second_{"second"};
};

TEST_F(GlobalMarkTest, ANodeWithAnotherGlobalPlaneJoinsOnlyAfterTheOthersHaveStopped) {
  auto first = Join(first_, global_).value();
  const uint64_t view = first->cluster().view().version;
  AwaitNote();

  const std::string refusal(Join(second_, other_).status().message());
  ASSERT_THAT(refusal, HasSubstr("not the one that this datacenter has used"));
  accepted_id_ = refusal.substr(refusal.find('=') + 1, 16);
  EXPECT_THAT(Join(second_, other_).status().ToString(),
              HasSubstr("FAILED_PRECONDITION: join dublin: the global control plane of this node "
                        "is not the one"));
  EXPECT_EQ(first->cluster().view().version, view);

  ASSERT_TRUE(first->Leave().ok());
  first.reset();
  EXPECT_EQ(Join(second_, other_).status(), absl::OkStatus());
}

TEST_F(GlobalMarkTest, AWholeDatacenterIsRefusedOnTheGlobalPlaneOfAnotherSystem) {
  const auto ohio = Start("ohio", "us");
  auto first = Join(first_, other_).value();
  AwaitNote();
  ASSERT_TRUE(first->Leave().ok());
  first.reset();

  EXPECT_THAT(Join(second_, global_).status().ToString(),
              HasSubstr("FAILED_PRECONDITION: join dublin: the global control plane is not the "
                        "one that this datacenter has used"));
  EXPECT_EQ(Join(second_, other_).status(), absl::OkStatus());
}

TEST_F(GlobalMarkTest, ADatacenterStartsOnABackupOfItsOwnControlPlane) {
  cluster::ViewInfo last;
  const auto run = [&] {
    System system("node");
    const auto node = Join(system, global_).value();
    last = node->cluster().view();
    ASSERT_TRUE(node->Leave().ok());
  };
  run();
  const std::string key = cluster::KeySpace("shop", last.store_id).Key("view", "main");
  const auto read = [&] {
    std::promise<cluster::Record> record;
    own_.Get(cluster::Table::kControl, key, 60s,
             [&](const StatusOr<cluster::Record>& got) { record.set_value(got.value()); });
    return record.get_future().get();
  };
  const cluster::Record backup = read();
  for (int i = 0; i < 3; ++i) run();
  const uint64_t highest = last.version;
  absl::Notification restored;
  own_.Update(cluster::Table::kControl, key, backup.value, read().revision, 60s,
              [&](const auto&) { restored.Notify(); });
  restored.WaitForNotification();

  run();

  EXPECT_GT(last.version, highest);
}

TEST_F(GlobalMarkTest, ANodeOnAnOlderCopyOfTheOwnControlPlaneIsRefused) {
  const auto first = Join(first_, global_).value();
  cluster::v1::View old;
  old.set_version(first->cluster().view().version - 1);
  const cluster::KeySpace keys("shop", first->cluster().view().store_id);
  absl::Notification copied;
  other_.Create(cluster::Table::kControl, keys.Key("view", "main"), old.SerializeAsString(), 60s,
                [&](const auto&) { copied.Notify(); });
  copied.WaitForNotification();
  renew_every_ = 700ms;  // the first node must renew meanwhile, even on a busy machine

  EXPECT_THAT(Join(second_, global_, &other_).status().ToString(),
              HasSubstr("such as first, use a newer control plane"));
}

TEST_F(GlobalMarkTest, ANodeWithACopyOfTheGlobalPlaneIsRefused) {
  const auto first = Join(first_, global_).value();
  const std::string key = cluster::StoreIncarnationKey("shop");
  absl::Notification copied;
  global_.Get(cluster::Table::kControl, key, 60s, [&](const StatusOr<cluster::Record>& read) {
    other_.Create(cluster::Table::kControl, key, read.value().value, 60s,
                  [&](const auto&) { copied.Notify(); });
  });
  copied.WaitForNotification();
  AwaitMark([](const v1::GlobalMark& mark) { return mark.lease_counter() > 0; });

  EXPECT_THAT(Join(second_, other_).status().ToString(), HasSubstr("is an older copy"));
  EXPECT_EQ(Join(second_, global_).status(), absl::OkStatus());
}

TEST_F(GlobalMarkTest, NoNodeJoinsThoseThatHaveSeenWritesLostAndDoNotRecover) {
  recovers_ = false;
  struct Restored : cluster::ScopedControlPlane {
    using ScopedControlPlane::ScopedControlPlane;
    bool store_recreated() const override { return lost; }
    std::atomic<bool> lost = false;
  };
  Restored restored(global_);
  const auto first = Join(first_, restored).value();

  restored.lost = true;
  AwaitMark([](const v1::GlobalMark& mark) { return mark.lost_writes(); });

  EXPECT_THAT(Join(second_, global_).status().ToString(),
              HasSubstr("stop all nodes of all datacenters"));
}

TEST_F(DatacenterSocketsTest, AProcessThatHasLostItsNodeDoesNotTakeAChoiceItself) {
  const auto ohio = Start("ohio", "us");
  ohio->node->reset();

  const auto echo = ohio->system.In({.region = "eu"}).Spawn<EchoApi>("a", std::string());

  EXPECT_FALSE(echo.ok());
}

}  // namespace
}  // namespace quern::datacenter
