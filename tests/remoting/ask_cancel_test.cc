// Asks that were given up, on a connection and between two networks.

#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "recording_actions.h"
#include "sim_cluster.h"

namespace quern::remoting {
namespace {

using ::testing::ElementsAre;
using ::testing::SizeIs;
using namespace std::chrono_literals;

TEST(AskCancelTest, CancelsArriveInOrderWithTheMessages) {
  OpenPair pair;
  UserMessage one = Letter("one");
  UserMessage two = Letter("two");
  BatchEncoder& encoder = pair.a.connection.encoder();

  ASSERT_TRUE(AddUser(encoder, 4, one, pair.a.now).ok());
  encoder.AddCancel(4);
  ASSERT_TRUE(AddUser(encoder, 5, two, pair.a.now).ok());
  pair.a.connection.Flush();
  encoder.AddCancel(5);
  pair.a.connection.Flush();
  Exchange(pair.a, pair.b);

  EXPECT_THAT(pair.b.actions.log, ElementsAre("user 4 one", "cancel 4", "user 5 two", "cancel 5"));
}

TEST(AskCancelTest, ManyCancelsAreSentInSeveralFrames) {
  constexpr uint64_t kCancels = 100000;
  OpenPair pair;
  for (uint64_t id = 1; id <= kCancels; ++id) pair.a.connection.encoder().AddCancel(id);
  pair.a.connection.Flush();

  EXPECT_LT(ReadFrameHeader(pair.a.actions.sent).bytes, 2 * limits::kBatchBytesSoft);
  Exchange(pair.a, pair.b);
  EXPECT_THAT(pair.b.actions.log, SizeIs(kCancels));
  EXPECT_EQ(pair.b.actions.log.back(), "cancel 100000");
}

// Counts how often the peer has given up.
struct CountingAsker : RemoteAsker {
  void GiveUp() override { ++given_up; }
  int given_up = 0;
};

UserMessage NumberedLetter(uint64_t number, Time deadline) {
  UserMessage message = Letter("numbered", deadline);
  message.number = number;
  return message;
}

TEST(AskCancelTest, ACancelledAskEndsAtThePeer) {
  auto [cluster, a, b] = TwoPeers();
  const auto asker = std::make_shared<CountingAsker>();
  std::vector<NetworkHandler::ReplyUser> kept;
  b.on_user = [&](const NodeIdentity&, UserMessage& message, NetworkHandler::ReplyUser& reply) {
    *message.asker = asker;
    kept.push_back(std::move(reply));
  };
  Outcome outcome;
  a.network->Ask(b.address(), NumberedLetter(5, cluster.time.Now() + 10s), outcome.Take());
  cluster.time.RunFor(1s);

  a.network->CancelAsk(5);
  a.network->CancelAsk(5);
  cluster.time.RunFor(1s);
  EXPECT_EQ(asker->given_up, 1);
  kept.at(0)(UserReply{.status = {}, .body = "too late"});
  cluster.time.RunFor(20s);

  EXPECT_EQ(outcome.count, 0) << "neither a reply nor a timeout is reported";
}

TEST(AskCancelTest, ACancelledAskThatIsStillQueuedIsNotSent) {
  auto [cluster, a, b] = TwoPeers();
  Outcome outcome;
  a.network->Ask(b.address(), NumberedLetter(5, cluster.time.Now() + 10s), outcome.Take());
  a.network->CancelAsk(5);
  a.network->Tell(b.address(), Letter("next"));
  cluster.time.RunFor(1s);

  EXPECT_THAT(b.bodies(), ElementsAre("next"));
  EXPECT_EQ(outcome.count, 0);
}

TEST(AskCancelTest, ACancelForAnAnsweredOrUnknownAskHasNoEffect) {
  auto [cluster, a, b] = TwoPeers();
  const auto asker = std::make_shared<CountingAsker>();
  b.on_user = [&](const NodeIdentity&, UserMessage& message, NetworkHandler::ReplyUser& reply) {
    *message.asker = asker;
    reply(UserReply{.status = {}, .body = "at once"});
  };
  Outcome first;
  Outcome second;
  a.network->Ask(b.address(), NumberedLetter(5, cluster.time.Now() + 10s), first.Take());
  cluster.time.RunFor(1s);

  for (uint64_t number = 0; number < 1000; ++number) a.network->CancelAsk(number);
  cluster.time.RunFor(1s);
  a.network->Ask(b.address(), NumberedLetter(6, cluster.time.Now() + 10s), second.Take());
  cluster.time.RunFor(1s);

  EXPECT_EQ(first.reply.body, "at once");
  EXPECT_EQ(second.reply.body, "at once");
  EXPECT_EQ(asker->given_up, 0);
}

}  // namespace
}  // namespace quern::remoting
