#include <algorithm>
#include <array>
#include <memory>
#include <numeric>
#include <stop_token>
#include <string>
#include <variant>

#include "local_kit.h"

namespace quern::testing {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using Code = absl::StatusCode;

class ChannelTest : public ::testing::Test {
 protected:
  StepSystem system_;
};
using SelectTest = ChannelTest;

TEST_F(ChannelTest, ValuesStayInOrderWhileTheBufferGrowsAndWraps) {
  const Channel<std::string> channel(100);
  int sent = 0;
  int received = 0;

  for (int round = 1; round <= 40; ++round) {
    for (int i = 0; i < 3; ++i) ASSERT_TRUE(channel.Send(std::to_string(sent++)).accepted());
    ASSERT_THAT(channel.Receive(), IsOkAndHolds(std::to_string(received++)));
  }

  EXPECT_EQ(channel.size(), 80);
  EXPECT_EQ(channel.sender().size(), 80);
  EXPECT_EQ(channel.capacity(), 100);
  EXPECT_EQ(channel.sender().capacity(), 100);
  for (const std::string& value : Drain(channel)) EXPECT_EQ(value, std::to_string(received++));
}

TEST_F(ChannelTest, SendersWaitInOrderWhileTheBufferIsFull) {
  const Channel<int> channel(1);
  std::vector<int> returned;
  for (int i = 0; i < 4; ++i) {
    Go(system_, [&, i] {
      if (channel.Send(i).accepted()) returned.push_back(i);
    });
  }
  EXPECT_THAT(returned, ElementsAre(0));

  EXPECT_THAT(channel.TryReceive(), 0);
  system_.RunUntilIdle();

  EXPECT_THAT(returned, ElementsAre(0, 1));
  EXPECT_FALSE(channel.TrySend(9).ok());
  EXPECT_THAT(Drain(channel), ElementsAre(1, 2, 3));
  system_.RunUntilIdle();
}

TEST_F(ChannelTest, ABufferOfZeroIsARendezvous) {
  const Channel<int> channel;
  EXPECT_THAT(channel.TrySend(1), EndedAs(SendOutcome::kRejected, Code::kResourceExhausted));
  bool sent = false;
  Go(system_, [&] { sent = channel.Send(2).accepted(); });
  EXPECT_FALSE(sent);
  EXPECT_EQ(channel.size(), 0);

  EXPECT_THAT(channel.TryReceive(), 2);
  std::array<int, 2> got{};
  for (int& one : got) Go(system_, [&] { one = channel.Receive().value_or(-1); });

  EXPECT_TRUE(sent);
  EXPECT_TRUE(channel.TrySend(3).accepted());
  EXPECT_TRUE(channel.TrySend(4).accepted());
  EXPECT_FALSE(channel.TrySend(5).ok());
  system_.RunUntilIdle();
  EXPECT_THAT(got, ElementsAre(3, 4));
}

TEST_F(ChannelTest, WaitsEndAtTheirDeadlines) {
  const Channel<int> channel;
  const Time began = system_.clock().Now();

  EXPECT_THAT(channel.Send(1, 3s), EndedAs(SendOutcome::kExpired, Code::kResourceExhausted));
  EXPECT_THAT(channel.Receive(began + 5s), StatusIs(Code::kDeadlineExceeded));

  EXPECT_EQ(system_.clock().Now() - began, 5s);
}

TEST_F(ChannelTest, AValueWhoseDeadlineHasPassedIsNotSent) {
  const Channel<int> channel(5);

  EXPECT_THAT(channel.Send(1, 0s), EndedAs(SendOutcome::kExpired, Code::kUnavailable));
  EXPECT_THAT(channel.Send(2, Duration::min()), EndedAs(SendOutcome::kExpired, Code::kUnavailable));
  EXPECT_THAT(channel.Send(3, Time::min()), EndedAs(SendOutcome::kExpired, Code::kUnavailable));

  EXPECT_THAT(channel.Receive(Duration::min()), StatusIs(Code::kDeadlineExceeded));
  channel.Send(4, Duration::max());
  EXPECT_THAT(channel.Receive(Time::min()), IsOkAndHolds(4));
}

TEST_F(ChannelTest, CloseRejectsSendsAndLeavesTheBufferReadable) {
  const Channel<int> channel(2);
  channel.Send(1);
  channel.Send(2);
  Status waiting;
  Go(system_, [&, sender = channel.sender()] { waiting = sender.Send(3).status(); });

  channel.Close(absl::AbortedError("the disk is full"));
  system_.RunUntilIdle();

  EXPECT_THAT(waiting, StatusIs(Code::kFailedPrecondition, HasSubstr("the disk is full")));
  EXPECT_THAT(channel.Send(4), EndedAs(SendOutcome::kRejected, Code::kFailedPrecondition));
  EXPECT_FALSE(channel.closed());
  std::vector<int> got;
  for (const int value : channel) got.push_back(value);
  EXPECT_THAT(got, ElementsAre(1, 2));
  EXPECT_THAT(channel.Receive(), StatusIs(Code::kOutOfRange, HasSubstr("the disk is full")));
  EXPECT_EQ(channel.close_reason(),
            (CloseReason{CloseCause::kSenders, absl::AbortedError("the disk is full")}));
}

TEST_F(ChannelTest, EachHandleIsAReferenceOfItsOwn) {
  auto [sender, receiver] = MakeChannel<int>(5);
  Sender<int> other_sender = sender;
  const Receiver<int> other_receiver = receiver;

  EXPECT_THAT(sender.Close(absl::DataLossError("first")), IsOk());
  receiver.Close();

  EXPECT_FALSE(sender.Send(1).ok());
  EXPECT_FALSE(Sender<int>(sender).Send(1).ok());
  EXPECT_TRUE(other_sender.Send(2).accepted());
  EXPECT_THAT(receiver.Receive(), StatusIs(Code::kOutOfRange, HasSubstr("this handle is closed")));
  EXPECT_THAT(other_receiver.Receive(), IsOkAndHolds(2));
  EXPECT_FALSE(other_receiver.closed());
  other_sender = {};
  EXPECT_THAT(other_receiver.Receive(), StatusIs(Code::kOutOfRange, HasSubstr("DATA_LOSS: first")));
}

TEST_F(ChannelTest, TheLastReceiverGivesWaitingSendersItsReason) {
  auto ends = MakeChannel<int>();
  Status status;
  Go(system_, [&] { status = ends.first.Send(1).status(); });

  ends.second.Close(absl::InternalError(std::string(2 * kCloseReasonBytesMax, 'x')));
  system_.RunUntilIdle();

  EXPECT_THAT(status,
              StatusIs(Code::kFailedPrecondition, HasSubstr("its last receiver has closed")));
  EXPECT_EQ(ends.first.close_reason(),
            (CloseReason{CloseCause::kReceivers,
                         absl::InternalError(std::string(kCloseReasonBytesMax, 'x'))}));
}

TEST_F(ChannelTest, ClosingAHandleEndsOnlyItsOwnWaits) {
  const Channel<int> channel;
  const Receiver<int> receiver = channel.receiver();
  const Channel<int> other;
  const Sender<int> sender = other.sender();
  std::vector<Code> codes;
  Go(system_, [&] { codes.push_back(receiver.Receive().status().code()); });
  Go(system_, [&] { codes.push_back(channel.Receive().status().code()); });
  Go(system_, [&] { codes.push_back(sender.Send(1).status().code()); });

  receiver.Close();
  system_.RunUntilIdle();
  EXPECT_THAT(sender.Close(), IsOk());
  system_.RunUntilIdle();
  channel.Send(1);
  system_.RunUntilIdle();

  EXPECT_THAT(codes, ElementsAre(Code::kOutOfRange, Code::kFailedPrecondition, Code::kOk));
}

TEST_F(ChannelTest, EmptyHandlesBehaveLikeClosedOnes) {
  const Sender<int> sender;
  const Receiver<int> receiver;

  EXPECT_THAT(sender.Send(1), EndedAs(SendOutcome::kRejected, Code::kFailedPrecondition));
  EXPECT_THAT(receiver.Receive(), StatusIs(Code::kOutOfRange));
  EXPECT_TRUE(sender.closed() && receiver.closed() && !sender && !receiver);
  EXPECT_EQ(sender.size() + sender.capacity() + receiver.size() + receiver.capacity(), 0);
}

TEST_F(ChannelTest, TheStopOfAnActorCancelsItsWaitAndLosesNothing) {
  const Channel<int> channel;
  Status received;
  std::optional<Receipt> sent;

  ASSERT_THAT(Go(system_, [&] { received = channel.Receive().status(); }).StopAndWait(1s), IsOk());
  EXPECT_FALSE(channel.TrySend(1).ok());
  ASSERT_THAT(Go(system_, [&] { sent = channel.Send(2); }).StopAndWait(1s), IsOk());

  EXPECT_THAT(received, ReasonIs(Reason::kCancelled));
  EXPECT_THAT(sent, ::testing::Optional(EndedAs(SendOutcome::kExpired, Code::kCancelled)));
  EXPECT_THAT(Drain(channel), IsEmpty());
}

TEST_F(ChannelTest, CarriesMoveOnlyTypesAndDestroysWhatIsLeft) {
  struct alignas(64) Job {
    explicit Job(std::shared_ptr<int> of) : token(std::move(of)) {}
    std::shared_ptr<int> token;
    std::vector<std::unique_ptr<int>> parts;
  };
  const auto token = std::make_shared<int>(7);
  {
    const Channel<Job> channel(2);
    channel.Send(Job(token));
    channel.Send(Job(token));
    Job refused(token);

    EXPECT_FALSE(channel.TrySend(std::move(refused)).ok());

    EXPECT_EQ(refused.token, token);  // NOLINT(bugprone-use-after-move): that is the promise
    EXPECT_EQ(channel.Receive()->token, token);
    EXPECT_EQ(token.use_count(), 3);
  }
  EXPECT_EQ(token.use_count(), 1);
}

TEST_F(ChannelTest, AValueMayHoldAHandleOfItsOwnChannel) {
  struct Request {
    Sender<Request> again;
  };
  auto [sender, receiver] = MakeChannel<Request>(1);

  sender.Send(Request{sender});
  receiver = {};

  EXPECT_TRUE(sender.closed());
}

TEST_F(SelectTest, EachReadyCaseHasTheSameChance) {
  const Channel<int> first(1);
  const Channel<int> never;
  const Channel<int> roomy(10'000);
  std::array<int, 4> chosen{};

  for (int i = 0; i < 3000; ++i) {
    first.TrySend(i);
    ++chosen.at(
        Select(OnReceive(first), OnReceive(never), OnSend(roomy, i), OnTimeout(0s)).value());
  }

  const auto third = ::testing::AllOf(::testing::Gt(900), ::testing::Lt(1100));
  EXPECT_THAT(chosen, ElementsAre(third, 0, third, third));
  EXPECT_EQ(roomy.size(), chosen[2]);
}

// The second case of a channel finds it locked by the first, as if another thread held the lock.
TEST_F(SelectTest, ALockedChannelHasTheSameChance) {
  const Channel<int> roomy(10'000);
  const Channel<int> other(10'000);
  std::array<int, 3> chosen{};

  for (int i = 0; i < 6000; ++i) {
    ++chosen.at(Select(OnReceive(roomy), OnSend(roomy, i), OnSend(other, i)).value());
    roomy.TryReceive();
  }

  const auto half = ::testing::AllOf(::testing::Gt(2850), ::testing::Lt(3150));
  EXPECT_THAT(chosen, ElementsAre(0, half, half));
}

TEST_F(SelectTest, OnlyTheChosenCaseTakesOrSendsAValue) {
  const Channel<int> first;
  const Channel<int> second;
  const Channel<std::unique_ptr<int>> out;
  auto kept = std::make_unique<int>(5);
  int got = 0;
  Go(system_, [&] {
    const auto take = [&](const StatusOr<int>& value) { got = value.value(); };
    EXPECT_THAT(
        Select(OnReceive(first, take), OnReceive(second, take), OnSend(out, std::move(kept))),
        IsOkAndHolds(1));
  });

  EXPECT_TRUE(second.TrySend(2).accepted());
  EXPECT_FALSE(first.TrySend(1).ok());
  EXPECT_FALSE(out.TryReceive().has_value());
  system_.RunUntilIdle();

  EXPECT_EQ(got, 2);
  EXPECT_NE(kept, nullptr);
}

TEST_F(SelectTest, TwoSelectsMeetButNeverOneWithItself) {
  const Channel<int> channel;
  std::vector<size_t> chosen;
  const auto either = [&] {
    chosen.push_back(Select(OnSend(channel, 1), OnReceive(channel)).value());
  };

  Go(system_, either);
  EXPECT_THAT(chosen, IsEmpty());
  Go(system_, either);

  EXPECT_THAT(chosen, ::testing::UnorderedElementsAre(0, 1));
}

TEST_F(SelectTest, TheEarliestTimerWinsAndOtherwiseNeverWaits) {
  const Channel<int> channel;
  const Time began = system_.clock().Now();

  EXPECT_THAT(Select(OnReceive(channel), OnTimeout(1h), Otherwise()), IsOkAndHolds(2));
  EXPECT_THAT(Select(OnReceive(channel), OnTimeout(3s), OnDeadline(began + 2s)), IsOkAndHolds(2));
  EXPECT_THAT(Select(OnTimeout(Duration::max()), OnTimeout(1s)), IsOkAndHolds(1));

  EXPECT_EQ(system_.clock().Now() - began, 3s);
}

TEST_F(SelectTest, AClosedChannelIsReady) {
  const Channel<int> channel;
  Status received;
  Status sent;
  Go(system_, [&] {
    Select(OnReceive(channel, [&](const StatusOr<int>& value) {
      received = value.status();
    })).IgnoreError();
  });

  channel.Close();
  system_.RunUntilIdle();
  Select(OnSend(channel, 1, [&](const Receipt& receipt) {
    sent = receipt.status();
  })).IgnoreError();

  EXPECT_THAT(received, StatusIs(Code::kOutOfRange));
  EXPECT_THAT(sent, StatusIs(Code::kFailedPrecondition));
}

TEST_F(SelectTest, StopTokensEndTheWait) {
  const Channel<int> channel;
  std::stop_source source;
  std::vector<StatusOr<size_t>> results;
  Go(system_,
     [&] { results.push_back(Select(OnReceive(channel), OnStopRequest(source.get_token()))); });
  const Ref<JobApi> with_token = StartWithContext(system_, [&](Context& context) {
    results.push_back(Select(OnStopRequest(context.stop_token()), OnReceive(channel)));
  });
  const Ref<JobApi> without = Go(system_, [&] { results.push_back(Select(OnReceive(channel))); });

  source.request_stop();
  system_.RunUntilIdle();
  ASSERT_THAT(with_token.StopAndWait(1ms), IsOk());
  ASSERT_THAT(without.StopAndWait(1ms), IsOk());

  EXPECT_THAT(results, ElementsAre(IsOkAndHolds(1), IsOkAndHolds(0), StatusIs(Code::kCancelled)));
}

TEST_F(SelectTest, TheTokenOfAnActorAlsoReportsTheDeadlineOfItsAsk) {
  const Channel<int> channel;
  bool ended = false;
  const Job job{[&](Context& context) {
    ended = Select(OnReceive(channel), OnStopRequest(context.stop_token())).value() == 1;
  }};

  Go(system_, [] {}).Ask(job, 1s).IgnoreError();
  system_.RunFor(kSelectPollEvery);

  EXPECT_TRUE(ended);
}

TEST_F(SelectTest, CasesMayComeInAContainerOrBeLeftOut) {
  const std::vector<Channel<int>> channels(20);
  std::vector<decltype(OnReceive(channels[0]))> cases;
  cases.reserve(channels.size());
  for (const Channel<int>& channel : channels) cases.push_back(OnReceive(channel));
  Go(system_, [&] { channels[17].Send(1); });
  const Receiver<int> empty;

  EXPECT_THAT(Select(OnTimeout(0s).If(false), cases), IsOkAndHolds(18));
  EXPECT_THAT(Select(OnReceive(empty), Otherwise().If(false)), StatusIs(Code::kInvalidArgument));
  system_.RunUntilIdle();
}

// Senders and receivers use plain calls and Selects with timeouts, and some are stopped midway.
TEST(SelectScheduleTest, EachAcceptedValueIsReceivedExactlyOnce) {
  for (uint64_t seed = 1; seed <= 300; ++seed) {
    StepSystem system({.seed = seed, .system = {.logger = &NullLogger()}});
    const std::unique_ptr<Random> random = SeededRandom(seed);
    const std::array<Channel<int>, 2> channels{Channel<int>(seed % 2), Channel<int>(seed % 3)};
    std::vector<int> accepted;
    std::vector<int> received;
    int next = 0;
    const auto take = [&](const StatusOr<int>& value) {
      if (value.ok()) received.push_back(*value);
    };
    const auto act = [&](Context&) {
      for (int i = 0; i < 20; ++i) {
        const int value = next++;
        const auto note = [&](const Receipt& receipt) {
          if (receipt.accepted()) accepted.push_back(value);
        };
        const Channel<int>& one = channels[random->Below(2)];
        const Channel<int>& other = channels[random->Below(2)];
        const Duration timeout = 1ms * (1 + random->Below(3));
        const uint64_t kind = random->Below(4);
        if (kind == 0) note(one.Send(value, timeout));
        if (kind == 1) take(one.Receive(timeout));
        if (kind < 2) continue;
        Select(OnSend(one, value, note), OnReceive(other, take), OnTimeout(timeout)).IgnoreError();
      }
    };
    std::vector<Ref<JobApi>> actors(5);
    for (Ref<JobApi>& actor : actors) actor = StartWithContext(system, act);
    for (uint64_t steps = random->Below(100); steps > 0; --steps) system.Step();
    actors[0].Stop();
    system.RunFor(1s);

    for (const Channel<int>& channel : channels)
      std::ranges::copy(Drain(channel), std::back_inserter(received));
    std::ranges::sort(accepted);
    std::ranges::sort(received);
    ASSERT_GT(accepted.size(), 10);
    ASSERT_EQ(received, accepted);
    ASSERT_EQ(system.Parked(), "");
  }
}

}  // namespace
}  // namespace quern::testing
