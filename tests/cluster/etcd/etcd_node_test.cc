// Clusters of Quern nodes on etcd.

#include <signal.h>

#include <filesystem>
#include <fstream>
#include <set>
#include <sstream>
#include <string>

#include <absl/strings/str_replace.h>
#include <gmock/gmock.h>

#include "etcd_test_cluster.h"
#include "quern/cluster_client.h"
#include "quern/cluster_node.h"
#include "quern/config.h"
#include "quern/quern.h"

namespace quern::cluster {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

// Appends so many bytes to its state, and answers the size of that.
struct TextApi : Protocol<int64_t(int64_t)> {
  static constexpr std::string_view kKind = "text";
};
struct Text : Grain<TextApi> {
  StatusOr<int64_t> On(const int64_t& bytes) {
    text->append(static_cast<size_t>(bytes), 'x');
    return text.SaveThen(static_cast<int64_t>(text->size()));
  }
  State<std::string> text{this};
};

class EtcdNodeTest : public ::testing::Test {
 protected:
  ClusterNodeOptions Options() {
    ClusterNodeOptions options{
        .cluster = "shop", .control_plane = etcd_.url(), .kinds = {KindOf<Text>()}};
    options.system.logger = &etcd_.log();
    return options;
  }
  template <typename Node>
  static StatusOr<int64_t> Append(Node& node, const char* key, int64_t bytes) {
    return node.template Grain<TextApi>(key).Ask(bytes);
  }
  // Starts a node that accepts the loss which `refusal` names, and waits for that.
  std::unique_ptr<ClusterNode> StartAccepting(ClusterNodeOptions options, const Status& refusal) {
    const std::string text(refusal.message());
    options.accept_loss = {text.substr(text.rfind('=') + 1, 12)};
    auto node = ClusterNode::Start(options).value();
    EXPECT_TRUE(etcd_.log().Await("a loss of state is accepted"));
    return node;
  }

