#include <map>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/cluster/actor_address.h"
#include "quern/cluster/embedded_control_plane.h"
#include "quern/cluster/protocol_message.h"
#include "quern/cluster/v1/cluster.pb.h"
#include "quern/testing/virtual_time.h"
#include "router/datacenter_router.h"
#include "router/gateway_locator.h"

namespace quern::datacenter {
namespace {

using namespace std::chrono_literals;

// A network in which gateways give prepared answers. A gateway without one is silent until the
// caller's timeout.
class ScriptedNetwork : public remoting::Network {
 public:
  explicit ScriptedNetwork(Executor& executor) : executor_(executor) {}

  void Answer(const std::string& address, StatusOr<remoting::SystemBody> answer) {
    answers_.insert_or_assign(address, std::move(answer));
  }

  void CallSystem(const remoting::PeerAddress& peer, remoting::SystemBody, Duration timeout,
                  std::function<void(StatusOr<remoting::SystemBody>)> done) override {
    asked.push_back(peer.address);
    const auto answer = answers_.find(peer.address);
    if (answer == answers_.end()) {
      executor_.PostAfter(timeout, [done] { done(absl::DeadlineExceededError("silent")); });
    } else {
      executor_.Post([done, result = answer->second] { done(result); });
    }
  }

  TellResult Tell(const remoting::PeerAddress&, remoting::UserMessage) override {
    return TellResult::kUnreachable;
  }
  void Ask(const remoting::PeerAddress&, remoting::UserMessage,
           std::function<void(remoting::UserReply)>) override {}
  void SendSystem(const remoting::PeerAddress&, remoting::SystemBody) override {}
  void KeepSession(const remoting::PeerAddress&) override {}
  void ClosePeer(const remoting::ProcessId&, remoting::CloseReason) override {}
  void Probe(const remoting::PeerAddress&, Duration,
             std::function<void(remoting::ProbeResult)>) override {}
  void SetViewVersion(uint64_t) override {}
  void SetIncarnation(uint64_t) override {}
  void SetSendingUntil(Time) override {}
  const remoting::NodeIdentity& identity() const override { return identity_; }
  remoting::NetworkStats stats() const override { return {}; }
  void Stop() override {}

  std::vector<std::string> asked;

 private:
  Executor& executor_;
  remoting::NodeIdentity identity_;
  std::map<std::string, StatusOr<remoting::SystemBody>> answers_;
};

class GatewaysTest : public ::testing::Test {
 protected:
  GatewaysTest() {
    registry_.Start();
    Authorship author;
    author.info.id = "us-west";
    author.info.state = DatacenterState::kActive;
    author.info.gateways = {{"a:1", {1}}, {"b:2", {2}}, {"c:3", {3}}};
    registry_.Author(author);
    time_.RunFor(1s);
  }

  // Returns the answer of Locate within `deadline` of virtual time.
  StatusOr<cluster::Location> Locate(Duration deadline) {
    StatusOr<cluster::Location> answer = absl::UnknownError("not called");
    locator_.Locate(GrainId("airport", "LAX"), Epoch{}, time_.Now() + deadline,
                    [&](StatusOr<cluster::Location> location) { answer = std::move(location); });
    time_.RunFor(deadline + 5s);
    return answer;
  }

  static remoting::SystemBody Located(const std::string& address) {
    cluster::v1::LocateReply reply;
    reply.mutable_activation()->set_address(address);
    reply.mutable_activation()->set_process_id(std::string(16, '\7'));
    reply.mutable_activation()->mutable_epoch()->set_counter(9);
    return cluster::Pack(reply);
  }

