#include "quern/runtime/network_port.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <optional>
#include <semaphore>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "network/router_slot.h"
#include "quern/quern.h"
#include "quern/runtime/header_scope.h"

namespace quern {

struct Inquiry {
  std::string text;
};
struct Odd {};

template <>
struct Codec<Inquiry> {
  static constexpr std::string_view kName = "test.Inquiry";
  static void Encode(const Inquiry& m, std::string* out) { out->append(m.text); }
  static Status Decode(std::string_view bytes, Inquiry* m) {
    if (bytes == "garbage") return absl::InvalidArgumentError("garbage");
    m->text = bytes;
    return absl::OkStatus();
  }
};
template <>
struct Codec<Odd> {
  static constexpr std::string_view kName = "test.Odd";
  static void Encode(const Odd&, std::string*) {}
  static Status Decode(std::string_view, Odd*) { return absl::OkStatus(); }
};

namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using namespace std::chrono_literals;

struct OracleApi : Protocol<std::string(Inquiry), void(Odd)> {
  static constexpr std::string_view kKind = "oracle";
  using Arguments = std::string;
};
// Lets a test follow a handler that runs until its asker has given up.
struct Vigil {
  std::promise<void> begun;
  std::promise<Status> ended;
};
std::atomic<Vigil*> vigil{nullptr};

struct Oracle : Actor<OracleApi> {
  explicit Oracle(std::string greeting) : greeting_(std::move(greeting)) {}
  std::string On(const Inquiry& m, Context& context) {
    if (Vigil* its = vigil.exchange(nullptr); its != nullptr) {
      its->begun.set_value();
      while (!context.stop_token().stop_requested()) (void)context.Sleep(1ms);
      its->ended.set_value(context.stop_token().status());
    }
    return greeting_ + ", " + m.text + std::string(context.Header("from"));
  }
  Status On(const Odd&) { return absl::FailedPreconditionError("odd"); }
  std::string greeting_;
};

struct Consult {};
struct ClientApi : Protocol<std::string(Consult)> {};
struct Client : Actor<ClientApi> {
  explicit Client(Ref<OracleApi> oracle) : oracle_(std::move(oracle)) {}
  StatusOr<std::string> On(const Consult&) { return oracle_.Ask(Inquiry{"from far"}); }
  Ref<OracleApi> oracle_;
};

InboundMessage Inbound(std::string_view kind, std::string_view type, std::string_view body) {
  InboundMessage inbound;
  inbound.kind = kind;
  inbound.type_name = type;
  inbound.body = body;
  return inbound;
}

// Connects two systems in one process: encodes, decodes and delivers every message.
class Loopback : public MessageRouter {
 public:
  Loopback(System* from, System* to) : from_(from), to_(to) {
    from_->network_port().SetRouter(this);
  }
  ~Loopback() override { from_->network_port().SetRouter(nullptr); }

  TellResult RouteGrain(const GrainId& id, RemoteMessage message) override {
    std::move(message).Fail(absl::UnavailableError("no grains: " + id.ToString()));
    return TellResult::kUnreachable;
  }

  TellResult RouteActor(const std::string& address, RemoteMessage message) override {
    std::string body;
    message.Encode(&body);
    last_chain = message.call_chain();
    const std::string type(message.type_name());
    InboundMessage inbound = Inbound("oracle", type, body);
    inbound.deadline = message.deadline();
    inbound.sender = sender.value_or(message.sender());
    inbound.call_chain = message.call_chain();
    inbound.headers = message.headers();
    const uint64_t number = message.expects_reply() ? message.ask_number() : 0;
    inbound.asker = &askers[number];
    auto pending = std::make_shared<std::optional<RemoteMessage>>();
    if (message.expects_reply()) {
      inbound.on_reply = [pending, this](EncodedReply reply) {
        RemoteMessage asked = *std::exchange(*pending, std::nullopt);
        if (!reply.status.ok()) {
          std::move(asked).Fail(reply.status);
        } else {
          std::move(asked).Complete(reply.body, replier.value_or(reply.sender));
        }
      };
    }
    auto decoded = to_->network_port().Decode(std::move(inbound));
    if (!decoded.ok()) {
      std::move(message).Fail(decoded.status());
      return TellResult::kUnreachable;
    }
    pending->emplace(std::move(message));
    return to_->network_port().DeliverToActor(address, *std::move(decoded));
  }

  void Spawn(std::string_view where, std::string_view kind, std::string_view name,
             std::string encoded_arguments, Duration,
             std::function<void(StatusOr<std::string>)> done) override {
    last_place = where;
    to_->network_port().SpawnHosted(kind, name, std::move(encoded_arguments), std::move(done));
  }

