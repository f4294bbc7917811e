// A receiver gets frames that no correct sender writes.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/channel/v1/channel.pb.h"
#include "quern/channel/wire_limits.h"
#include "quern/gossip/internal/extension.h"
#include "sim_nodes.h"
#include "wire/frames.h"
#include "wire_fuzz.h"

namespace quern::channel {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre, ::testing::HasSubstr, ::testing::IsEmpty;

// The member b receives, and the test plays the sender on a.
class FramesTest : public ::testing::Test, private gossip::Receiver {
 protected:
  FramesTest() {
    nodes_.Add(/*attach=*/false).carrier->SetReceiver(kChannel, this);
    nodes_.Form(1);
    receiver_ = nodes_.at(1).channels->Receive<std::string>("x").value();
    nodes_.Run(20ms);
    const gossip::Metadata metadata = nodes_.at(1).gossip->self().metadata;
    const gossip::Metadata::Entry& listing = metadata.entries().front();
    head_.set_sender(1);
    head_.set_receiver(std::stoull(listing.key.substr(listing.key.size() - 16), nullptr, 16));
    v1::Frame open = head_;
    open.mutable_open()->set_channel("x");
    open.mutable_open()->set_type(listing.value.AsText());
    Send(open.SerializeAsString());
    Codec<std::string>::Encode("0123456789", &value_);
  }

  void Send(const std::string& bytes) {
    EXPECT_TRUE(
        nodes_.at(0).carrier->SendReliable(nodes_.at(1).carrier->self(), kChannel, bytes).ok());
    nodes_.Run(10ms);
  }

  // Sends the bytes from `offset` to `end` of the next value, which is declared with `size` bytes.
  void SendChunk(size_t offset, size_t end, std::optional<size_t> size = {}) {
    v1::Frame frame = head_;
    v1::Data& data = *frame.mutable_data();
    data.set_round(state_.round());
    data.set_before(state_.accepted());
    data.set_offset(offset);
    data.set_answer(true);
    data.add_sizes(static_cast<uint32_t>(size.value_or(value_.size())));
    data.add_sequences(1);
    data.add_redelivered(false);
    data.add_remaining_us(0);
    data.set_payload((value_ + "more").substr(offset, end - offset));
    Send(frame.SerializeAsString());
  }

  std::vector<std::string> Received() {
    std::vector<std::string> values;
    while (auto value = receiver_.TryReceive()) values.push_back(*value);
    return values;
  }

  SimNodes nodes_;
  quern::Receiver<std::string> receiver_;
  std::string value_;  // encoded
  v1::Frame head_;
  v1::State state_;

 private:
  static constexpr auto kChannel = static_cast<gossip::Channel>(gossip::ExtensionId::kChannels);

  void OnPacket(const gossip::Packet& packet) override {
    v1::Frame frame;
    ASSERT_TRUE(frame.ParseFromString(std::string(packet.bytes)));
    head_.set_token(frame.token());
    state_ = frame.state();
  }
  void OnCall(const gossip::Packet&, gossip::Respond) override {}
};

TEST_F(FramesTest, ADoubledChunkIsIgnored) {
  SendChunk(0, 4);
  SendChunk(4, 8);
  SendChunk(4, 8);
  SendChunk(8, value_.size());

  EXPECT_THAT(Received(), ElementsAre("0123456789"));
  EXPECT_EQ(state_.round(), 0);
}

TEST_F(FramesTest, ACutValueIsRequestedAgainFromItsBeginning) {
  SendChunk(0, 4);
  SendChunk(8, value_.size());
  EXPECT_THAT(Received(), IsEmpty());
  EXPECT_EQ(state_.round(), 1);
  EXPECT_EQ(state_.offset(), 0);
  EXPECT_FALSE(state_.has_rejection());

  SendChunk(0, value_.size());
  EXPECT_THAT(Received(), ElementsAre("0123456789"));
}

TEST_F(FramesTest, AValueThatIsLongerThanDeclaredIsRejected) {
  SendChunk(0, 4);
  SendChunk(4, value_.size() + 1);
  EXPECT_THAT(state_.rejection().text(), HasSubstr("declared size"));

  SendChunk(0, value_.size() + 1);
  SendChunk(0, 4, kChannelValueBytesMax + 1);

  EXPECT_EQ(state_.round(), 3);
  EXPECT_THAT(state_.rejection().text(), HasSubstr("malformed"));
  EXPECT_THAT(Received(), IsEmpty());
}

TEST_F(FramesTest, ASilentSenderIsGoneAndLaterForgotten) {
  const auto senders = [&] { return nodes_.at(1).channels->Stats().Find("x")->remote_senders; };
  nodes_.Run(1s);
  EXPECT_EQ(senders().size(), 1);

  nodes_.Run(2 * limits::kSenderSilenceMax);
  EXPECT_THAT(senders(), IsEmpty());
  nodes_.Run(limits::kSenderRetention);
  SendChunk(0, value_.size());

  EXPECT_EQ(state_.phase(), v1::State::PHASE_UNKNOWN);
  EXPECT_THAT(Received(), IsEmpty());
}

TEST_F(FramesTest, AReceiverSendsTheCauseOfItsClose) {
  receiver_.Close(absl::AbortedError("sold out"));
  nodes_.Run(10ms);

  EXPECT_EQ(state_.reason().text(), "sold out");
  EXPECT_EQ(state_.reason().close_cause(), 2);
}

TEST_F(FramesTest, AReceiverReportsTheCauseThatItsSenderNames) {
  v1::Frame frame = head_;
  frame.mutable_close()->mutable_reason()->set_close_cause(4);

  Send(frame.SerializeAsString());

  EXPECT_EQ(receiver_.close_reason().value_or(CloseReason()).cause, CloseCause::kStopped);
}

TEST(CloseFrameTest, AMissingOrUnknownCauseFollowsFromTheSideOfThePeer) {
  for (const uint32_t number : {0u, 99u, 256u + 4}) {
    v1::Frame close;
    v1::Frame state;
    close.mutable_close()->mutable_reason()->set_close_cause(number);
    state.mutable_state()->mutable_reason()->set_close_cause(number);

    EXPECT_EQ(CloseReasonIn(close, "a"), (CloseReason{CloseCause::kSenders, {}, "a"}));
    EXPECT_EQ(CloseReasonIn(state, "b"), (CloseReason{CloseCause::kReceivers, {}, "b"}));
  }
}

TEST_F(FramesTest, BytesThatAreNoFrameAreCounted) {
  Send("\xff\xff\xff");

  EXPECT_EQ(nodes_.at(1).gossip->Stats()->problems["malformed_channel_frame"], 1);
}

TEST(WireFuzzTest, RandomStepsGiveEachValueOneOutcome) {
  const std::unique_ptr<Random> random = SeededRandom(1);
  size_t accepted = 0;
  for (int run = 0; run < 500; ++run) {
    std::string input(2000, ' ');
    for (char& c : input) c = static_cast<char>(random->Next());
    accepted += FuzzWire(input);
  }

  EXPECT_GT(accepted, 100);
}

}  // namespace
}  // namespace quern::channel