  EtcdTestCluster etcd_;
};

TEST_F(EtcdNodeTest, StateOutlivesItsNodesAndAClientReachesIt) {
  EXPECT_EQ(Append(*ClusterNode::Start(Options()).value(), "a", 2).value(), 2);

  const auto node = ClusterNode::Start(Options()).value();
  const auto client =
      ClusterClient::Connect({.cluster = "shop", .nodes = {node->Members().at(0).address}}).value();

  EXPECT_EQ(Append(*client, "a", 3).value(), 5);
}

// Writes a copy of the program etcd that has the text of another version, and returns its path.
std::string OldEtcdIn(const std::string& folder) {
  std::string path;
  std::string version;
  TestChild({"which", "etcd"}, {std::string("PATH=") + std::getenv("PATH")}).ReadLine(path);
  TestChild({"etcd", "--version"}).ReadLine(version);
  version.erase(0, version.rfind(' ') + 1);
  std::ostringstream program;
  program << std::ifstream(path).rdbuf();
  const std::string old = version.substr(0, 4) + std::string(version.size() - 4, '0');
  std::ofstream(path = folder + "/etcd") << absl::StrReplaceAll(program.str(), {{version, old}});
  std::filesystem::permissions(path, std::filesystem::perms::owner_all);
  return version < "3.6" ? path : "";
}

TEST_F(EtcdNodeTest, AServiceRefusesAVersionThatCanLoseWritesUnlessItNamesThat) {
  ClusterNodeOptions options = Configure(0, nullptr, Options());
  EXPECT_EQ(ClusterNode::Start(options).status(), Status());
  const std::string program = OldEtcdIn(etcd_.folder());
  if (program.empty()) GTEST_SKIP() << "no release of this series loses writes";
  const ReservedPort client;
  const ReservedPort peer;
  const TestChild old({program, "--data-dir=" + etcd_.folder() + "/old",
                       "--listen-client-urls=http://" + client.address(),
                       "--advertise-client-urls=http://" + client.address(),
                       "--listen-peer-urls=http://" + peer.address()},
                      {}, etcd_.folder() + "/old.log");
  options.control_plane = "etcd://" + client.address();

  EXPECT_THAT(ClusterNode::Start(options).status().ToString(),
              HasSubstr("can lose acknowledged writes"));
  options.allow_unsynced_database = true;
  EXPECT_EQ(ClusterNode::Start(options).status(), Status());
}

TEST_F(EtcdNodeTest, AStateAboveTheRequestSizeIsRefusedWithBothSizes) {
  const auto node = ClusterNode::Start(Options()).value();

  const StatusOr<int64_t> fits = Append(*node, "fits", 1'500'000);
  const Status refused = Append(*node, "large", 2'000'000).status();

  EXPECT_TRUE(fits.ok()) << fits.status();
  EXPECT_THAT(refused.ToString(),
              ::testing::ContainsRegex("the state has 20000.. bytes, the store takes 1563648"));
}

TEST_F(EtcdNodeTest, DatacentersFindEachOtherInEtcd) {
  const auto start = [this](const char* datacenter) {
    ClusterNodeOptions options = Options();
    options.datacenter = datacenter;
    options.global_control_plane = etcd_.url();
    options.home = [](const GrainId&) { return "west"; };
    return ClusterNode::Start(options).value();
  };
  const auto west = start("west");
  const auto east = start("east");

  EXPECT_EQ(Append(*west, "a", 2).value(), 2);
  EXPECT_EQ(Append(*east, "a", 3).value(), 5);
}

TEST_F(EtcdNodeTest, AfterARestoreNoStateIsClaimedUntilTheNodesRestart) {
  const std::string backup = etcd_.folder() + "/backup.db";
  ClusterNodeOptions options = Options();
  options.lease = 3s;
  options.recover_control_plane = false;
  auto node = ClusterNode::Start(options).value();
  ASSERT_TRUE(Append(*node, "a", 2).ok());
  etcd_.Ctl({"snapshot", "save", backup});
  ASSERT_TRUE(Append(*node, "a", 3).ok());

  etcd_.Restore(backup);
  ASSERT_TRUE(etcd_.log().Await("lost writes that it had acknowledged"));
  const StatusOr<int64_t> frozen = Append(*node, "b", 1);
  EXPECT_EQ(node->system().Metrics().Value("quern_cluster_claims_frozen"), 1);
  node.reset();
  options.serve_after_any_loss = true;
  node = ClusterNode::Start(options).value();

  EXPECT_FALSE(frozen.ok());
  EXPECT_EQ(Append(*node, "a", 1).value(), 3);
}

TEST_F(EtcdNodeTest, AfterARestoreTheClusterContinuesWithTheBackupOnceThatIsAccepted) {
  const std::string backup = etcd_.folder() + "/backup.db";
  ClusterNodeOptions options = Options();
  options.lease = 3s;
  const auto node = ClusterNode::Start(options).value();
  ASSERT_TRUE(Append(*node, "a", 2).ok());
  etcd_.Ctl({"snapshot", "save", backup});
  ASSERT_TRUE(Append(*node, "a", 3).ok());

  etcd_.Restore(backup);
  ASSERT_TRUE(etcd_.log().Await("joined the cluster again"));

  EXPECT_EQ(Append(*node, "a", 1).status().code(), absl::StatusCode::kDataLoss);
  const Status refused = Append(*node, "not in the backup", 1).status();
  EXPECT_EQ(refused.code(), absl::StatusCode::kDataLoss);
  const auto accepting = StartAccepting(options, refused);
  EXPECT_EQ(Append(*accepting, "a", 1).value(), 3);
  EXPECT_EQ(node->system().Metrics().Value("quern_cluster_claims_frozen"), 0);
}

TEST_F(EtcdNodeTest, AGrainWhoseKeyHasVanishedIsRefused) {
  auto node = ClusterNode::Start(Options()).value();
  ASSERT_TRUE(Append(*node, "a", 2).ok());
  ASSERT_TRUE(Append(*node, "b", 2).ok());
  node.reset();

  etcd_.Ctl({"del", "/quern/shop/state/shop.state.text.a"});
  node = ClusterNode::Start(Options()).value();

  EXPECT_THAT(Append(*node, "a", 1).status().ToString(),
              ::testing::ContainsRegex("^DATA_LOSS.*at least 1 of its 5 records have vanished"));
  const Status refused = Append(*node, "b", 1).status();
  EXPECT_EQ(refused.code(), absl::StatusCode::kDataLoss);
  node.reset();
  EXPECT_EQ(Append(*StartAccepting(Options(), refused), "b", 1).value(), 3);
}

#ifdef QUERN_CLUSTER_HELLO

// Processes of the sample cluster_hello. Each adds one to the same grain once a second.
class EtcdProcessesTest : public ::testing::Test {
 protected:
  std::unique_ptr<TestChild> Start() {
    return std::make_unique<TestChild>(
        std::vector<std::string>{QUERN_CLUSTER_HELLO},
        std::vector<std::string>{"QUERN_CONTROL_PLANE=" + etcd_.url(leader_)});
  }

  // Reads the output until a visit above `above` is counted. Returns it, or 0 if none comes.
  int Visit(TestChild& node, int above = 0) {
    for (std::string line; node.ReadLine(line);) {
      output_ += line + "\n";
      if (!line.starts_with("visit ")) continue;
      const int visit = std::stoi(line.substr(6));
      EXPECT_TRUE(visits_.insert(visit).second) << "counted twice:\n" << output_;
      if (visit > above) return visit;
    }
    return 0;
  }
  int highest() const { return *visits_.rbegin(); }

  EtcdTestCluster etcd_{{.members = 3}};
  const size_t leader_ = etcd_.Leader();
  std::set<int> visits_;
  std::string output_;
};

TEST_F(EtcdProcessesTest, TheCountContinuesWhenTheLeaderOfEtcdAndTheNodeOfTheGrainAreKilled) {
  const auto first = Start();
  ASSERT_EQ(Visit(*first), 1) << output_;
  const auto second = Start();
  const auto third = Start();
  ASSERT_GT(Visit(*second), 1) << output_;
  ASSERT_GT(Visit(*third), 1) << output_;

  etcd_.Kill(leader_);
  first->Signal(SIGKILL);
  Visit(*first, INT_MAX);

  // Each node may have one visit from before in its pipe.
  EXPECT_GT(Visit(*second, highest() + 2), 0) << output_;
  EXPECT_GT(Visit(*third, highest()), 0) << output_;
  for (TestChild* const node : {second.get(), third.get()}) {
    node->Signal(SIGTERM);
    Visit(*node, INT_MAX);
    EXPECT_EQ(node->Wait(), 0) << output_;
  }
}

#endif

}  // namespace
}  // namespace quern::cluster
