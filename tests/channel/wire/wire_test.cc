// Channels between whole members, in virtual time.

#include <algorithm>
#include <map>
#include <numeric>
#include <set>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/channel/wire_limits.h"
#include "quern/gossip/limits.h"
#include "quern/testing/status_matchers.h"
#include "sim_nodes.h"
#include "storm.h"

namespace quern::channel {
namespace {

using namespace std::chrono_literals;
using Code = absl::StatusCode;
using Numbers = std::vector<int>;
using enum SendOutcome;
using ::testing::AllOf, ::testing::ElementsAre, ::testing::HasSubstr, ::testing::IsEmpty;
using testing::IsOk, testing::IsOkAndHolds, testing::StatusIs;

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

class WireTest : public ::testing::Test, protected SimNodes {
 protected:
  using SimNodes::Run;

  // Both wait until the other members can know of the end.
  template <typename T = int>
  Receiver<T> ReceiveOn(size_t node, const ReceiveOptions& options = {}) {
    Receiver<T> receiver = at(node).channels->Receive<T>(name_, options).value();
    Run(100ms);
    return receiver;
  }
  template <typename T = int>
  Sender<T> SendOn(size_t node, const SendOptions& options = {}) {
    Sender<T> sender = at(node).channels->Send<T>(name_, options).value();
    Run(20ms);
    return sender;
  }

  static Numbers Range(int first, int count) {
    Numbers numbers(count);
    std::iota(numbers.begin(), numbers.end(), first);
    return numbers;
  }
  static std::vector<Receipt> SendAll(const Sender<int>& sender, const Numbers& numbers) {
    std::vector<Receipt> receipts;
    for (const int number : numbers) receipts.push_back(sender.Send(number));
    return receipts;
  }
  static size_t Count(const std::vector<Receipt>& receipts, SendOutcome outcome) {
    return std::ranges::count(receipts, outcome, &Receipt::outcome);
  }
  // Receives until nothing has come for a second.
  static Numbers Drain(const Receiver<int>& receiver) {
    Numbers numbers;
    for (auto next = receiver.Receive(1s); next.ok(); next = receiver.Receive(1s)) {
      numbers.push_back(*next);
    }
    return numbers;
  }
  uint64_t Counter(size_t node, const std::string& name) {
    Run(200ms);
    return at(node).channels->Stats().network.at(name);
  }
  void CutFor(size_t from, size_t to, Duration duration) {
    fabric().Block(at(from).address, at(to).address);
    After(duration, [this] { fabric().Heal(); });
  }
  Time Now() { return time().Now(); }

