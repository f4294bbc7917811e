// A reliable message that was accepted is handled, however slow its recipient is.

#include <numeric>

#include "quern/gossip/limits.h"
#include "quern/gossip/v1/messaging.pb.h"
#include "sim_gossip.h"

namespace quern::gossip::back_pressure {

using namespace std::chrono_literals;

struct Chunk {
  int number = 0;
  std::string bytes = std::string(512 << 10, 'x');
};

// Member 0 reads its inbox only when a test tells it to.
class GossipBackPressureTest : public SimGossip {
 protected:
  // Sends until the answer is to back off, and returns how many messages were accepted.
  int Flood(const std::function<Status(const Chunk&)>& send) {
    for (int accepted = 0; accepted < 100; ++accepted) {
      if (const Status sent = send({.number = accepted}); !sent.ok()) {
        EXPECT_THAT(sent, StatusIs(Code::kResourceExhausted, HasSubstr("has not handled")));
        return accepted;
      }
      Run(100ms);
    }
    ADD_FAILURE() << "the sender was never held";
    return 0;
  }
  int FloodFrom(size_t sender) {
    return Flood([&](const Chunk& chunk) { return at(sender).Send(id(0), chunk); });
  }

  std::vector<int> ReadAll() {
    std::vector<int> numbers;
    for (auto got = at(0).Receive(1s); got.ok(); got = at(0).Receive(1s))
      numbers.push_back(got->payload().As<Chunk>().value().number);
    return numbers;
  }
  static std::vector<int> UpTo(int count) {
    std::vector<int> numbers(count);
    std::iota(numbers.begin(), numbers.end(), 0);
    return numbers;
  }
};

TEST_F(GossipBackPressureTest, ASenderIsHeldUntilItsMessagesAreRead) {
  Form(2, {.inbox = true});

  const int accepted = FloodFrom(1);
  Run(3 * limits::kHoldMax);

  EXPECT_THAT(at(1).Send(id(0), Chunk{}), StatusIs(Code::kResourceExhausted));
  EXPECT_THAT(at(1).SendToMany(kAllPeers, Chunk{}).value().at(0).outcome,
              StatusIs(Code::kResourceExhausted));
  EXPECT_EQ(ReadAll(), UpTo(accepted));
  EXPECT_THAT(at(1).Send(id(0), Chunk{}), IsOk());
}

TEST_F(GossipBackPressureTest, AMemberHoldsWhatItSendsToItself) {
  Form(2, {.inbox = true});

  const int accepted = FloodFrom(0);

  EXPECT_EQ(ReadAll(), UpTo(accepted));
}

TEST_F(GossipBackPressureTest, OneSlowMemberOfATreeHoldsBroadcastsUnlessItIsLeftOut) {
  Form(limits::kDirectMembersMax + 2, {.inbox = true});
  for (size_t i = 1; i < limits::kDirectMembersMax + 2; ++i) at(i).On<Chunk>([](const Chunk&) {});

  const int accepted = Flood([&](const Chunk& chunk) { return at(9).Broadcast(chunk); });

  EXPECT_THAT(at(9).Broadcast(Chunk{}, {.except = {id(0)}}), IsOk());
  EXPECT_EQ(ReadAll(), UpTo(accepted));
}

TEST_F(GossipBackPressureTest, AHoldStopsNoOtherTypeRequestOrSender) {
  Form(3, {.inbox = true});
  int handled = 0;
  at(0).On<int>([&](int) { ++handled; });

  FloodFrom(1);

  EXPECT_THAT(at(1).Send(id(0), 1), IsOk());
  EXPECT_THAT(at(1).Request(id(0), 2), IsOk());
  EXPECT_THAT(at(1).Request(id(0), Chunk{}), StatusIs(Code::kResourceExhausted));
  EXPECT_THAT(at(1).Send(id(2), Chunk{}), IsOk());
  EXPECT_THAT(at(2).Send(id(0), Chunk{}), IsOk());
  EXPECT_EQ(handled, 2);
}

TEST_F(GossipBackPressureTest, ABurstBeforeTheHoldArrivesIsKept) {
  Form(2, {.inbox = true});
  int accepted = 0;

  for (int round = 0; round < 200; ++round) {
    while (at(1).Send(id(0), Chunk{.number = accepted}).ok()) ++accepted;
    Run(1ms);
  }

  EXPECT_GT(accepted, 32);
  EXPECT_EQ(ReadAll(), UpTo(accepted));
}

TEST_F(GossipBackPressureTest, TheHoldOfALostMemberEnds) {
  Form(3, {.inbox = true});
  FloodFrom(1);
  EXPECT_THAT(at(1).Broadcast(Chunk{}), StatusIs(Code::kResourceExhausted));

  at(0).Halt();
  Run(limits::kHoldMax);

  EXPECT_THAT(at(1).Broadcast(Chunk{}), IsOk());
}

TEST_F(GossipBackPressureTest, MessagesBeforeTheHandlerIsSetAreKept) {
  AddJoined();
  AddJoined();
  int handled = 0;

  for (int i = 0; i < 24; ++i) EXPECT_THAT(at(1).Send(id(0), Chunk{}), IsOk());
  Run(limits::kEarlyMessageWait / 2);
  at(0).On<Chunk>([&](const Chunk&) { ++handled; });
  Run(5s);

  EXPECT_EQ(handled, 24);
}

TEST_F(GossipBackPressureTest, UnreliableMessagesAreDroppedAndCounted) {
  Form(2, {.inbox = true});
  const int accepted = FloodFrom(1);

  EXPECT_THAT(at(1).Send(id(0), Chunk{}, {.reliable = false}), IsOk());
  Run(1s);

  EXPECT_EQ(Problems(0, "queue_full"), 1);
  EXPECT_EQ(ReadAll(), UpTo(accepted));
}

TEST_F(GossipBackPressureTest, ASenderThatIgnoresHoldsCannotFillTheMemory) {
  Form(2, {.inbox = true});
  v1::Letter letter;
  letter.set_type("string");
  letter.set_body(std::string(2 << 20, 'x'));
  const std::string bytes = letter.SerializeAsString();

  for (size_t sent = 0; sent <= limits::kAllQueuesBytesMax; sent += bytes.size()) {
    ASSERT_THAT(carrier(1).SendReliable(carrier(0).self(), Channel::kMessaging, bytes), IsOk());
    Run(100ms);
  }

  EXPECT_EQ(Problems(0, "queue_full"), 1);
}

}  // namespace quern::gossip::back_pressure
