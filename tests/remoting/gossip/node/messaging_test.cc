// Messages, broadcasts and requests between simulated members.

#include <numeric>

#include "messaging/byte_budget.h"
#include "quern/gossip/json.h"
#include "sim_gossip.h"

namespace shop {

struct Ask {
  int number = 0;
};
struct Quote {
  std::string symbol;
  std::vector<double> prices;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Quote, symbol, prices)

class Cents {
 public:
  explicit Cents(int amount = 0) : amount_(amount) {}
  int amount() const { return amount_; }

 private:
  int amount_;
};

}  // namespace shop

template <>
struct quern::Codec<shop::Quote> : quern::gossip::JsonCodec<shop::Quote> {};

template <>
struct quern::Codec<shop::Cents> {
  static constexpr std::string_view kName = "cents";
  static void Encode(const shop::Cents& c, std::string* out) { out->append(c.amount(), 'c'); }
  static Status Decode(std::string_view bytes, shop::Cents* c) {
    *c = shop::Cents(static_cast<int>(bytes.size()));
    return absl::OkStatus();
  }
};

namespace quern::gossip {
namespace {

using namespace std::chrono_literals;
using shop::Ask;

class GossipMessagingTest : public SimGossip {
 protected:
  using SimGossip::SimGossip;

  // Makes the first `count` members note each text as "a>b text".
  void Listen(size_t count) {
    for (size_t i = 0; i < count; ++i) {
      at(i).On<std::string>([this, i](const std::string& text, const Member& from) {
        heard_.push_back(from.name + ">" + at(i).self().name + " " + text.substr(0, 9));
      });
    }
  }

  void HoldRequests(size_t index) {
    at(index).On<Ask>([this](Ask, const Message& message) { held_.push_back(message); });
  }

  // Returns "b OK", "c ABORTED" and so on.
  template <typename T>
  static Strings Codes(const StatusOr<std::vector<PeerOutcome<T>>>& outcomes) {
    Strings codes;
    for (const auto& [member, outcome] : outcomes.value()) {
      const Code code = ::quern::internal::StatusOf(outcome).code();
      codes.push_back(member.name + " " + absl::StatusCodeToString(code));
    }
    std::ranges::sort(codes);
    return codes;
  }