  std::string name_ = "orders";
};

// ---- Receipts and back-pressure

TEST_F(WireTest, AReceiptNamesTheNodeThatAccepted) {
  Form(2);
  const auto receiver = ReceiveOn(1);

  const Receipt receipt = SendOn(0).Send(7).Wait();

  EXPECT_EQ(receipt.outcome(), kAccepted);
  EXPECT_EQ(receipt.node(), "b");
  EXPECT_THAT(receiver.Receive(), IsOkAndHolds(7));
}

TEST_F(WireTest, UnusedChannelsSendNothing) {
  Form(2);
  const auto receiver = ReceiveOn(1);
  Run(1min);

  EXPECT_EQ(Counter(0, "frames_sent") + Counter(1, "frames_sent"), 0);
}

TEST_F(WireTest, AReceiverThatNeverReadsMakesSendsExpire) {
  Form(2);
  const auto receiver = ReceiveOn(1, {.buffer = 3});
  const auto sender = SendOn(0);
  const auto receipts = SendAll(sender, Range(0, 3));

  const Time begin = Now();
  const Receipt late = sender.Send(3, 5s);

  EXPECT_EQ(Now() - begin, 5s);
  EXPECT_EQ(late.outcome(), kExpired);
  EXPECT_THAT(late.status(), StatusIs(Code::kResourceExhausted));
  EXPECT_EQ(Count(receipts, kAccepted), 3);
  EXPECT_EQ(Drain(receiver), Range(0, 3));
}

TEST_F(WireTest, AProducerFollowsASlowConsumer) {
  Form(2);
  const auto receiver = ReceiveOn(1, {.buffer = 100});
  const auto sender = SendOn(0);
  int received = 0;
  const std::function<void()> consume = [&] {
    if (const auto value = receiver.TryReceive()) {
      EXPECT_EQ(*value, received++);
    }
    After(1ms, consume);
  };
  consume();

  const Time begin = Now();
  for (int i = 0; i < 20'000; ++i) {
    ASSERT_TRUE(sender.Send(i).ok());
    ASSERT_LE(i - received, 101);
  }

  EXPECT_NEAR(static_cast<double>((Now() - begin) / 1ms), 20'000, 200);
}

TEST_F(WireTest, LargeValuesAreLimitedByBytes) {
  Form(2);
  const auto receiver = ReceiveOn<std::string>(1, {.buffer = 1000, .buffer_bytes = 1 << 20});
  const auto sender = SendOn<std::string>(0);
  ASSERT_TRUE(sender.Send(std::string(300'000, 'x')).Wait().accepted());

  int returned = 1;
  while (sender.Send(std::string(300'000, 'x'), 1s).ok()) ++returned;

  EXPECT_EQ(receiver.size(), 4);
  EXPECT_LE(returned, 5);
  EXPECT_EQ(Counter(0, "values_sent"), 4);
}

TEST_F(WireTest, SendersWaitInOrderForTheFirstReceiver) {
  Form(2);
  const auto sender = SendOn(0, {.buffer = 5});
  const auto receipts = SendAll(sender, Range(0, 5));
  Run(3s);
  ASSERT_EQ(Count(receipts, kPending), 5);

  EXPECT_EQ(Drain(ReceiveOn(1, {.buffer = 1})), Range(0, 5));
  EXPECT_EQ(Count(receipts, kAccepted), 5);
}

TEST_F(WireTest, ARendezvousTakesAValueOnlyWhileAReceiveWaits) {
  Form(2);
  const auto receiver = ReceiveOn(1, {.buffer = 0});
  const auto sender = SendOn(0);
  ASSERT_THAT(receiver.Receive(100ms), StatusIs(Code::kDeadlineExceeded));  // its credit is stale

  EXPECT_EQ(sender.Send(1, 1s).Wait().outcome(), kExpired);
  const Receipt receipt = sender.TrySend(2);
  EXPECT_THAT(receiver.Receive(1s), IsOkAndHolds(2));
  EXPECT_TRUE(receipt.Wait().accepted());
}

TEST_F(WireTest, ManySendersShareASmallBufferInTurns) {
  Form(5);
  for (const size_t buffer : {0, 1, 3}) {
    name_ += 'x';
    const auto receiver = ReceiveOn(0, {.buffer = buffer});
    std::vector<Sender<int>> senders;
    for (int i = 0; i < 12; ++i) senders.push_back(SendOn(1 + i % 4, {.buffer = 20}));
    for (int i = 0; i < 12; ++i) SendAll(senders[i], Numbers(20, i));

    std::map<int, int> shares;
    const Time begin = Now();
    for (int i = 0; i < 120; ++i) ++shares[receiver.Receive().value()];

    EXPECT_LT(Now() - begin, 120 * 3ms);
    for (int i = 0; i < 12; ++i) EXPECT_NEAR(shares[i], 10, 3) << buffer << " " << i;
    EXPECT_EQ(Drain(receiver).size(), 120);
  }
}

TEST_F(WireTest, CreditIsRevokedFromASenderThatIsIdleOrStalled) {
  Form(3);
  const auto receiver = ReceiveOn(0, {.buffer = 1});
  const auto first = SendOn(1);
  const auto second = SendOn(2);
  EXPECT_TRUE(second.Send(1, 10ms).Wait().accepted());

  const Receipt stalled = first.TrySend(2);
  Run(10ms);
  at(1).executor->Freeze();
  EXPECT_THAT(receiver.Receive(), IsOkAndHolds(1));
  EXPECT_TRUE(second.Send(3, 2s).Wait().accepted());
}

TEST_F(WireTest, LocalSendersDoNotStarveRemoteOnes) {
  Form(2);
  const auto receiver = ReceiveOn(0, {.buffer = 2});
  const auto local = SendOn(0, {.buffer = 1000});
  const auto remote = SendOn(1, {.buffer = 1000});
  SendAll(local, Numbers(1000, 0));
  SendAll(remote, Numbers(1000, 1));

  int from_remote = 0;
  for (int i = 0; i < 200; ++i) {
    Run(5ms);
    from_remote += receiver.Receive().value();
  }

  EXPECT_NEAR(from_remote, 100, 20);
}

TEST_F(WireTest, AValueIsNotDeliveredAfterItsDeadline) {
  Form(2);
  const auto receiver = ReceiveOn(1);
  const auto sender = SendOn(0);
  at(1).executor->Freeze();

  const Receipt late = sender.Send(1, 50ms).Wait();
  const Receipt patient = sender.Send(2);
  at(1).executor->Thaw();

  EXPECT_EQ(late.outcome(), kUnknown);
  EXPECT_THAT(Drain(receiver), ElementsAre(2));
  EXPECT_TRUE(patient.accepted());
  EXPECT_EQ(sender.Send(3, -1s).outcome(), kExpired);
}

// ---- The choice of the receiver

TEST_F(WireTest, RoundRobinCountsLocalAndRemoteReceiversAlike) {
  Form(3);
  const std::array receivers = {ReceiveOn(0), ReceiveOn(1), ReceiveOn(2)};

  SendAll(at(0).channels->Send<int>(name_).value(), Range(0, 30));

  for (const auto& receiver : receivers) {
    const Numbers numbers = Drain(receiver);
    EXPECT_EQ(numbers.size(), 10);
    EXPECT_TRUE(std::ranges::is_sorted(numbers));
  }
}

TEST_F(WireTest, AnIdleSenderDoesNotKeepOthersFromAReceiver) {
  Form(4);
  const auto first = ReceiveOn(2);
  const auto idle = SendOn(1, {.choice = ReceiverChoice::kByKey});
  const auto sender = SendOn(0);
  const auto second = ReceiveOn(3);

  SendAll(sender, Range(0, 20));

  EXPECT_EQ(Drain(first).size(), 10);
  EXPECT_EQ(Drain(second).size(), 10);
}

TEST_F(WireTest, RoundRobinBeginsAtRandom) {
  Form(4);
  const std::array receivers = {ReceiveOn(1), ReceiveOn(2), ReceiveOn(3)};

  std::set<std::string> first;
  for (int i = 0; i < 20; ++i) first.insert(SendOn(0).Send(i).Wait().node());

  EXPECT_THAT(first, ElementsAre("b", "c", "d"));
}

TEST_F(WireTest, LeastLoadedPrefersTheMostCredits) {
  Form(3);
  const auto small = ReceiveOn(1, {.buffer = 10});
  const auto large = ReceiveOn(2, {.buffer = 30});

  SendAll(SendOn(0, {.choice = ReceiverChoice::kLeastLoaded}), Range(0, 24));

  EXPECT_EQ(Drain(small).size(), 2);
  EXPECT_EQ(Drain(large).size(), 22);
}

TEST_F(WireTest, AKeySticksToOneReceiverUntilThatIsGone) {
  Form(5);
  const std::array receivers = {ReceiveOn(2), ReceiveOn(3), ReceiveOn(4)};
  const std::array senders = {SendOn(0, {.choice = ReceiverChoice::kByKey}),
                              SendOn(1, {.choice = ReceiverChoice::kByKey})};
  const auto places = [](const Sender<int>& sender) {
    std::string nodes;
    for (int key = 0; key < 20; ++key) {
      nodes += sender.Send(key, {.key = std::to_string(key)}).Wait().node();
    }
    return nodes;
  };

  const std::string before = places(senders[0]);
  EXPECT_EQ(places(senders[1]), before);
  EXPECT_THAT(before, AllOf(HasSubstr("c"), HasSubstr("d"), HasSubstr("e")));
  Kill(at(4));
  Run(1s);

  const std::string after = places(senders[0]);
  for (size_t key = 0; key < 20; ++key) EXPECT_EQ(after.at(key) == before[key], before[key] != 'e');
}

TEST_F(WireTest, AStalledReceiverDoesNotHoldUpTheOthers) {
  Form(5);
  const std::array receivers = {ReceiveOn(1), ReceiveOn(2), ReceiveOn(3)};
  const std::function<void()> consume = [&] {
    for (const auto& receiver : receivers) {
      for (int i = 0; i < 5; ++i) receiver.TryReceive();
    }
    After(1ms, consume);
  };
  consume();
  const auto sender = SendOn(0);
  const auto measure = [&] {
    const Time begin = Now();
    SendAll(sender, Range(0, 5000));
    EXPECT_THAT(sender.Flush(), IsOk());
    Run(20ms);
    return Now() - begin;
  };

  const Duration with_three = measure();
  const auto stalled = ReceiveOn(4);

  EXPECT_LE(measure() * 95, with_three * 100);
  EXPECT_EQ(stalled.size(), stalled.capacity());
}

TEST_F(WireTest, ASuspectIsSkipped) {
  Form(3);
  const std::array receivers = {ReceiveOn(1), ReceiveOn(2)};
  const auto sender = SendOn(0);
  at(2).executor->Freeze();
  const gossip::MemberId frozen = at(2).gossip->self().id;
  ASSERT_TRUE(time().RunUntil(
      [&] { return at(0).gossip->Find(frozen)->state == gossip::MemberState::kSuspect; }, 5s));

  for (int i = 0; i < 10; ++i) EXPECT_EQ(sender.Send(i).Wait().node(), "b");
}

TEST_F(WireTest, ADeathCostsAtMostTheCreditsAndIsNoticedAtTheReset) {
  Form(3);
  const std::array receivers = {ReceiveOn(1, {.buffer = 1000}), ReceiveOn(2, {.buffer = 5})};
  const auto sender = SendOn(0);
  const auto in_flight = SendAll(sender, Range(0, 100));

  Kill(at(2));
  Run(10ms);
  const auto later = SendAll(sender, Range(100, 100));
  Run(10ms);

  EXPECT_EQ(Count(later, kAccepted), 100);
  EXPECT_THAT(sender.Flush(2s), IsOk());
  EXPECT_LE(Count(in_flight, kUnknown), 5);
  EXPECT_EQ(Count(in_flight, kUnknown) + Count(in_flight, kAccepted), 100);
}

TEST_F(WireTest, ABroadcastGivesEachReceiverOneCopy) {
  Form(3);
  const std::array receivers = {ReceiveOn(0), ReceiveOn(1), ReceiveOn(1), ReceiveOn(2)};
  const auto sender = SendOn(0, {.choice = ReceiverChoice::kBroadcast});
  CutFor(0, 2, 10ms);

  const auto receipts = SendAll(sender, Range(0, 10));

  for (const auto& receiver : receivers) EXPECT_EQ(Drain(receiver), Range(0, 10));
  EXPECT_EQ(Count(receipts, kAccepted), 10);
  EXPECT_EQ(receipts.back().copies(), 4);
}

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
