#include <map>
#include <memory>
#include <set>
#include <string>
#include <variant>

#include "local/network_ends.h"
#include "local_kit.h"

namespace quern::testing {

struct HubOrder {
  std::string item;
};

namespace {

using namespace std::chrono_literals;
using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using Code = absl::StatusCode;

class ChannelsTest : public ::testing::Test {
 protected:
  Receiver<int> Rx(const ReceiveOptions& options = {}) {
    return hub_.Receive<int>("n", options).value();
  }
  Sender<int> Tx(const SendOptions& options = {}) { return hub_.Send<int>("n", options).value(); }

  StepSystem system_;
  Channels& hub_ = system_.Service<SystemChannels>();
};

TEST_F(ChannelsTest, WithoutAReceiverSendersWaitInOrder) {
  const Sender<int> first = Tx();
  const Sender<int> second = Tx();
  EXPECT_THAT(first.TrySend(0).status(),
              StatusIs(Code::kResourceExhausted, HasSubstr("no receiver")));
  EXPECT_THAT(first.Send(0), EndedAs(SendOutcome::kExpired, Code::kUnavailable));
  for (int i = 1; i <= 4; ++i) Go(system_, [&, i] { (i % 3 == 0 ? first : second).Send(i); });

  EXPECT_THAT(Drain(Rx()), ElementsAre(1, 2, 3, 4));
  system_.RunUntilIdle();
}

TEST_F(ChannelsTest, RoundRobinStartsAtRandomAndSkipsAReceiverThatNeverReads) {
  const Receiver<int> stalled = Rx({.buffer = 1});
  const Receiver<int> second = Rx();
  const Receiver<int> third = Rx();
  const Sender<int> sender = Tx();

  for (int i = 0; i < 21; ++i) ASSERT_TRUE(sender.Send(i).accepted());

  EXPECT_EQ(stalled.size(), 1);
  EXPECT_EQ(Drain(second).size(), 10);
  EXPECT_EQ(Drain(third).size(), 10);
  for (int i = 0; i < 60; ++i) Tx().Send(i);
  EXPECT_GT(std::min(second.size(), third.size()), 5);
}

TEST_F(ChannelsTest, LeastLoadedChoosesTheMostRoom) {
  const Receiver<int> small = Rx({.buffer = 3});
  const Receiver<int> large = Rx({.buffer = 10});
  const Sender<int> sender = Tx({.choice = ReceiverChoice::kLeastLoaded});

  for (int i = 0; i < 7; ++i) sender.Send(i);
  EXPECT_EQ(small.size(), 0);
  for (int i = 0; i < 4; ++i) sender.Send(i);

  EXPECT_EQ(small.size(), 2);
  EXPECT_EQ(large.size(), 9);
}

TEST_F(ChannelsTest, AKeySticksToOneReceiverAndMovesOnlyWhenThatLeaves) {
  std::vector<Receiver<int>> receivers = {Rx(), Rx(), Rx()};
  const auto homes = [&] {
    const Sender<int> sender = Tx({.choice = ReceiverChoice::kByKey});
    std::map<int, size_t> home;
    for (int key = 0; key < 60; ++key) sender.Send(key, {.key = std::to_string(key)});
    for (size_t i = 0; i < receivers.size(); ++i) {
      for (const int key : Drain(receivers[i])) home[key] = i;
    }
    return home;
  };
  const std::map<int, size_t> before = homes();
  EXPECT_EQ(homes(), before);

  receivers.pop_back();

  std::set<size_t> used;
  for (const auto& [key, home] : homes()) {
    used.insert(before.at(key));
    EXPECT_TRUE(home == before.at(key) || before.at(key) == 2);
  }
  EXPECT_EQ(used.size(), 3);
}

TEST_F(ChannelsTest, AFullReceiverDelaysOnlyItsOwnKeys) {
  const Receiver<int> full = Rx({.buffer = 0});
  const Receiver<int> roomy = Rx();
  const Sender<int> sender = Tx({.buffer = 40, .choice = ReceiverChoice::kByKey});

  for (int key = 0; key < 40; ++key) sender.Send(key, {.key = std::to_string(key)});

  EXPECT_GT(roomy.size(), 5);
  EXPECT_EQ(sender.size() + roomy.size(), 40);
  const std::vector<int> late = Drain(full);
  EXPECT_EQ(late.size() + roomy.size(), 40);
  EXPECT_TRUE(std::ranges::is_sorted(late));
}

TEST_F(ChannelsTest, ABroadcastGivesEachReceiverOneCopyAndWaitsForTheSlowest) {
  const Sender<int> sender = Tx({.choice = ReceiverChoice::kBroadcast});
  const Receiver<int> fast = Rx();
  const Receiver<int> slow = Rx({.buffer = 1});
  std::vector<size_t> copies;
  Go(system_, [&] {
    for (int i = 1; i <= 3; ++i) copies.push_back(sender.Send(i).copies());
  });
  EXPECT_THAT(Drain(fast), ElementsAre(1, 2));
  EXPECT_FALSE(sender.TrySend(9).ok());

  for (int i = 1; i <= 3; ++i) EXPECT_THAT(slow.Receive(), IsOkAndHolds(i));
  system_.RunUntilIdle();

  EXPECT_THAT(Drain(fast), ElementsAre(3));
  EXPECT_THAT(copies, ElementsAre(2, 2, 2));
}

TEST_F(ChannelsTest, ABroadcastReportsTheCopiesThatWereNotAccepted) {
  const Sender<int> sender = Tx({.buffer = 5, .choice = ReceiverChoice::kBroadcast});
  const Receipt early = sender.Send(1);
  const Receiver<int> fast = Rx();
  Receiver<int> stalled = Rx({.buffer = 0});

  const Receipt expired = sender.Send(2, 1s).Wait();
  const Receipt outlived = sender.Send(3);
  stalled = {};

  EXPECT_TRUE(early.accepted());
  EXPECT_THAT(expired, EndedAs(SendOutcome::kExpired, Code::kResourceExhausted));
  EXPECT_EQ(expired.copies(), 1);
  EXPECT_TRUE(outlived.accepted());
  EXPECT_THAT(Drain(fast), ElementsAre(1, 2, 3));
}

TEST_F(ChannelsTest, TheBufferOfASenderHoldsValuesUntilTheirDeadlines) {
  const Sender<int> sender = Tx({.buffer = 2});
  const Receipt hasty = sender.Send(1, 1s);
  const Receipt patient = sender.Send(2, 1h);
  EXPECT_EQ(hasty.Wait(1ms).outcome(), SendOutcome::kPending);
  EXPECT_EQ(sender.size(), sender.capacity());
  EXPECT_FALSE(sender.TrySend(3).ok());
  EXPECT_THAT(sender.Flush(1ms), StatusIs(Code::kDeadlineExceeded));

  EXPECT_THAT(Select(OnSend(sender, 4), OnTimeout(2s)), IsOkAndHolds(0));

  EXPECT_THAT(hasty, EndedAs(SendOutcome::kExpired, Code::kUnavailable));
  EXPECT_THAT(Drain(Rx()), ElementsAre(2, 4));
  EXPECT_TRUE(patient.accepted());
}

TEST_F(ChannelsTest, ASelectSendsOnceAWaitingReceiveMakesRoom) {
  const Sender<int> sender = Tx({.choice = ReceiverChoice::kBroadcast});
  const Receiver<int> receiver = Rx({.buffer = 0});
  Go(system_, [&] { Select(OnSend(sender, 7)).IgnoreError(); });

  EXPECT_THAT(receiver.Receive(1s), IsOkAndHolds(7));
  system_.RunUntilIdle();
}

TEST_F(ChannelsTest, TheCloseOfASenderWaitsForItsValuesAndFollowsThem) {
  const Receiver<int> receiver = Rx({.buffer = 1});
  const Sender<int> sender = Tx({.buffer = 3});
  for (int i = 1; i <= 4; ++i) sender.Send(i);
  bool closed = false;
  Go(system_, [&] { closed = sender.Close().ok(); });
  EXPECT_FALSE(closed);

  std::vector<int> got;
  for (const int value : receiver) got.push_back(value);
  system_.RunUntilIdle();

  EXPECT_TRUE(closed);
  EXPECT_THAT(got, ElementsAre(1, 2, 3, 4));
  EXPECT_EQ(receiver.close_reason(), CloseReason{CloseCause::kSenders});
}

TEST_F(ChannelsTest, AReceiveThatFindsTheLastValueExpiredSeesTheClose) {
  const Receiver<int> receiver = Rx({.buffer = 0});
  Sender<int> sender = Tx({.buffer = 1});
  sender.Send(1, 1s);
  EXPECT_THAT(Sender<int>(sender).Close(), IsOk());
  sender = {};
  system_.RunFor(1s);

  EXPECT_THAT(receiver.Receive(), StatusIs(Code::kOutOfRange));
}

TEST_F(ChannelsTest, OnlyCloseEndsANamedChannelAndANewEndReopensIt) {
  const Receiver<int> receiver = Rx();
  const Receiver<int> service = Rx({.stay_open = true});
  Tx();
  EXPECT_FALSE(receiver.closed());
  EXPECT_THAT(Tx().Close(), IsOk());
  EXPECT_TRUE(receiver.closed());
  EXPECT_FALSE(service.closed());

  const Sender<int> sender = Tx();
  const Sender<int> patient = Tx({.stay_open = true});
  EXPECT_FALSE(receiver.closed());
  receiver.Close(absl::UnavailableError("maintenance"));
  EXPECT_TRUE(sender.Send(1).accepted());
  service.Close();

  EXPECT_THAT(sender.Send(2).status(),
              StatusIs(Code::kFailedPrecondition, HasSubstr("maintenance")));
  EXPECT_FALSE(patient.closed());
  EXPECT_THAT(Drain(service), ElementsAre(1));
  const Receiver<int> successor = Rx();
  EXPECT_TRUE(sender.Send(3).accepted());
}

TEST_F(ChannelsTest, OneNameWithTwoTypesIsRefusedWithBoth) {
  Receiver<int> receiver = Rx();

  EXPECT_THAT(
      hub_.Send<HubOrder>("n"),
      StatusIs(Code::kInvalidArgument, AllOf(HasSubstr("HubOrder"), HasSubstr("open for int"))));

  receiver = {};
  EXPECT_THAT(hub_.Send<HubOrder>("n"), IsOk());
}

TEST_F(ChannelsTest, BadNamesAndOptionsAreRefusedWithTheirCause) {
  const auto refused = [](const char* why) {
    return StatusIs(Code::kInvalidArgument, HasSubstr(why));
  };

  EXPECT_THAT(hub_.Send<int>(std::string(255, 'n')), IsOk());
  EXPECT_THAT(hub_.Send<int>("заказы.* \"注文\"\n😀"), IsOk());
  EXPECT_THAT(hub_.Send<int>(std::string(256, 'n')),
              refused("1 to 255 bytes, and this one has 256"));
  EXPECT_THAT(hub_.Receive<int>(""), refused("this one has 0"));
  for (const char* name : {"caf\xe9", "\xc0\xaf", "\xed\xa0\x80", "\x80"}) {
    EXPECT_THAT(hub_.Receive<int>(name), refused("UTF-8"));
  }
  EXPECT_THAT(hub_.Receive<int>("n", {.buffer = SIZE_MAX}), refused("at most 16777216"));
  EXPECT_THAT(hub_.Receive<int>("n", {.buffer_bytes = 0}), refused("buffer_bytes"));
  EXPECT_THAT(hub_.Send<int>("n", {.timeout = 0s}), refused("timeout"));
  EXPECT_THAT(hub_.Send<std::unique_ptr<int>>("n", {.choice = ReceiverChoice::kBroadcast}),
              refused("cannot broadcast"));
  EXPECT_THAT(hub_.Send<int>("n", {.delivery = DeliveryMode::kDurable}),
              StatusIs(Code::kFailedPrecondition));
}

TEST_F(ChannelsTest, NamesAndEndsAreLimitedAndClosedOnesMakeRoom) {
  std::vector<Sender<int>> open;
  for (size_t i = 0; i < kChannelEndsMax; ++i) open.push_back(Tx());
  for (size_t i = 1; i < kChannelsMax; ++i)
    open.push_back(hub_.Send<int>(std::to_string(i)).value());

  EXPECT_THAT(hub_.Send<int>("n"), StatusIs(Code::kResourceExhausted));
  EXPECT_THAT(hub_.Send<int>("another"), StatusIs(Code::kResourceExhausted));
  EXPECT_EQ(system_.Metrics().Value(metric_names::kChannelSenders, "(others)"),
            kChannelEndsMax + kChannelsMax - 1 - kChannelMetricNamesMax);

  open.pop_back();
  EXPECT_THAT(hub_.Send<int>("another"), IsOk());
}

TEST_F(ChannelsTest, VariantsTravelAndTypesWithoutACodecStayLocal) {
  using Either = std::variant<HubOrder, int>;
  using Owned = std::vector<std::unique_ptr<int>>;
  const auto eithers = hub_.Receive<Either>("either").value();
  const auto owned = hub_.Receive<Owned>("owned").value();

  hub_.Send<Either>("either")->Send(HubOrder{"tea"});
  hub_.Send<Either>("either")->Send(2);
  hub_.Send<Owned>("owned")->Send(Owned(3));

  EXPECT_EQ(std::get<HubOrder>(eithers.Receive().value()).item, "tea");
  EXPECT_EQ(std::get<int>(eithers.Receive().value()), 2);
  EXPECT_EQ(owned.Receive()->size(), 3);
  const ChannelsStats stats = hub_.Stats();
  EXPECT_EQ(stats.channels[0].type, "variant<quern.testing.HubOrder,int64>");
  EXPECT_TRUE(stats.channels[0].travels);
  EXPECT_FALSE(stats.channels[1].travels);
}

// These tests play the network.
class SeamTest : public ChannelsTest {
 protected:
  std::shared_ptr<channel::Outlet> OutletOf(const Sender<int>& sender) {
    auto outlet = channel::MakeOutlet(sender.handle().end()->shared_from_this());
    outlet->Bind([this] { ++wakes_; });
    return outlet;
  }
  std::shared_ptr<channel::Inlet> InletOf(const Receiver<int>& receiver) {
    auto inlet = channel::MakeInlet({std::shared_ptr<void>(), receiver.handle().end()});
    inlet->Bind([this] { ++wakes_; });
    return inlet;
  }
  // Returns a value from the network whose ticket is the value itself.
  channel::Incoming In(int value) {
    std::string& bytes = bytes_[value];
    if (bytes.empty()) Codec<int>::Encode(value, &bytes);
    return {bytes, {.sender = 9, .sequence = 1}, static_cast<uint64_t>(value)};
  }

