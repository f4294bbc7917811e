// Channels between whole members, in virtual time: receipts, credits and the choice of the receiver.

#include <map>
#include <set>

#include "quern/channel/select.h"
#include "quern/channel/wire_limits.h"
#include "wire_fixture.h"

namespace quern::channel {
namespace {

using namespace std::chrono_literals;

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

TEST_F(WireTest, TrySendAndSelectTakeNoMoreValuesThanTheReceiverHasRoomFor) {
  Form(2);
  const auto receiver = ReceiveOn(1, {.buffer = 3});
  const auto sender = SendOn(0);
  Numbers taken;

  for (int i = 0; i < 6; ++i, Run(50ms)) {
    if (sender.TrySend(i).ok()) taken.push_back(i);
  }

  EXPECT_EQ(taken, Range(0, 3));
  EXPECT_THAT(Select(OnSend(sender, 7, [] {}), OnTimeout(5s, [] {})), IsOkAndHolds(1));
  After(5s, [&] { receiver.TryReceive(); });
  EXPECT_THAT(Select(OnSend(sender, 8, [] {}), OnTimeout(6s, [] {})), IsOkAndHolds(0));
  EXPECT_THAT(Drain(receiver), ElementsAre(1, 2, 8));
}

TEST_F(WireTest, TrySendAndSelectGetCreditThatAnIdleSenderHolds) {
  Form(3);
  const auto receiver = ReceiveOn(2, {.buffer = 1});
  const std::vector<Sender<int>> senders = {SendOn(0), SendOn(1)};

  for (int i = 0; i < 8; ++i) {
    const Sender<int>& sender = senders[i / 2 % 2];
    Run(2s);
    if (i >= 4) {
      EXPECT_THAT(Select(OnSend(sender, i, [] {}), OnTimeout(50ms, [] {})), IsOkAndHolds(0));
    } else if (!sender.TrySend(i).ok()) {
      Run(50ms);
      EXPECT_TRUE(sender.TrySend(i).ok());
    }
    EXPECT_THAT(receiver.Receive(1s), IsOkAndHolds(i));
  }
}

TEST_F(WireTest, TheSendOfAStoppingActorNeedsRoomButNoCreditInAdvance) {
  Form(2);
  const auto receiver = ReceiveOn(1, {.buffer = 1});
  const auto sender = at(0).channels->Send<int>(name_).value();

  CancelWaits();
  const Receipt fits = sender.Send(1);
  const Time begin = Now();
  const std::vector<Receipt> surplus = SendAll(sender, Range(2, 100));
  const Duration waited = Now() - begin;
  CancelWaits(false);

  EXPECT_TRUE(fits.Wait().accepted());
  EXPECT_EQ(Count(surplus, kExpired), 100);
  EXPECT_THAT(surplus[0].status(), StatusIs(Code::kCancelled));
  EXPECT_LT(waited, 2 * kChannelSendGrace);
  EXPECT_THAT(Drain(receiver), ElementsAre(1));
}

TEST_F(WireTest, ACancelledSendIsWithdrawnWhateverTheChoiceOfTheReceiver) {
  Form(2);
  const auto receiver = ReceiveOn(1, {.buffer = 0});

  for (const auto choice : {ReceiverChoice::kByKey, ReceiverChoice::kBroadcast}) {
    const auto sender = SendOn(0, {.choice = choice});
    CancelWaits();
    EXPECT_THAT(sender.Send(1).status(), StatusIs(Code::kCancelled));
    CancelWaits(false);
    EXPECT_THAT(Drain(receiver), IsEmpty());
  }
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
  EXPECT_EQ(sender.TrySend(2).outcome(), kRejected);
  After(100ms, [&] { EXPECT_TRUE(sender.TrySend(3).ok()); });
  EXPECT_THAT(receiver.Receive(1s), IsOkAndHolds(3));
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

}  // namespace
}  // namespace quern::channel