  Strings heard_;
  std::vector<Message> held_;
};

TEST_F(GossipMessagingTest, BroadcastsReachEachOf32MembersOnceAndInOrderDespiteFaults) {
  Form(32);
  std::vector<std::vector<int>> numbers(32);
  for (size_t i = 0; i < 32; ++i) at(i).On<int>([&, i](int n) { numbers[i].push_back(n); });
  fabric_.faults() = {.loss = 0.1, .duplication = 0.3, .jitter = 5ms};
  std::vector<int> sent(50);
  std::iota(sent.begin(), sent.end(), 0);

  for (const int n : sent) EXPECT_THAT(at(0).Broadcast(n), IsOk());
  Run(20s);

  EXPECT_THAT(numbers[0], IsEmpty());
  for (size_t i = 1; i < 32; ++i) EXPECT_EQ(numbers[i], sent) << i;
}

TEST_F(GossipMessagingTest, ABroadcastAboveADatagramReachesAllButTheExcepted) {
  Form(20);
  Listen(20);

  EXPECT_THAT(at(0).Broadcast(std::string(100000, 'x'), {.except = {id(1)}}), IsOk());
  Run(5s);

  EXPECT_EQ(heard_.size(), 18);
  EXPECT_EQ(std::ranges::count(heard_, "a>b xxxxxxxxx"), 0);
}

TEST_F(GossipMessagingTest, ADirectMessageReachesOnlyItsTargetOnce) {
  Form(4);
  Listen(4);
  fabric_.faults().duplication = 1;

  EXPECT_THAT(at(0).Send(id(1), "stream"), IsOk());
  EXPECT_THAT(at(0).Send(id(2), "datagram", {.reliable = false}), IsOk());
  EXPECT_THAT(at(0).Send(id(0), "self"), IsOk());
  Run(5s);

  EXPECT_THAT(heard_, UnorderedElementsAre("a>b stream", "a>c datagram", "a>a self"));
  EXPECT_EQ(at(0).Stats()->messages_sent, 3);
  EXPECT_EQ(at(2).Stats()->messages_received, 1);
}

TEST_F(GossipMessagingTest, MessagesAndRequestsToOneMemberStayInOrder) {
  Form(2);
  fabric_.faults() = {.loss = 0.05, .jitter = 5ms};
  int next = 0;
  at(1).On<int>([&](int n) { EXPECT_EQ(n, next++); });

  for (int n = 0; n < 1000; ++n) EXPECT_THAT(at(0).Send(id(1), n), IsOk());
  EXPECT_THAT(at(0).Request(id(1), 1000), IsOk());

  EXPECT_EQ(next, 1001);
}

TEST_F(GossipMessagingTest, SendToManyTakesListsTagsAndGroupsAndSkipsFailures) {
  Form(3, {.tags = {"web"}});
  Form(2);
  Listen(5);
  EXPECT_THAT(at(4).Leave(), IsOk());

  EXPECT_THAT(Codes(at(0).SendToMany({id(4), MemberId{{7}}, id(3), id(3)}, "list")),
              ElementsAre(" NOT_FOUND", "d OK", "e UNAVAILABLE"));
  EXPECT_THAT(Codes(at(0).SendToMany(Tagged("web"), "tag")), ElementsAre("b OK", "c OK"));
  EXPECT_THAT(Codes(at(0).SendToMany(at(0).MakeGroup(Tagged("web")), "group", {.except = {id(1)}})),
              ElementsAre("c OK"));
  Run(1s);

  EXPECT_THAT(heard_, UnorderedElementsAre("a>d list", "a>b tag", "a>c tag", "a>c group"));
}

TEST_F(GossipMessagingTest, ErrorsOfHandlersReachTheCaller) {
  Form(2);
  at(1).On<Ask>([](Ask ask) -> StatusOr<std::string> {
    if (ask.number == 1) return absl::DeadlineExceededError(std::string(9000, 'e'));
    if (ask.number == 2) throw std::runtime_error("out of stock");
    return std::string(ask.number, 'x');
  });
  const auto ask = [&](int number) { return at(0).Request<std::string>(id(1), Ask{number}); };

  EXPECT_THAT(ask(3), IsOkAndHolds("xxx"));
  EXPECT_THAT(ask(1), StatusIs(Code::kDeadlineExceeded, std::string(limits::kErrorBytesMax, 'e')));
  EXPECT_THAT(ask(2), StatusIs(Code::kUnknown, HasSubstr("out of stock")));
  EXPECT_THAT(ask(5 << 20), StatusIs(Code::kFailedPrecondition, HasSubstr("the limit is")));
  EXPECT_THAT(at(0).Request<int>(id(1), Ask{8}),
              StatusIs(Code::kInvalidArgument, HasSubstr("string")));
  EXPECT_THAT(at(0).Request(id(1), 1.5), StatusIs(Code::kNotFound, HasSubstr("no handler")));
  EXPECT_THAT(at(0).Request(id(1), Payload::Raw("shop.Ask", "\xff")), StatusIs(Code::kDataLoss));
  EXPECT_THAT(at(0).Send(id(1), std::string(5 << 20, 'x')),
              StatusIs(Code::kInvalidArgument, HasSubstr("use a stream")));
  EXPECT_THAT(at(0).Send(id(1), Payload::Raw("", "")), StatusIs(Code::kInvalidArgument));
}

TEST_F(GossipMessagingTest, ARequestCanBeAnsweredLaterButOnlyOnce) {
  Form(2);
  HoldRequests(1);

  After(1s, [&] { EXPECT_THAT(held_.at(0).Reply(Payload::Of(std::vector{1, 2})), IsOk()); });
  EXPECT_THAT(at(0).Request<std::vector<int>>(id(1), Ask{}), IsOkAndHolds(ElementsAre(1, 2)));
  EXPECT_THAT(held_.at(0).Reply(), StatusIs(Code::kFailedPrecondition));
  EXPECT_THAT(at(0).Request(id(1), Ask{}, {.timeout = 1s}), StatusIs(Code::kDeadlineExceeded));
  After(1s, [&] { held_.clear(); });
  EXPECT_THAT(at(0).Request(id(1), Ask{}),
              StatusIs(Code::kAborted, HasSubstr("without an answer")));
}

TEST_F(GossipMessagingTest, ARequestToAProcessThatDiesEndsAtOnce) {
  Form(3);
  HoldRequests(1);
  const Time start = time_.Now();

  After(1s, [this] { carrier(1).Stop(); });

  EXPECT_THAT(at(0).Request(id(1), Ask{}, {.timeout = 1min}), StatusIs(Code::kAborted));
  EXPECT_LT(time_.Now() - start, 1s + 5ms);
}

TEST_F(GossipMessagingTest, RequestManyReturnsWhenEnoughHaveReplied) {
  EXPECT_THAT(Codes(Add().RequestMany(kAllPeers, Ask{})), IsEmpty());
  Form(3);
  at(1).On<Ask>([](Ask) { return absl::FailedPreconditionError("no"); });
  at(2).On<Ask>([](Ask) {});
  HoldRequests(3);

  EXPECT_THAT(Codes(at(0).RequestMany(kAllPeers, Ask{}, {.except = {id(1)}, .enough = 1})),
              ElementsAre("c OK", "d CANCELLED"));
  EXPECT_THAT(Codes(at(0).RequestMany(kAllPeers, Ask{})),
              ElementsAre("b FAILED_PRECONDITION", "c OK", "d DEADLINE_EXCEEDED"));
}

// Five members, of which one is lost at a random moment while the others reply at random times.
class LossSchedule : public GossipMessagingTest {
 public:
  explicit LossSchedule(uint64_t seed) : GossipMessagingTest(seed) {}