  testing::VirtualTime time_;
  std::unique_ptr<testing::VirtualExecutor> executor_ = time_.NewExecutor();
  cluster::EmbeddedControlPlane plane_{*executor_};
  std::unique_ptr<Random> random_ = SeededRandom(1);
  Registry registry_{{.cluster_id = "flights"}, plane_, *executor_, time_, *random_, NullLogger()};
  ScriptedNetwork network_{*executor_};
  Gateways gateways_{registry_, network_, time_, 1s};
  GatewayLocator locator_{[](const GrainId&) { return "us-west"; }, gateways_};
};

TEST_F(GatewaysTest, ALocationComesFromTheFirstGatewayThatAnswers) {
  network_.Answer("a:1", absl::UnavailableError("refused"));
  network_.Answer("b:2", Located("n:9"));

  const StatusOr<cluster::Location> location = Locate(5s);

  ASSERT_TRUE(location.ok()) << location.status();
  EXPECT_EQ(location->peer.address, "n:9");
  EXPECT_EQ(location->epoch.counter, 9);
  EXPECT_FALSE(location->is_local);
}

TEST_F(GatewaysTest, AGatewayThatHasFailedIsAskedLast) {
  network_.Answer("a:1", absl::UnavailableError("refused"));
  network_.Answer("b:2", Located("n:9"));
  Locate(5s).IgnoreError();
  network_.Answer("c:3", Located("n:9"));
  network_.asked.clear();

  for (int i = 0; i < 4; ++i) Locate(1ms).IgnoreError();

  EXPECT_THAT(network_.asked, ::testing::UnorderedElementsAre("b:2", "b:2", "c:3", "c:3"));
}

TEST_F(GatewaysTest, RequestsAreSharedByWeight) {
  Authorship author;
  author.info = registry_.All().at(0);
  author.info.gateway_weights = {5, 2, 1};
  registry_.Author(author);
  time_.RunFor(1s);
  for (const char* address : {"a:1", "b:2", "c:3"}) network_.Answer(address, Located("n:9"));

  for (int i = 0; i < 16; ++i) Locate(1s).IgnoreError();

  EXPECT_EQ(std::ranges::count(network_.asked, "a:1"), 10);
  EXPECT_EQ(std::ranges::count(network_.asked, "b:2"), 4);
  EXPECT_EQ(std::ranges::count(network_.asked, "c:3"), 2);
}

TEST_F(GatewaysTest, ADatacenterWithoutGatewaysIsUnreachable) {
  Authorship author;
  author.info = registry_.All().at(0);
  author.info.gateways = {{"", {1}}};
  registry_.Author(author);
  time_.RunFor(1s);

  const Status heard = Locate(5s).status();

  EXPECT_EQ(ReasonOf(heard), Reason::kDcUnreachable);
  EXPECT_THAT(std::string(heard.message()), ::testing::HasSubstr("names no valid gateway"));
}

TEST_F(GatewaysTest, ADatacenterWhoseGatewaysAllRefuseFailsFast) {
  for (const char* address : {"a:1", "b:2", "c:3"}) {
    network_.Answer(address, absl::UnavailableError("connection refused"));
  }

  const Time begun = time_.Now();
  StatusOr<cluster::Location> answer = absl::UnknownError("not called");
  locator_.Locate(GrainId("airport", "LAX"), Epoch{}, begun + 60s,
                  [&](StatusOr<cluster::Location> location) { answer = std::move(location); });
  time_.RunUntil([&] { return !absl::IsUnknown(answer.status()); }, 60s);

  EXPECT_EQ(ReasonOf(answer.status()), Reason::kDcUnreachable);
  EXPECT_TRUE(absl::IsUnavailable(answer.status()));
  EXPECT_LT(time_.Now() - begun, 1s);
  EXPECT_THAT(std::string(answer.status().message()), ::testing::HasSubstr("b:2 (refused)"));
}

TEST_F(GatewaysTest, TheErrorQuotesTheCauseThatAGatewayHasNamed) {
  network_.Answer("a:1", absl::UnavailableError("us-west has no lease"));

  const Status heard = Locate(7s).status();

  EXPECT_THAT(
      std::string(heard.message()),
      ::testing::EndsWith("tried a:1 (refused) b:2 (no answer) c:3 (no answer); last refusal: "
                          "us-west has no lease"));
}

TEST_F(GatewaysTest, AGatewayThatStopsAndDropsTheQuestionIsPassedOver) {
  network_.Answer("a:1", absl::AbortedError("the ask was dropped without an answer"));
  network_.Answer("b:2", Located("n:9"));

  EXPECT_TRUE(Locate(5s).ok());
  EXPECT_THAT(network_.asked, ::testing::ElementsAre("a:1", "b:2"));
}

TEST_F(GatewaysTest, AFailedActivationIsNotRetriedAtAnotherGateway) {
  cluster::v1::LocateReply reply;
  cluster::ToProto(absl::UnavailableError("the database is away"), reply.mutable_failure());
  network_.Answer("a:1", cluster::Pack(reply));

  const Status heard = Locate(5s).status();

  EXPECT_TRUE(absl::IsUnavailable(heard)) << heard;
  EXPECT_THAT(std::string(heard.message()), ::testing::HasSubstr("the database is away"));
  EXPECT_THAT(network_.asked, ::testing::ElementsAre("a:1"));
}

TEST_F(GatewaysTest, ASilentGatewayCostsOneTryAndTheNextIsAsked) {
  network_.Answer("b:2", Located("n:9"));

  EXPECT_TRUE(Locate(5s).ok());
  EXPECT_THAT(network_.asked, ::testing::ElementsAre("a:1", "b:2"));
}

TEST_F(GatewaysTest, SilentGatewaysAreAskedInRoundsUntilTheDeadline) {
  const StatusOr<cluster::Location> answer = Locate(7s);

  EXPECT_TRUE(absl::IsUnavailable(answer.status())) << answer.status();
  EXPECT_EQ(network_.asked.size(), 7u);
}

// The network ends waiting calls when it is stopped, and is destroyed after that.
TEST_F(GatewaysTest, AStoppedRouterTriesNoOtherGateway) {
  DatacenterRouter router({.datacenter = "", .home = nullptr}, registry_, network_, *executor_,
                          time_);
  Status heard = absl::UnknownError("not called");
  const auto spawned = [&](const StatusOr<std::string>& address) { heard = address.status(); };
  router.Spawn("us-west", "worker", "w", "", 60s, spawned);
  time_.RunFor(1ms);

  router.Stop();
  time_.RunFor(5s);

  EXPECT_THAT(network_.asked, ::testing::ElementsAre("a:1"));
  EXPECT_TRUE(absl::IsUnavailable(heard)) << heard;  // only a ping was under way
  heard = absl::UnknownError("not called");
  router.Spawn("us-west", "worker", "w", "", 60s, spawned);
  time_.RunFor(1ms);
  EXPECT_THAT(network_.asked, ::testing::ElementsAre("a:1"));
  EXPECT_TRUE(absl::IsUnavailable(heard)) << heard;
}

TEST_F(GatewaysTest, ANotFoundAnswerIsNotRetriedAtAnotherGateway) {
  network_.Answer("a:1", absl::NotFoundError("no member hosts airport"));

  EXPECT_TRUE(absl::IsNotFound(Locate(5s).status()));
  EXPECT_THAT(network_.asked, ::testing::ElementsAre("a:1"));
}

TEST_F(GatewaysTest, AStaleDatacenterIsNotAskedAtAll) {
  registry_.Yield();
  time_.RunFor(30s);

  const StatusOr<cluster::Location> answer = Locate(5s);

  EXPECT_EQ(ReasonOf(answer.status()), Reason::kDcStale);
  EXPECT_THAT(network_.asked, ::testing::IsEmpty());
}

}  // namespace
}  // namespace quern::datacenter
