// Streams on the links of real Networks, over the simulated transport.

#include "../sim_cluster.h"
#include "quern/remoting/compressor.h"
#include "stream_test_kit.h"

namespace quern::remoting {
namespace {

using namespace std::literals;
using ::testing::StartsWith;

struct StreamingPeer {
  StreamingPeer(SimCluster& cluster, const std::string& name)
      : peer(cluster.Add(name)), streams(InVirtualTime(cluster.time)) {
    streams.Attach({*peer.network->links(), peer.identity, *peer.executor, *peer.transport});
  }
  ~StreamingPeer() { streams.Detach(); }

  SimPeer& peer;
  Streams streams;
};

class StreamNetworkTest : public ::testing::Test {
 protected:
  // Sends `text` from a to b, and returns ReadAll() of b. `during` runs after `delay`.
  std::string Transfer(
      std::string_view text, const StreamOptions& options = {}, Duration delay = {},
      const std::function<void()>& during = [] {}) {
    ByteStream near = a_.streams.Open(b_.peer.address(), "files", options).value();
    ByteStream far = listener_.Accept().value();
    const auto program = cluster_.time.NewExecutor();
    const std::function<void()> write = [&] {
      while (!text.empty()) {
        const auto count = near.TryWrite(text);
        if (!count.has_value()) return near.WhenWritable([&] { program->Post(write); });
        if (!count->ok()) return;
        text.remove_prefix(**count);
      }
      near.CloseWrite();
    };
    program->Post(write);
    program->PostAfter(delay, during);
    std::string result = ReadAll(far);
    near.WhenWritable(nullptr);
    return result;
  }

  SimCluster cluster_{16};
  StreamingPeer a_{cluster_, "a"};
  StreamingPeer b_{cluster_, "b"};
  StreamListener listener_ = b_.streams.Listen("files", {.window_bytes = 100'000}).value();
  const std::string text_ = Numbers(500'000);
};

TEST_F(StreamNetworkTest, AStreamIsWholeOrAnErrorUnderSplitsAndResets) {
  cluster_.net.SplitWrites(true);
  int whole = 0;
  int cut = 0;

  for (Duration delay = 0us; delay < 1500us; delay += 25us) {
    const std::string result = Transfer(text_, {.compress = delay % 50us == 0us}, delay,
                                        [&] { cluster_.net.Reset("a", "b"); });
    const size_t bytes = result.find('|');
    ASSERT_TRUE(text_.starts_with(result.substr(0, bytes)));
    const bool ended = result.ends_with("|end");
    ASSERT_TRUE(!ended || bytes == text_.size());
    ++(ended ? whole : cut);
  }

  EXPECT_GT(whole, 5);
  EXPECT_GT(cut, 5);
}

TEST_F(StreamNetworkTest, APartitionEndsAStream) {
  const std::string result = Transfer(text_, {}, 120us, [&] { cluster_.net.CutBoth("a", "b"); });

  EXPECT_THAT(result.substr(result.find('|')), StartsWith("|ABORTED"));
}

TEST_F(StreamNetworkTest, AQuietStreamStaysOpen) {
  ByteStream near = a_.streams.Open(b_.peer.any_process(), "files").value();
  cluster_.time.RunFor(5min);

  EXPECT_EQ(near.Send(int64_t{7}), Status());
  EXPECT_EQ(listener_.Accept()->Receive<int64_t>().value(), 7);
}

TEST_F(StreamNetworkTest, CompressionIsChosenPerStreamOnOneConnection) {
  if (BuiltInCompressors().empty()) GTEST_SKIP() << "built without compression";
  EXPECT_TRUE(Transfer(text_) == text_ + "|end");
  EXPECT_EQ(a_.peer.network->stats().bytes_saved, 0u);
  cluster_.time.RunFor(1s);

  EXPECT_TRUE(Transfer(text_, {.compress = true}) == text_ + "|end");

  EXPECT_GT(a_.peer.network->stats().bytes_saved, text_.size() / 2);
  EXPECT_EQ(cluster_.net.streams(), 1u);
}

TEST_F(StreamNetworkTest, CompressionCanBeSwitchedWhileAStreamRuns) {
  if (BuiltInCompressors().empty()) GTEST_SKIP() << "built without compression";
  ByteStream near = a_.streams.Open(b_.peer.any_process(), "files").value();
  ByteStream far = listener_.Accept().value();
  const std::string page(20'000, 'x');
  std::string saves;

  for (const bool on : {false, true, false}) {
    const uint64_t before = a_.peer.network->stats().bytes_saved;
    near.SetCompression(on);
    ASSERT_EQ(near.Send(page), Status());
    ASSERT_TRUE(far.Receive<std::string>().value() == page);
    saves += a_.peer.network->stats().bytes_saved > before ? "yes " : "no ";
  }

  EXPECT_EQ(saves, "no yes no ");
}

}  // namespace
}  // namespace quern::remoting