  void TestBody() override {
    Form(5);
    const size_t victim = 1 + random_->Below(4);
    Time last_news{};
    Strings expected;
    for (size_t i = 1; i < 5; ++i) {
      expected.push_back(at(i).self().name + (i == victim ? " ABORTED" : " OK"));
      at(i).On<Ask>([&, i](Ask, const Message& message) {
        if (i == victim) return held_.push_back(message);
        After(1ms * random_->Below(2000), [&, message] {
          message.Reply().IgnoreError();
          last_news = time_.Now();
        });
      });
    }
    const Registration watching = at(0).OnEvent([&](const Event& event) {
      if (!event.member.live()) last_news = time_.Now();
    });
    After(10ms + 1ms * random_->Below(2000), [&, how = random_->Below(3)] {
      if (how == 0) host(victim).down = true;
      if (how == 1) carrier(victim).Stop();
      if (how == 2) at(0).Disconnect(id(victim)).IgnoreError();
      last_news = time_.Now();
    });

    EXPECT_EQ(Codes(at(0).RequestMany(kAllPeers, Ask{}, {.timeout = 1min})), expected);
    Run(0s);
    EXPECT_LE(time_.Now() - last_news, 5ms);
  }
};

// With --gtest_repeat=100, each repetition continues with new seeds.
TEST(GossipScheduleTest, RequestManyEndsWithTheLossOfAPeer) {
  static uint64_t seed = 0;
  for (int i = 0; i < 100 && !HasFailure(); ++i) {
    SCOPED_TRACE("seed " + std::to_string(++seed));
    LossSchedule(seed).TestBody();
  }
}

TEST_F(GossipMessagingTest, ACallCanRequireAQuorum) {
  Form(2, {.expected_members = 5});
  Listen(2);

  EXPECT_THAT(at(0).Broadcast("refused", {.timeout = 0s, .require_quorum = true}),
              StatusIs(Code::kUnavailable, HasSubstr("needs 3 live members, and has 2")));
  EXPECT_THAT(at(0).RequestMany(kAllPeers, "refused", {.require_quorum = true}),
              StatusIs(Code::kUnavailable));
  EXPECT_THAT(at(0).Send(id(1), "anyway"), IsOk());
  After(2s, [this] { AddJoined(); });
  EXPECT_THAT(at(0).Request(id(1), "waited", {.require_quorum = true}), IsOk());

  EXPECT_THAT(heard_, ElementsAre("a>b anyway", "a>b waited"));
}

TEST_F(GossipMessagingTest, OtherTypesGoToTheCatchAllHandlerOrTheInbox) {
  Form(2, {.inbox = true});
  EXPECT_THAT(Add().Receive(), StatusIs(Code::kFailedPrecondition));
  const auto map = at(0).OpenMap("hidden");
  Listen(2);
  const auto send = [&](const Payload& payload) {
    EXPECT_THAT(at(0).Send(id(1), payload), IsOk());
    Run(10s);
  };

  send("typed");
  send(7);
  at(1).RemoveHandler<std::string>();
  at(1).OnOther([&](const Message& other) { heard_.push_back("other " + other.payload().type()); });
  send("again");
  at(1).OnOther(nullptr);

  EXPECT_THAT(heard_, ElementsAre("a>b typed", "other string"));
  const Message message = at(1).Receive().value();
  EXPECT_TRUE(message.payload().Is<int>() && !message.is_request());
  EXPECT_THAT(message.payload().As<int>(), IsOkAndHolds(7));
  EXPECT_THAT(message.Reply(), StatusIs(Code::kFailedPrecondition, HasSubstr("not a request")));
  EXPECT_THAT(at(1).Receive(1s), StatusIs(Code::kDeadlineExceeded));
}

TEST_F(GossipMessagingTest, ABareIntegerThatDoesNotFitAnotherSignIsRefused) {
  Form(2);
  at(1).On<uint64_t>([](uint64_t number) { return number; });
  auto written = at(0).OpenMap<int64_t>("m").value();
  const auto read = at(1).OpenMap<uint64_t>("m").value();

  EXPECT_THAT(written.Set("debt", -5), IsOk());
  Run(1s);

  EXPECT_THAT(read.Get("debt"), StatusIs(Code::kDataLoss, HasSubstr("negative")));
  EXPECT_THAT(written.Get("debt"), IsOkAndHolds(-5));
  EXPECT_THAT(at(0).Request<uint64_t>(id(1), -5), StatusIs(Code::kDataLoss, HasSubstr("negative")));
  EXPECT_THAT(at(0).Request<int64_t>(id(1), UINT64_MAX), StatusIs(Code::kDataLoss));
  EXPECT_THAT(at(0).Request<uint64_t>(id(1), UINT64_MAX), IsOkAndHolds(UINT64_MAX));
  EXPECT_THAT(at(0).Request<int64_t>(id(1), 5), IsOkAndHolds(5));
}

TEST_F(GossipMessagingTest, AFullSendQueueRefusesOnlyItsOwnRecipient) {
  Form(3);
  Listen(3);
  const std::string large(1 << 20, 'x');

  for (int i = 0; i < 15; ++i) EXPECT_THAT(at(0).Broadcast(large), IsOk());

  EXPECT_THAT(at(0).Broadcast(large), StatusIs(Code::kResourceExhausted));
  EXPECT_THAT(at(0).Send(id(1), large), IsOk());
  Run(10s);
  EXPECT_EQ(heard_.size(), 31);
}

TEST_F(GossipMessagingTest, EarlyMessagesAndUnansweredRequestsAreBounded) {
  AddJoined();
  AddJoined();
  for (int i = 0; i < 17; ++i) {
    EXPECT_THAT(at(0).Send(id(1), std::string(1000000, 'x'), {.reliable = false}), IsOk());
    Run(50ms);
  }
  Run(5s);
  EXPECT_EQ(Problems(1, "too_early"), 1);
  EXPECT_EQ(Problems(1, "no_handler"), 16);

  HoldRequests(1);
  const Peer b{AddressOf(1), id(1).bytes};
  for (size_t i = 0; i < limits::kUnansweredRequestsMax; ++i) {
    carrier(0).Call(b, Channel::kMessaging, "\x0a\x08shop.Ask", 1min, [](const auto&) {});
    if (i % 4096 == 0) Run(10ms);
  }
  EXPECT_THAT(at(0).Request(id(1), Ask{}),
              StatusIs(Code::kResourceExhausted, HasSubstr("unanswered")));
}

TEST(ByteBudgetTest, AllPeersTogetherAreBounded) {
  ByteBudget budget;
  const size_t share = limits::kPeerQueueBytesMax - limits::kMessageOverheadBytes;
  for (uint8_t peer = 0; peer < 16; ++peer) EXPECT_TRUE(budget.Take({{peer}}, share));

  EXPECT_FALSE(budget.Take({{16}}, 0));
  budget.Release({{3}}, share);
  EXPECT_TRUE(budget.Take({{16}}, 0));
}

TEST_F(GossipMessagingTest, MessagesOfStrangersAndMalformedOnesAreDroppedAndCounted) {
  Form(2);
  Listen(2);
  Add();
  const Peer a{AddressOf(0), id(0).bytes};

  carrier(2).Send(a, Channel::kMessaging, "\x0a\x06string\x12\x02hi");
  carrier(1).Send(a, Channel::kMessaging, "\x0a\x7fstring");
  carrier(1).Send(a, Channel::kMessaging, "\x0a\x06string\x12\x02hi");
  Run(5s);

  EXPECT_THAT(heard_, ElementsAre("b>a hi"));
  EXPECT_EQ(Problems(0, "unknown_sender"), 1);
  EXPECT_EQ(Problems(0, "malformed_message"), 1);
}

TEST_F(GossipMessagingTest, AMessageWaitsForTheNewsOfItsSenderAndForTheFirstHandler) {
  Form(20);
  Listen(20);
  EXPECT_THAT(AddJoined().SendToMany(kAllPeers, "new"), IsOk());
  EXPECT_THAT(at(0).Send(id(20), "welcome"), IsOk());
  Run(1s);

  Listen(21);
  Run(1s);

  EXPECT_EQ(heard_.size(), 21);
  EXPECT_EQ(heard_.back(), "a>u welcome");
}

TEST_F(GossipMessagingTest, LeaveDeliversWhatWasSentBefore) {
  Form(3);
  Listen(3);
  fabric_.faults().delay = 20ms;

  EXPECT_THAT(at(0).Send(id(1), "direct"), IsOk());
  EXPECT_THAT(at(0).Broadcast("all"), IsOk());
  EXPECT_THAT(at(0).Leave(), IsOk());

  EXPECT_THAT(heard_, UnorderedElementsAre("a>b direct", "a>b all", "a>c all"));
}

TEST_F(GossipMessagingTest, ATypeMayUseJsonOrACodecOfItsOwn) {
  Form(2);
  at(1).On<shop::Quote>([&](const shop::Quote& quote, const Message& message) {
    heard_.push_back(message.payload().type() + message.payload().bytes());
    message.Reply(shop::Cents(static_cast<int>(quote.prices.at(0) * 100))).IgnoreError();
  });
  const auto raw = [&](std::string json) {
    return at(0).Request(id(1), Payload::Raw("shop.Quote", std::move(json)));
  };

  EXPECT_EQ(at(0).Request<shop::Cents>(id(1), shop::Quote{"A\xff", {1.5}})->amount(), 150);
  EXPECT_THAT(heard_, ElementsAre("shop.Quote{\"prices\":[1.5],\"symbol\":\"A\uFFFD\"}"));
  EXPECT_THAT(raw("{\"symbol\":"), StatusIs(Code::kDataLoss));
  EXPECT_THAT(raw("{\"symbol\":\"A\"}"), StatusIs(Code::kDataLoss, HasSubstr("prices")));
  EXPECT_THAT(raw(std::string(100000, '[')), StatusIs(Code::kDataLoss, HasSubstr("too deeply")));
  EXPECT_THAT(raw("{\"prices\":[1],\"symbol\":\"\\\"" + std::string(200, '[') + "\"}"), IsOk());
}

}  // namespace
}  // namespace quern::gossip
