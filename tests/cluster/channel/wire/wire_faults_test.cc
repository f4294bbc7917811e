// Channels between whole members, in virtual time: losses, closing and bad input.

#include <set>

#include "quern/channel/wire_limits.h"
#include "quern/gossip/limits.h"
#include "storm.h"
#include "wire_fixture.h"

namespace quern::channel {
namespace {

using namespace std::chrono_literals;

struct Order {
  static constexpr std::string_view kQuernName = "shop.Order";
  std::string item;
};
struct NewerOrder {
  static constexpr std::string_view kQuernName = "shop.Order";
  std::string item;
  int amount = 1;
};

// The text "bad" cannot be decoded.
struct Picky {
  std::string text;
};

}  // namespace
}  // namespace quern::channel

template <>
struct quern::Codec<quern::channel::Picky> {
  static constexpr std::string_view kName = "test.Picky";
  static void Encode(const channel::Picky& value, std::string* out) { out->append(value.text); }
  static Status Decode(std::string_view bytes, channel::Picky* value) {
    value->text = bytes;
    return bytes == "bad" ? absl::DataLossError("it is bad") : Status();
  }
};

namespace quern::channel {
namespace {

// ---- Losses and modes

TEST_F(WireTest, LostValuesAndLostAnswersAreRepairedWithoutDuplicates) {
  Form(2);
  const auto receiver = ReceiveOn(1);
  const auto sender = SendOn(0);

  std::vector<Receipt> receipts;
  for (int i = 0; i < 30; ++i) {
    if (i % 10 == 9 || i == 4) CutFor(0, 1, 1ms);
    if (i == 15) After(500us, [this] { CutFor(1, 0, 1ms); });
    receipts.push_back(sender.Send(i));
    Run(2ms);
  }

  EXPECT_EQ(Drain(receiver), Range(0, 30));
  EXPECT_EQ(Count(receipts, kAccepted), 30);
  EXPECT_GE(Counter(1, "rewinds"), 3);
}

TEST_F(WireTest, AtLeastOnceRepeatsWhatADeadReceiverHadNotHandled) {
  Form(3);
  const auto doomed = ReceiveOn(1);
  const auto sender = SendOn(0, {.delivery = DeliveryMode::kAtLeastOnce});
  const auto receipts = SendAll(sender, Range(0, 5));
  for (int i = 0; i < 3; ++i) ASSERT_THAT(doomed.Receive(), IsOkAndHolds(i));
  const auto heir = ReceiveOn(2);
  EXPECT_EQ(Count(receipts, kAccepted), 2);

  Kill(at(1));

  const Received<int> first = heir.ReceiveWithOrigin().value();
  EXPECT_EQ(first.value, 2);
  EXPECT_TRUE(first.origin.redelivered);
  EXPECT_EQ(first.origin.sequence, 3);
  EXPECT_THAT(Drain(heir), ElementsAre(3, 4));
  EXPECT_EQ(Count(receipts, kAccepted), 5);
}

TEST_F(WireTest, OnlyEffectivelyOnceDropsDuplicatesAfterAPartition) {
  Form(2);
  const auto receiver = ReceiveOn(1);
  const auto run = [&](DeliveryMode mode) {
    const auto sender = SendOn(0, {.delivery = mode});
    const auto receipts = SendAll(sender, Range(0, 2));
    Run(10ms);
    CutFor(0, 1, 20s);
    Run(90s);
    Numbers numbers = Drain(receiver);
    EXPECT_EQ(Count(receipts, kAccepted), 2);
    return numbers;
  };

  EXPECT_THAT(run(DeliveryMode::kAtLeastOnce), ElementsAre(0, 1, 0, 1));
  EXPECT_THAT(run(DeliveryMode::kEffectivelyOnce), ElementsAre(0, 1));
}

TEST_F(WireTest, EffectivelyOnceHasNoDuplicatesAfterTheReceiversNodeHasJoinedAgain) {
  Form(2);
  const auto receiver = ReceiveOn(1);
  const auto sender = SendOn(0, {.delivery = DeliveryMode::kEffectivelyOnce});
  const auto receipts = SendAll(sender, Range(0, 4));
  EXPECT_THAT(receiver.Receive(), IsOkAndHolds(0));
  Kill(at(1));
  EXPECT_THAT(receiver.Receive(), IsOkAndHolds(1));  // acknowledges 0 while there is no network
  receiver.Nack(absl::InternalError("one"));

  EXPECT_THAT(at(1).channels->Attach(*Add(/*attach=*/false).gossip), IsOk());
  Run(30s);

  EXPECT_EQ(receipts[0].outcome(), kAccepted);
  EXPECT_EQ(receipts[2].outcome(), kPending);
  EXPECT_THAT(Drain(receiver), ElementsAre(2, 3));
  EXPECT_THAT(receipts[1].status().ToString(), HasSubstr("one"));
  EXPECT_EQ(Count(receipts, kAccepted), 3);
}

TEST_F(WireTest, AReceiverThatLeavesGivesUpTheUnreadValuesThatAnotherWillGet) {
  Form(3);
  const auto leaver = ReceiveOn(1);
  const auto sender = SendOn(0, {.delivery = DeliveryMode::kEffectivelyOnce});
  const auto receipts = SendAll(sender, Range(0, 5));
  EXPECT_THAT(leaver.Receive(), IsOkAndHolds(0));
  leaver.Ack();
  const auto heir = ReceiveOn(2);

  EXPECT_THAT(at(1).gossip->Leave(), IsOk());

  EXPECT_THAT(Drain(leaver), IsEmpty());
  EXPECT_EQ(Drain(heir), Range(1, 4));
  EXPECT_EQ(Count(receipts, kAccepted), 5);
}

TEST_F(WireTest, ValuesThatAReceiverHasGivenUpAreNoDuplicatesWhenItReturns) {
  Form(2);
  const auto receiver = ReceiveOn(1);
  const auto sender = SendOn(0, {.delivery = DeliveryMode::kEffectivelyOnce});
  const auto receipts = SendAll(sender, Range(0, 3));
  Run(100ms);

  EXPECT_THAT(at(1).channels->Attach(*at(1).gossip), IsOk());
  Run(30s);

  EXPECT_EQ(Drain(receiver), Range(0, 3));
  EXPECT_EQ(Count(receipts, kAccepted), 3);
}

TEST_F(WireTest, ANackRejectsTheValueWithItsStatus) {
  Form(2);
  const auto receiver = ReceiveOn(1, {.buffer = 100});
  const auto sender = SendOn(0, {.delivery = DeliveryMode::kAtLeastOnce});
  const auto receipts = SendAll(sender, Range(0, 100));

  for (int i = 0; i < 100; ++i) {
    receiver.Receive().value() == 1 ? receiver.Ack() : receiver.Nack(absl::AbortedError("no"));
  }

  EXPECT_THAT(sender.Flush(1s), IsOk());
  EXPECT_TRUE(receipts[1].accepted());
  EXPECT_EQ(Count(receipts, kRejected), 99);
  EXPECT_THAT(receipts[99].status(), StatusIs(Code::kAborted, HasSubstr("no")));
}

TEST_F(WireTest, AValueAtTheLimitTravelsInChunksBesideSmallOnes) {
  Form(2);
  const auto large = ReceiveOn<Picky>(1);
  const auto large_sender = SendOn<Picky>(0);
  name_ = "small";
  const auto small = ReceiveOn(1);
  const auto small_sender = SendOn(0);
  std::string text(kChannelValueBytesMax, ' ');
  for (char& c : text) c = static_cast<char>(random().Next());

  const Receipt receipt = large_sender.TrySend({text});
  Run(5ms);
  EXPECT_TRUE(small_sender.Send(1, 3ms).Wait().accepted());
  EXPECT_EQ(receipt.outcome(), kPending);
  CutFor(0, 1, 3ms);

  EXPECT_TRUE(large.Receive().value().text == text);
  EXPECT_THAT(large_sender.Send({text + "x"}).status(), StatusIs(Code::kInvalidArgument));
}

// ---- Closing

TEST_F(WireTest, ReceiversLearnWhyTheLastSenderClosed) {
  Form(3);
  const auto receiver = ReceiveOn(0);
  const std::array senders = {SendOn(1), SendOn(2)};
  SendAll(senders[1], Range(0, 3));

  EXPECT_THAT(senders[0].Close(), IsOk());
  EXPECT_THAT(senders[1].Close(absl::AbortedError("the disk is full")), IsOk());
  CutFor(2, 0, 10ms);

  Numbers numbers;
  for (const int number : receiver) numbers.push_back(number);
  EXPECT_EQ(numbers, Range(0, 3));
  EXPECT_EQ(receiver.close_reason(),
            CloseReason(CloseCause::kSenders, absl::AbortedError("the disk is full"), "c"));
  EXPECT_EQ(senders[0].Send(1).outcome(), kRejected);
}

TEST_F(WireTest, SendersLearnWhyTheLastReceiverClosed) {
  Form(2);
  const auto receiver = ReceiveOn(1);
  const auto sender = SendOn(0);
  const Receipt in_flight = sender.Send(1);

  receiver.Close(absl::AbortedError("sold out"));

  EXPECT_THAT(in_flight.Wait().status(),
              StatusIs(Code::kFailedPrecondition, HasSubstr("sold out")));
  EXPECT_EQ(sender.Send(2).outcome(), kRejected);
  EXPECT_EQ(sender.close_reason(),
            CloseReason(CloseCause::kReceivers, absl::AbortedError("sold out"), "b"));
}

TEST_F(WireTest, ValuesForAReceiverThatClosesGoToAnother) {
  Form(3);
  const auto closing = ReceiveOn(1);
  const auto staying = ReceiveOn(2);
  const auto receipts = SendAll(SendOn(0), Range(0, 10));

  closing.Close();

  EXPECT_THAT(Drain(staying), ::testing::UnorderedElementsAreArray(Range(0, 10)));
  EXPECT_EQ(Count(receipts, kAccepted), 10);
}

TEST_F(WireTest, LeavingSettlesWhatIsInFlight) {
  Form(3);
  const auto leaving = ReceiveOn(1);
  const auto staying = ReceiveOn(2);
  const auto sender = SendOn(0, {.buffer = 100});
  const auto first = SendAll(sender, Range(0, 10));
  EXPECT_THAT(at(1).gossip->Leave(), IsOk());
  const auto second = SendAll(sender, Range(10, 10));

  EXPECT_THAT(at(0).gossip->Leave(), IsOk());

  EXPECT_EQ(Count(first, kAccepted) + Count(second, kAccepted), 20);
  EXPECT_EQ(leaving.size() + staying.size(), 20);
}

TEST_F(WireTest, HandlesContinueOnALaterGossip) {
  Form(2);
  const auto receiver = ReceiveOn(1);
  const auto sender = SendOn(0, {.buffer = 1});
  Kill(at(0));
  const Receipt receipt = sender.Send(1);

  EXPECT_THAT(at(0).channels->Attach(*Add(/*attach=*/false).gossip), IsOk());

  EXPECT_TRUE(receipt.Wait().accepted());
}

TEST_F(WireTest, ADetachedReceiverIsRemovedEvenIfItsFarewellIsLost) {
  Form(2);
  const auto receiver = ReceiveOn(1);
  const auto sender = SendOn(0);
  CutFor(1, 0, 5ms);

  at(1).channels->Detach();
  Run(10s);

  EXPECT_THAT(at(1).gossip->self().metadata.entries(), IsEmpty());
  EXPECT_THAT(at(0).channels->Stats().channels.at(0).remote_receivers, IsEmpty());
}

// ---- The registry, and bad input

TEST_F(WireTest, TwoTypesForOneNameAreRefusedWithBothNames) {
  Form(2);
  const auto early = SendOn<Picky>(0, {.buffer = 1});
  const Receipt waiting = early.Send({"x"});
  const auto receiver = ReceiveOn<Order>(1);
  SimNode& late = Add();
  Run(1s);

  const auto names_both =
      StatusIs(Code::kInvalidArgument, AllOf(HasSubstr("shop.Order"), HasSubstr("test.Picky")));
  EXPECT_THAT(waiting.status(), names_both);
  EXPECT_THAT(early.Send({"y"}).status(), names_both);
  EXPECT_THAT(late.channels->Send<Picky>(name_).status(), names_both);
  EXPECT_THAT(late.channels->Receive<Picky>(name_).status(), names_both);
}

TEST_F(WireTest, OneMoreFieldAtTheEndIsNoOtherType) {
  Form(2);
  const auto receiver = ReceiveOn<Order>(1);

  EXPECT_TRUE(SendOn<NewerOrder>(0).Send({"tea", 2}).Wait().accepted());

  EXPECT_EQ(receiver.Receive().value().item, "tea");
}

TEST_F(WireTest, AValueThatCannotBeDecodedIsRejectedAlone) {
  Form(2);
  const auto receiver = ReceiveOn<Picky>(1);
  const auto sender = SendOn<Picky>(0);

  const std::array receipts = {sender.Send({"a"}), sender.Send({"bad"}), sender.Send({""})};

  EXPECT_TRUE(receipts[2].Wait().accepted() && receipts[0].accepted());
  EXPECT_THAT(receipts[1].status(), StatusIs(Code::kDataLoss, HasSubstr("it is bad")));
  EXPECT_EQ(receiver.size(), 2);
}

TEST_F(WireTest, AnyNameOfUpTo255BytesTravels) {
  Form(2);
  for (const std::string& name : {std::string(255, 'n'), std::string("a.* >\n/заказы")}) {
    name_ = name;
    const auto receiver = ReceiveOn(1);
    EXPECT_TRUE(SendOn(0).Send(1, 1s).Wait().accepted());
  }
  EXPECT_THAT(at(0).channels->Send<int>(std::string(256, 'n')).status(),
              StatusIs(Code::kInvalidArgument));
}

TEST_F(WireTest, ReceiversTakeAtMostHalfOfTheMetadata) {
  Form(2);
  std::vector<Receiver<int>> receivers;
  for (size_t i = 0; i < limits::kListedReceiversMax; ++i) {
    receivers.push_back(at(1).channels->Receive<int>(name_ = std::to_string(i)).value());
  }

  EXPECT_THAT(at(1).channels->Receive<int>("more").status(), StatusIs(Code::kResourceExhausted));
  EXPECT_TRUE(SendOn(0).Send(1, 1s).Wait().accepted());
  EXPECT_LE(at(1).gossip->self().metadata.bytes(), gossip::limits::kMetadataBytesMax / 2);
  EXPECT_THAT(at(1).gossip->SetMetadata("quern.ch/x", 1), StatusIs(Code::kInvalidArgument));
  receivers.pop_back();
  Run(1ms);
  EXPECT_THAT(at(1).channels->Receive<int>("more").status(), IsOk());
}

TEST_F(WireTest, AReceiverIsListedWhenTheMetadataHasRoomAgain) {
  Form(2);
  const std::string large(gossip::limits::kMetadataBytesMax - 30, 'x');
  ASSERT_THAT(at(1).gossip->SetMetadata("large", large), IsOk());
  const auto receiver = ReceiveOn(1);
  EXPECT_EQ(at(1).gossip->Stats()->problems["receiver_not_listed"], 1);

  ASSERT_THAT(at(1).gossip->EraseMetadata("large"), IsOk());

  EXPECT_TRUE(SendOn(0).Send(1, 2s).Wait().accepted());
}

TEST(WireRegistryTest, ANewReceiverAmong100MembersGetsAValueWithinASecond) {
  SimNodes nodes(1, gossip::Timing::Lan());
  nodes.Form(100);
  nodes.Run(5s);

  std::vector<Duration> times;
  for (size_t trial = 0; trial < 100; ++trial) {
    const std::string name = std::to_string(trial);
    const auto sender = nodes.at((trial + 37) % 100).channels->Send<int>(name).value();
    const auto receiver = nodes.at(trial).channels->Receive<int>(name).value();
    const Time begin = nodes.time().Now();
    ASSERT_TRUE(sender.Send(1).Wait().accepted());
    times.push_back(nodes.time().Now() - begin);
    nodes.Run(nodes.random().Below(500) * 1ms);
  }

  std::ranges::sort(times);
  std::cout << "p50 " << times[50] / 1ms << " ms, p99 " << times[98] / 1ms << " ms\n";
  EXPECT_LE(times[98], 1s);
}

TEST(WireStormTest, ReceiptsAreTrueAndValuesAreInOrderUnderKillsAndCuts) {
  StormReport total;
  for (uint64_t seed = 1; seed <= 24; ++seed) total.Add(RunStorm(seed, 4200));

  std::cout << total.ToString() << "\n";
  EXPECT_THAT(total.broken, IsEmpty());
  EXPECT_GE(total.values, 100'000);
  for (const SendOutcome outcome : {kAccepted, kExpired, kUnknown}) {
    EXPECT_GT(total.outcomes.at(static_cast<size_t>(outcome)), 0) << outcome;
  }
  EXPECT_GT(total.redelivered, 0);
}

}  // namespace
}  // namespace quern::channel
