// A peer of a version without credits, chunks, further lanes and compression.

#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/remoting/compressor.h"
#include "recording_actions.h"
#include "sim_cluster.h"

namespace quern::remoting {
namespace {

using ::testing::ElementsAre;
using namespace std::chrono_literals;

// Answers a dial with a Hello that has no features, and keeps what it receives.
struct OlderPeer final : StreamEvents {
  explicit OlderPeer(SimCluster& cluster)
      : executor(cluster.time.NewExecutor()), transport(cluster.net.NewTransport("x", *executor)) {
    listener = transport
                   ->Listen("127.0.0.1:0",
                            [this](std::unique_ptr<Stream> stream) {
                              stream->Write(HelloFrame(GoodHello()));
                              streams.push_back(std::move(stream));
                              return this;
                            })
                   .value();
  }

  void OnBytes(std::string_view bytes) override { received.append(bytes); }
  void OnWritable() override {}
  void OnEnd(StreamEnd) override {}

  // Parses with the generated code, as that version does. Fails for a frame that it does not know.
  std::vector<size_t> BodySizes() const {
    std::vector<size_t> sizes;
    for (std::string_view left = received; !left.empty();) {
      const FrameHeader header = ReadFrameHeader(left);
      EXPECT_TRUE(header.type <= FrameType::kPong && header.flags == 0 && header.lane == kUserLane);
      wire::v1::UserBatch batch;
      const std::string body(left.substr(kFrameHeaderBytes, header.bytes - kFrameHeaderBytes));
      EXPECT_TRUE(header.type != FrameType::kUserBatch || batch.ParseFromString(body));
      for (const auto& message : batch.messages()) sizes.push_back(message.body().size());
      left.remove_prefix(header.bytes);
    }
    return sizes;
  }

  const std::unique_ptr<testing::VirtualExecutor> executor;
  const std::unique_ptr<Transport> transport;
  std::unique_ptr<Listener> listener;
  std::vector<std::unique_ptr<Stream>> streams;
  std::string received;
};

class OlderPeerTest : public ::testing::Test {
 protected:
  TellResult Tell(int key, size_t bytes) {
    UserMessage message = Letter(std::string(bytes, 'x'));
    message.grain.key = std::to_string(key);
    const TellResult result = node_.network->Tell(address_, std::move(message));
    cluster_.time.RunFor(10ms);
    return result;
  }

  SimCluster cluster_{1};
  SimPeer& node_ = cluster_.Add("a", [](Network::Options& options) {
    options.wire = {.compression = BuiltInCompressors().empty() ? "none" : "zstd",
                    .user_lanes = 4,
                    .message_bytes_max = 16 << 20,
                    .receiver_messages_max = 16};
  });
  OlderPeer peer_{cluster_};
  const PeerAddress address_{peer_.listener->bound_address(), {}};
};

TEST_F(OlderPeerTest, GetsPlainFramesOnOneConnection) {
  for (int key = 0; key < 4; ++key) Tell(key, 5000);
  Tell(0, 1 << 20);

  EXPECT_THAT(peer_.BodySizes(), ElementsAre(5000, 5000, 5000, 5000, 1 << 20));
  EXPECT_EQ(peer_.streams.size(), 1u);
}

TEST_F(OlderPeerTest, IsNotExpectedToReturnCredits) {
  for (int i = 0; i < 100; ++i) ASSERT_EQ(Tell(0, 1), TellResult::kAccepted);

  EXPECT_FALSE(node_.network->HasUndeliveredMessages());
}

TEST_F(OlderPeerTest, AMessageBeyondItsFramesIsReportedAndTheNextOneArrives) {
  Tell(0, 5 << 20);
  Tell(0, 1);

  EXPECT_THAT(peer_.BodySizes(), ElementsAre(1));
  ASSERT_EQ(node_.unsure.size(), 1u);
  EXPECT_THAT(node_.unsure[0].why, ::testing::HasSubstr("does not fit into the peer's frames"));
}

}  // namespace
}  // namespace quern::remoting