  void OnDeactivated(const GrainId&, const Epoch&) override {}

  void OnAskGivenUp(uint64_t number) override {
    if (const auto asker = askers.at(number).lock()) asker->GiveUp();
  }

  std::map<uint64_t, std::weak_ptr<RemoteAsker>> askers;  // by the number of the ask
  std::string last_place;
  std::vector<std::string> last_chain;
  std::optional<SenderStamp> sender;
  std::optional<SenderStamp> replier;

 private:
  System* const from_;
  System* const to_;
};

class NetworkPortTest : public ::testing::Test {
 protected:
  NetworkPortTest() { EXPECT_TRUE(there_.HostActor<Oracle>().ok()); }

  Ref<OracleApi> SpawnOracle() {
    return here_.InDatacenter("far").Spawn<OracleApi>("delphi", std::string("hail")).value();
  }

  System there_{{.name = "there", .workers = 1}};
  System here_{{.name = "here", .workers = 1}};
  Loopback loopback_{&here_, &there_};
};

TEST_F(NetworkPortTest, AnActorSpawnedByKindAnswersThroughItsProxy) {
  Ref<OracleApi> oracle = SpawnOracle();

  EXPECT_EQ(oracle.Ask(Inquiry{"traveller"}).value(), "hail, traveller");
  EXPECT_EQ(oracle.Tell(Odd{}), TellResult::kAccepted);
  EXPECT_EQ(oracle.path(), "/delphi");
  EXPECT_EQ(loopback_.last_place, "far");
  EXPECT_TRUE(there_.network_port().Hosts("oracle"));
  EXPECT_THAT(there_.network_port().HostedKinds(), ElementsAre("oracle"));
}

TEST_F(NetworkPortTest, ARemoteAskFromAHandlerCarriesItsCallChain) {
  auto client = here_.Spawn<Client>("client", SpawnOracle()).value();

  EXPECT_EQ(client.Ask(Consult{}).value(), "hail, from far");
  EXPECT_THAT(loopback_.last_chain, ElementsAre("/client"));
}

TEST_F(NetworkPortTest, RemoteErrorsReachTheCaller) {
  Ref<OracleApi> oracle = SpawnOracle();

  EXPECT_EQ(oracle.Ask(Odd{}).code(), absl::StatusCode::kFailedPrecondition);
  EXPECT_EQ(oracle.Ask(Inquiry{"garbage"}).status().code(), absl::StatusCode::kDataLoss);
}

TEST_F(NetworkPortTest, SpawnErrorsReachTheCaller) {
  SpawnOracle();

  EXPECT_EQ(here_.InDatacenter("far").Spawn<OracleApi>("delphi", std::string()).status().code(),
            absl::StatusCode::kAlreadyExists);
  EXPECT_EQ(there_.InDatacenter("far").Spawn<OracleApi>("delphi", std::string()).status().code(),
            absl::StatusCode::kFailedPrecondition);
}

TEST_F(NetworkPortTest, AnAskToAnUnknownPathFailsWithNotFound) {
  there_.Spawn<Oracle>("other", std::string()).value().Stop();
  there_.WaitUntilQuiet();

  InboundMessage inbound = Inbound("oracle", "test.Inquiry", "x");
  std::promise<EncodedReply> answered;
  inbound.on_reply = [&](EncodedReply reply) { answered.set_value(std::move(reply)); };
  auto message = there_.network_port().Decode(std::move(inbound));
  ASSERT_TRUE(message.ok());

  EXPECT_EQ(there_.network_port().DeliverToActor("/other", *std::move(message)),
            TellResult::kStopped);
  EXPECT_EQ(answered.get_future().get().status.code(), absl::StatusCode::kNotFound);
}

TEST_F(NetworkPortTest, AnAskToAnActorOfAStoppedSystemFailsWithUnavailable) {
  Ref<OracleApi> oracle = SpawnOracle();
  there_.Stop();

  EXPECT_EQ(oracle.Ask(Inquiry{"traveller"}).status().code(), absl::StatusCode::kUnavailable);
}

TEST_F(NetworkPortTest, DecodeAcceptsOnlyMessagesOfHostedKinds) {
  NetworkPort& port = there_.network_port();

  EXPECT_EQ(port.Decode(Inbound("unknown", "x", "")).status().code(), absl::StatusCode::kNotFound);
  EXPECT_EQ(port.Decode(Inbound("oracle", "x", "")).status().code(), absl::StatusCode::kNotFound);
}

TEST_F(NetworkPortTest, ADecodedAskThatIsDroppedIsAborted) {
  InboundMessage inbound = Inbound("oracle", "test.Inquiry", "x");
  std::promise<EncodedReply> answered;
  inbound.on_reply = [&](EncodedReply reply) { answered.set_value(std::move(reply)); };

  {
    auto message = there_.network_port().Decode(std::move(inbound));
  }

  EXPECT_EQ(answered.get_future().get().status.code(), absl::StatusCode::kAborted);
}

TEST_F(NetworkPortTest, HeadersReachTheHandlerOnTheOtherNode) {
  const HeaderScope scope({{"from", " from afar"}});

  EXPECT_EQ(SpawnOracle().Ask(Inquiry{"traveller"}).value(), "hail, traveller from afar");
}

TEST_F(NetworkPortTest, ACancelledAskStopsItsHandlerOnTheOtherNode) {
  Ref<OracleApi> oracle = SpawnOracle();
  Vigil watched;
  vigil = &watched;
  Pending<std::string> ask = oracle.AskAsync(Inquiry{"for how long?"}, 1h);
  watched.begun.get_future().wait();

  ask.Cancel();

  EXPECT_EQ(ReasonOf(watched.ended.get_future().get()), Reason::kCancelled);
  EXPECT_TRUE(absl::IsCancelled(ask.Await().status()));
  EXPECT_EQ(oracle.Ask(Inquiry{"now"}).value(), "hail, now");
  EXPECT_EQ(there_.late_replies(), 1u);
}

TEST_F(NetworkPortTest, AnAskThatWasGivenUpBeforeItIsHandledIsDropped) {
  SpawnOracle();
  InboundMessage inbound = Inbound("oracle", "test.Inquiry", "x");
  std::weak_ptr<RemoteAsker> asker;
  inbound.asker = &asker;
  std::atomic<bool> answered = false;
  inbound.on_reply = [&](const EncodedReply&) { answered = true; };
  auto message = there_.network_port().Decode(std::move(inbound));
  ASSERT_TRUE(message.ok());

  asker.lock()->GiveUp();
  EXPECT_TRUE(asker.expired());
  there_.network_port().DeliverToActor("/delphi", *std::move(message));
  there_.WaitUntilQuiet();

  EXPECT_FALSE(answered);
  EXPECT_EQ(there_.late_replies(), 0u) << "it has not run";
}

TEST_F(NetworkPortTest, AnOldEpochIsRefusedInMessagesAndReplies) {
  Ref<OracleApi> oracle = SpawnOracle();
  const SenderStamp newer{GrainId("cart", "1"), Epoch{0, 0, 0, 8}, 1};
  const SenderStamp older{GrainId("cart", "1"), Epoch{0, 0, 0, 7}, 1};

  loopback_.replier = newer;
  EXPECT_TRUE(oracle.Ask(Inquiry{"a"}).ok());
  loopback_.replier = older;
  EXPECT_EQ(ReasonOf(oracle.Ask(Inquiry{"b"}).status()), Reason::kStaleEpoch);
  loopback_.replier.reset();

  loopback_.sender = newer;
  EXPECT_TRUE(oracle.Ask(Inquiry{"c"}).ok());
  loopback_.sender = older;
  EXPECT_EQ(ReasonOf(oracle.Ask(Inquiry{"d"}).status()), Reason::kStaleEpoch);
}

TEST_F(NetworkPortTest, ACycleAcrossNodesIsDetected) {
  SpawnOracle();
  InboundMessage inbound = Inbound("oracle", "test.Inquiry", "x");
  inbound.call_chain = {"/delphi", "/elsewhere"};
  std::promise<EncodedReply> answered;
  inbound.on_reply = [&](EncodedReply reply) { answered.set_value(std::move(reply)); };
  auto message = there_.network_port().Decode(std::move(inbound));

  there_.network_port().DeliverToActor("/delphi", *std::move(message));

  const Status status = answered.get_future().get().status;
  EXPECT_EQ(ReasonOf(status), Reason::kAskCycle);
  EXPECT_THAT(std::string(status.message()), HasSubstr("/delphi asks /elsewhere asks /delphi"));
}

TEST_F(NetworkPortTest, RemovingTheRouterWaitsForItsUsers) {
  internal::RouterSlot slot;
  Loopback router(&here_, &there_);
  slot.Set(&router);
  std::binary_semaphore entered(0);
  std::atomic<bool> left = false;
  std::jthread sender([&] {
    const internal::RouterSlot::Use use = slot.Enter();
    entered.release();
    while (!slot.empty()) std::this_thread::yield();
    left = true;
  });
  entered.acquire();

  slot.Set(nullptr);

  EXPECT_TRUE(left);
  EXPECT_FALSE(slot.Enter());
}

}  // namespace
}  // namespace quern