  int wakes_ = 0;
  std::vector<channel::Outgoing> taken_;
  std::map<int, std::string> bytes_;
};

TEST_F(SeamTest, WaitingSendsMoveToTheNetworkAndBackInOrder) {
  const Sender<int> sender = Tx();
  const auto outlet = OutletOf(sender);
  std::vector<Receipt> receipts;
  for (int i = 1; i <= 4; ++i) Go(system_, [&, i] { receipts.push_back(sender.Send(i)); });

  outlet->SetReceivers(1, std::nullopt);
  ASSERT_EQ(outlet->Take(3, &taken_), 3);
  outlet->Free(1, 0);
  system_.RunUntilIdle();
  ASSERT_EQ(receipts.size(), 1);
  EXPECT_EQ(receipts[0].outcome(), SendOutcome::kPending);
  outlet->Finish(std::span(taken_).first(1), {.node = std::make_shared<std::string>("web-2")});
  outlet->GiveBack(std::span(taken_).subspan(1));
  outlet->SetReceivers(0, std::nullopt);

  EXPECT_EQ(wakes_, 1);
  EXPECT_EQ(receipts[0].node(), "web-2");
  EXPECT_THAT(Drain(Rx()), ElementsAre(2, 3, 4));
  system_.RunUntilIdle();
  EXPECT_EQ(hub_.Stats().channels[0].accepted, 4);
}

TEST_F(SeamTest, SendsReturnWithinTheWindowAndACloseFollowsTheirOutcomes) {
  Sender<int> sender = Tx();
  const auto outlet = OutletOf(sender);
  outlet->SetReceivers(1, std::nullopt);
  outlet->Free(0, 2);

  EXPECT_TRUE(sender.Send(1).ok() && sender.Send(2).ok());
  EXPECT_THAT(sender.Send(3, 1s), EndedAs(SendOutcome::kExpired, Code::kResourceExhausted));
  sender = {};

  EXPECT_FALSE(outlet->state().closed);
  ASSERT_EQ(outlet->Take(9, &taken_), 2);
  outlet->Finish(taken_,
                 {.outcome = SendOutcome::kUnknown, .status = absl::DeadlineExceededError("")});
  EXPECT_TRUE(outlet->state().closed);
  EXPECT_EQ(wakes_, 2);
}

TEST_F(SeamTest, AValueThatIsTooLargeForTheNetworkIsRejected) {
  const auto sender = hub_.Send<std::string>("text").value();
  channel::MakeOutlet(sender.handle().end()->shared_from_this())->SetReceivers(1, std::nullopt);

  EXPECT_THAT(sender.Send(std::string(kChannelValueBytesMax + 1, 'x')).status(),
              ReasonIs(Reason::kMessageTooLarge));
}

TEST_F(SeamTest, AnOfferStopsAtTheLimitsAndAtBadBytes) {
  const Receiver<int> receiver = Rx({.buffer = 3, .buffer_bytes = 16});
  const auto inlet = InletOf(receiver);
  const std::vector<channel::Incoming> values = {In(1), In(2), In(3), {"bad"}};

  EXPECT_EQ(inlet->Offer(values, 2).taken, 2);
  EXPECT_EQ(receiver.ReceiveWithOrigin()->origin, (Origin{9, 1}));
  EXPECT_EQ(wakes_, 0);
  EXPECT_THAT(Drain(receiver), ElementsAre(2));
  const channel::Inlet::Offered offered = inlet->Offer(std::span(values).subspan(2), 0);

  EXPECT_EQ(wakes_, 2);  // for the room, and for the tickets
  EXPECT_EQ(offered.taken, 1);
  EXPECT_THAT(offered.status, StatusIs(Code::kDataLoss));
}

TEST_F(SeamTest, TicketsReturnWhenValuesAreHandledAndNeverIfTheyAreUnread) {
  const Receiver<int> receiver = Rx();
  const auto inlet = InletOf(receiver);
  inlet->Offer(std::vector{In(1), In(2), In(3), In(4)}, 0);
  Tx().Send(5);
  std::vector<channel::Handled> handled;

  receiver.TryReceive();
  inlet->TakeHandled(&handled);
  EXPECT_THAT(handled, IsEmpty());
  receiver.TryReceive();
  receiver.Nack(absl::AbortedError(""));
  receiver.TryReceive();
  receiver.Close();

  inlet->TakeHandled(&handled);
  std::map<uint64_t, bool> good;
  for (const channel::Handled& one : handled) good[one.ticket] = one.status.ok();
  EXPECT_EQ(good, (std::map<uint64_t, bool>{{1, true}, {2, false}, {3, true}}));
  EXPECT_THAT(Drain(receiver), ElementsAre(5));
}

TEST_F(SeamTest, LocalSendersLeaveEverySecondSlotToTheNetwork) {
  const Receiver<int> receiver = Rx({.buffer = 1});
  const auto inlet = InletOf(receiver);
  const Sender<int> sender = Tx({.buffer = 9});
  for (int i = 1; i <= 5; ++i) sender.Send(i);
  inlet->SetContended(true);

  std::vector<int> got;
  for (int i = 0; i < 5; ++i) {
    got.push_back(receiver.Receive().value());
    if (inlet->Room(1) > 0) inlet->Offer(std::vector{In(100)}, 1);
  }

  EXPECT_THAT(got, ElementsAre(1, 100, 2, 100, 3));
  inlet->Unbind();
}

}  // namespace
}  // namespace quern::testing
