#include "network/outbox.h"

#include <chrono>
#include <memory>
#include <random>
#include <string>

#include <gtest/gtest.h>

#include "quern/testing/virtual_time.h"

namespace quern::remoting {
namespace {

using namespace std::chrono_literals;

class OutboxTest : public ::testing::Test {
 protected:
  Outbox::Push Push(const std::string& body) {
    UserMessage message{.type_name = "T", .body = body};
    return outbox_->PushUser(peer_, message, nullptr);
  }

  const PeerAddress peer_{"127.0.0.1:1", {}};
  int wake_ups_ = 0;
  testing::VirtualTime time_;
  const std::unique_ptr<testing::VirtualExecutor> executor_ = time_.NewExecutor();
  const std::shared_ptr<Outbox> outbox_ =
      std::make_shared<Outbox>(*executor_, [this] { ++wake_ups_; });
};

TEST_F(OutboxTest, OneWakeUpCoversAllMessagesUntilTheyAreTaken) {
  EXPECT_EQ(Push("a"), Outbox::Push::kAccepted);
  EXPECT_EQ(Push("b"), Outbox::Push::kAccepted);
  time_.RunFor(1ms);
  EXPECT_EQ(wake_ups_, 1);

  Outbox::Taken taken(*outbox_->buffers());
  MessageQueue messages(*outbox_->buffers());
  std::vector<OutboundAsk> asks;
  outbox_->Take(&taken);
  outbox_->TakeUser(taken.peers.at(0), 0, &messages, &asks);
  Push("c");
  time_.RunFor(1ms);

  ASSERT_EQ(taken.peers.size(), 1u);
  std::string bodies;
  for (; !messages.empty(); messages.Pop(messages.Front())) bodies += messages.Front().encoded.body;
  EXPECT_EQ(bodies, "ab");
  EXPECT_EQ(wake_ups_, 2);
}

TEST_F(OutboxTest, APeerThatIsDownRefusesMessages) {
  Outbox::Entry* entry = outbox_->Find(peer_);

  outbox_->SetDown(entry, true);
  EXPECT_EQ(Push("a"), Outbox::Push::kDown);
  outbox_->SetDown(entry, false);

  EXPECT_EQ(Push("b"), Outbox::Push::kAccepted);
}

TEST_F(OutboxTest, AClosedOutboxRefusesMessagesAndPostsNothing) {
  outbox_->Close();

  EXPECT_EQ(Push("a"), Outbox::Push::kClosed);
  UserReply reply;
  outbox_->Reply(1, 2, reply);

  EXPECT_FALSE(time_.Step());
}

// Its table counts the last messages late, and mostly decides by a bound for all receivers.
TEST(AdmissionTest, EachReceiverGetsExactlyItsLimit) {
  constexpr uint32_t kCost = 300;
  WireOptions options;
  options.receiver_messages_max = 20;
  for (const unsigned receivers : {1U, 3U, 40U}) {
    std::mt19937 random(receivers);
    uint64_t node_bytes = 0;
    Admission admission(options, node_bytes);
    std::vector<uint64_t> unhandled(receivers);
    int refused = 0;

    for (int step = 0; step < 20'000; ++step) {
      const uint64_t flow = 1 + random() % receivers;
      uint64_t& count = unhandled[flow - 1];
      if (count > 0 && random() % 15 == 0) {
        const uint64_t handled = 1 + random() % count;
        admission.Release({flow, handled, handled * kCost});
        count -= handled;
      } else {
        const bool is_admitted = admission.Admit(flow, kCost);
        ASSERT_EQ(is_admitted, count < options.receiver_messages_max) << step;
        is_admitted ? void(++count) : void(++refused);
      }
      ASSERT_EQ(admission.empty(), node_bytes == 0) << step;
    }

    EXPECT_GT(refused, 100);
  }
}

#ifdef QUERN_DCHECKS
TEST(AdmissionDeathTest, ReleasingMoreThanWasAdmittedEndsTheProgram) {
  const WireOptions options;
  uint64_t node_bytes = 0;
  Admission admission(options, node_bytes);
  ASSERT_TRUE(admission.Admit(/*flow=*/1, /*cost=*/100));

  EXPECT_DEATH(admission.Release({.flow = 1, .messages = 1, .bytes = 101}), "bug: amount");
}
#endif

}  // namespace
}  // namespace quern::remoting
