// Nodes whose NATS server loses the streams of durable queues and topics.

#include <filesystem>
#include <future>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "../../cluster/nats/stream_operator.h"
#include "../../runtime/temp_folder.h"
#include "quern/channel/durable_queue.h"
#include "quern/channel/jetstream_store.h"
#include "quern/channel/system_channels.h"
#include "quern/cluster/internal/store_guards.h"
#include "quern/cluster/nats_server.h"
#include "quern/cluster_node.h"
#include "quern/runtime/internal/loss_id.h"
#include "quern/topics.h"

namespace quern::lost_streams_test {

namespace fs = std::filesystem;
using ::testing::HasSubstr;
using Node = std::unique_ptr<ClusterNode>;

class LostStreamsTest : public ::testing::Test {
 protected:
  static constexpr Duration kPatience = std::chrono::seconds(30);

  Node Start(const std::string& name = "a") {
    options_.node = name;
    options_.control_plane = server_->url();
    options_.admin.local_socket = false;
    return ClusterNode::Start(options_).value();
  }
  static Status Add(const Node& node, const std::string& queue = "mails") {
    const auto store = node->system().Service<SystemChannels>().durable_store();
    return DurableQueue<int>(store, queue, {.timeout = kPatience}).Add(1).status();
  }
  static Status Publish(const Node& node) {
    return node->system()
        .topics()
        .Publish("t", 1, {.timeout = kPatience, .durable = true})
        .status();
  }
  static std::string IdIn(const Status& refusal) {
    const std::string text(refusal.message());
    return text.substr(text.rfind('=') + 1, internal::kLossIdDigits);
  }
  static std::string Accept(const Node& node, const std::string& id) {
    std::promise<StatusOr<std::string>> accepted;
    const auto guard = node->system().Service<cluster::internal::StoreGuards>().All().back();
    guard->AcceptLossById(id, kPatience, [&](auto loss) { accepted.set_value(std::move(loss)); });
    return accepted.get_future().get().value();
  }

  // Passes the folder of each stream with `part` in its name to `change`, while the server is stopped.
  void Change(const std::string& part, const std::function<void(const fs::path&)>& change) {
    server_.reset();
    std::vector<fs::path> streams;
    for (const auto& stream : fs::directory_iterator(folder_.path() + "/nats/jetstream/$G/streams"))
      streams.push_back(stream);
    for (const fs::path& stream : streams) {
      if (stream.filename().string().find(part) != std::string::npos) change(stream);
    }
    server_ = StartServer();
  }
  void Lose(const std::string& part) {
    Change(part, [](const fs::path& stream) { fs::remove_all(stream); });
  }
  std::unique_ptr<cluster::NatsServer> StartServer() const {
    return cluster::NatsServer::Start({.data_folder = folder_.path() + "/nats"}).value();
  }
  static std::string StreamOf(cluster::StreamOperator& tools, const std::string& part) {
    const boost::json::object names = tools.Ask("STREAM.NAMES");
    for (const auto& name : names.at("streams").as_array()) {
      if (name.as_string().find(part) != boost::json::string::npos) return name.as_string().c_str();
    }
    return "";
  }

  const TempFolder folder_;
  std::unique_ptr<cluster::NatsServer> server_ = StartServer();
  ClusterNodeOptions options_{.cluster = "shop", .log = LogLevel::kError};
};

TEST_F(LostStreamsTest, ALostQueueIsRefusedOnAllNodesUntilItsIdIsAccepted) {
  ASSERT_EQ(Add(Start()), Status());
  Lose("-jobs-");

  const Status refusal = Add(Start());

  EXPECT_TRUE(absl::IsDataLoss(refusal)) << refusal;
  const Node a = Start();
  const Node b = Start("b");
  EXPECT_EQ(Add(a), refusal);
  EXPECT_EQ(a->system().Metrics().Value("quern_store_lost_state", "durable_store"), 1);
  EXPECT_EQ(Add(a, "others"), Status());
  EXPECT_EQ(Accept(b, "0123456789ab"), "");
  EXPECT_THAT(Accept(b, IdIn(refusal)), HasSubstr("has vanished after record 1"));
  EXPECT_EQ(Add(a), Status());
}

TEST_F(LostStreamsTest, ASettingAcceptsALogThatWentBackAndNoLaterLoss) {
  const std::string older = folder_.path() + "/older";
  ASSERT_EQ(Publish(Start()), Status());
  Change("-log-", [&](const fs::path& log) { fs::copy(log, older, fs::copy_options::recursive); });
  ASSERT_EQ(Publish(Start()), Status());
  Change("-log-", [&](const fs::path& log) {
    fs::remove_all(log);
    fs::rename(older, log);
  });

  const Status refusal = Publish(Start());

  EXPECT_THAT(refusal.ToString(), HasSubstr("has gone back from record 2 to 1"));
  options_.accept_loss = {IdIn(refusal)};
  EXPECT_EQ(Publish(Start()), Status());
  Lose("-log-");
  EXPECT_TRUE(absl::IsDataLoss(Publish(Start())));
}

TEST_F(LostStreamsTest, ALossShowsAlthoughAProgramWithoutANodeHasFilledTheQueueAgain) {
  ASSERT_EQ(Add(Start()), Status());
  Lose("-jobs-");
  const auto store = JetStreamStore({.url = server_->url(), .cluster = "shop"}).value();
  for (const int job : {1, 2})
    ASSERT_TRUE(DurableQueue<int>(store, "mails", {.timeout = kPatience}).Add(job).ok());

  const Status refusal = Add(Start());

  EXPECT_THAT(refusal.ToString(), HasSubstr("has lost record 1, and has another one"));
  options_.accept_loss = {IdIn(refusal)};
  EXPECT_EQ(Add(Start()), Status());
}

TEST_F(LostStreamsTest, ALogMayLoseItsBeginningButNothingInItsMiddle) {
  cluster::StreamOperator tools(server_->url());
  Node node = Start();
  for (int i = 0; i < 4; ++i) ASSERT_EQ(Publish(node), Status());
  node.reset();
  const std::string log = StreamOf(tools, "-log-");
  tools.Ask("STREAM.PURGE." + log, R"({"seq":2})");
  ASSERT_EQ(Publish(Start()), Status());
  tools.Ask("STREAM.MSG.DELETE." + log, R"({"seq":3})");

  const Status refusal = Publish(Start());

  EXPECT_THAT(refusal.ToString(), HasSubstr("has lost at least 1 of its records between 2 and 5"));
  options_.accept_loss = {IdIn(refusal)};
  EXPECT_EQ(Publish(Start()), Status());
  EXPECT_EQ(Publish(Start()), Status());
}

TEST_F(LostStreamsTest, ADataFolderShowsThatAQueueMayBeLostWithItsNote) {
  options_.data = folder_.path() + "/data";
  ASSERT_EQ(Add(Start()), Status());
  Lose("shop");

  const Status refusal = Add(Start());

  EXPECT_TRUE(absl::IsDataLoss(refusal)) << refusal;
  options_.accept_loss = {IdIn(refusal)};
  EXPECT_EQ(Add(Start()), Status());
}

}  // namespace quern::lost_streams_test
