// Nodes and a client that talk through WebSockets: real connections in one process.

#include <vector>

#include <gmock/gmock.h>

#include "quern/cluster_client.h"
#include "quern/cluster_node.h"
#include "quern/quern.h"
#include "quern/testing/status_matchers.h"
#include "remoting/transport/http_server.h"
#include "remoting/transport/transport_fixtures.h"

namespace quern::websocket_cluster {

using testing::IsOk;
using testing::IsOkAndHolds;
using ::testing::MatchesRegex;

constexpr Duration kPatience = std::chrono::seconds(30);

struct EchoApi : Protocol<std::string(std::string)> {
  static constexpr std::string_view kKind = "websocket.echo";
  using Arguments = std::string;
};
struct Echo : Actor<EchoApi> {
  explicit Echo(std::string suffix) : suffix_(std::move(suffix)) {}
  std::string On(const std::string& text) const { return text + suffix_; }
  const std::string suffix_;
};

class WebSocketClusterTest : public ::testing::Test {
 protected:
  void StartNode(ClusterNodeOptions options) {
    options.cluster = cluster_;
    options.kinds = {KindOf<Echo>()};
    options.system.logger = &NullLogger();
    options.wire.websocket.token_file = token_file_;
    nodes_.push_back(ClusterNode::Start(std::move(options)).value());
    for (const auto& node : nodes_) {
      EXPECT_THAT(node->WaitForMembers(nodes_.size(), kPatience), IsOk());
    }
  }

  std::string FirstAddress() const { return nodes_.front()->Members().front().address; }

  // Lets node "a" ask an actor on node "b", and a client one on each node.
  void ExpectAnswers() {
    ClusterClientOptions options{.cluster = cluster_, .nodes = {FirstAddress()}};
    options.system.logger = &NullLogger();
    options.wire.websocket.token_file = token_file_;
    const auto client = ClusterClient::Connect(std::move(options)).value();
    const std::string large(size_t{1} << 20, 'x');
    for (const auto& echo : {nodes_.front()->OnNode("b").Spawn<EchoApi>("first", std::string("!")),
                             client->OnNode("a").Spawn<EchoApi>("second", std::string("!")),
                             client->OnNode("b").Spawn<EchoApi>("third", std::string("!"))}) {
      ASSERT_THAT(echo, IsOk());
      EXPECT_THAT(echo->Ask(std::string("small"), kPatience), IsOkAndHolds("small!"));
      EXPECT_TRUE(echo->Ask(large, kPatience).value() == large + "!");
    }
  }

  const std::string cluster_ = ::testing::UnitTest::GetInstance()->current_test_info()->name();
  const TempFolder folder_;
  const std::string token_file_ = remoting::WriteFile(folder_, "token", "sesame\n");
  const remoting::HttpServer server_;
  std::vector<std::unique_ptr<ClusterNode>> nodes_;
};

TEST_F(WebSocketClusterTest, TwoNodesAndAClientTalk) {
  StartNode({.node = "a", .listen = " WS://127.0.0.1:0/quern\n"});
  StartNode({.node = "b", .listen = "ws://127.0.0.1:0/quern"});

  EXPECT_THAT(FirstAddress(), MatchesRegex("ws://127.0.0.1:[1-9][0-9]*/quern"));
  ExpectAnswers();
}

TEST_F(WebSocketClusterTest, AClientWithoutTheTokenLearnsWhyItIsRefused) {
  StartNode({.node = "a", .listen = "ws://127.0.0.1:0/quern"});
  ClusterClientOptions options{.cluster = cluster_, .nodes = {FirstAddress()}};
  options.system.logger = &NullLogger();
  options.connect_timeout = std::chrono::seconds(2);

  const Status refused = ClusterClient::Connect(std::move(options)).status();

  EXPECT_THAT(refused.ToString(), ::testing::HasSubstr("websocket.token_file"));
}

TEST_F(WebSocketClusterTest, ANodeWithAnotherTokenDoesNotJoin) {
  StartNode({.node = "a", .listen = "ws://127.0.0.1:0/quern"});
  ClusterNodeOptions options{.cluster = cluster_, .node = "b"};
  options.system.logger = &NullLogger();
  options.wire.websocket.token_file = remoting::WriteFile(folder_, "other", "barley\n");

  const Status refused = ClusterNode::Start(std::move(options)).status();

  EXPECT_THAT(refused.ToString(), ::testing::HasSubstr("token_file"));
  EXPECT_EQ(nodes_.front()->Members().size(), 1u);
}

TEST_F(WebSocketClusterTest, AMountedNodeJoinsOneThatListensOnTcp) {
  StartNode({.node = "a"});
  StartNode(
      {.node = "b", .listen = server_.url(), .wire = {.websocket = {.mount = server_.mount()}}});

  ExpectAnswers();
}

TEST_F(WebSocketClusterTest, AnAdvertisedHostGetsTheSchemeThePortAndThePath) {
  StartNode({.node = "a", .listen = "ws://127.0.0.1:0/quern", .advertise = "localhost"});

  EXPECT_THAT(FirstAddress(), MatchesRegex("ws://localhost:[1-9][0-9]*/quern"));
}

}  // namespace quern::websocket_cluster
