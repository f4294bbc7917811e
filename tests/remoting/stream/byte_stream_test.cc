#include "quern/remoting/byte_stream.h"

#include "stream/chunk_queue.h"
#include "stream/message_reader.h"
#include "stream_test_kit.h"

namespace quern::remoting {
namespace {

using namespace std::literals;
using enum absl::StatusCode;
using ::testing::ElementsAre;
using ::testing::EndsWith;
using ::testing::StartsWith;

using ByteStreamTest = StreamFixture;

struct Order {
  static constexpr std::string_view kQuernName = "shop.Order";
  std::string item;
};

void Destroy(ByteStream& stream) { const ByteStream last = std::move(stream); }

// Writes until the stream has taken nothing for a second, and returns the number of bytes.
size_t Fill(ByteStream& stream) {
  const std::string block(100'000, 'x');
  stream.SetWriteDeadline(1s);
  size_t total = 0;
  while (const size_t count = stream.WriteSome(block).value_or(0)) total += count;
  return total;
}

TEST_F(ByteStreamTest, EachDirectionEndsByItself) {
  auto [near, far] = Connect();

  EXPECT_EQ(near.Write("question"), Status());
  near.CloseWrite();
  EXPECT_EQ(ReadAll(far), "question|end");
  EXPECT_EQ(far.Write("answer"), Status());
  far.CloseWrite();

  EXPECT_EQ(ReadAll(near), "answer|end");
  EXPECT_EQ(near.Write("more").code(), kFailedPrecondition);
  EXPECT_EQ(far.ends().peer + " " + far.ends().peer_address + " " + far.ends().local_address,
            "a there here");
}

TEST_F(ByteStreamTest, TheWriterWaitsForTheReader) {
  auto [near, far] = Connect({.window_bytes = 4096});
  std::string buffer(3000, '\0');

  EXPECT_EQ(Fill(far), 4096u);
  EXPECT_EQ(near.ReadSome(buffer).value(), 3000u);
  EXPECT_EQ(Fill(far), 3000u);
}

TEST_F(ByteStreamTest, ACongestedLinkStopsTheWriterWithinALargeWindow) {
  auto [near, far] = Connect({.window_bytes = limits::kStreamWindowBytesMax});
  accepted_[0].unsent = limits::kStreamUnsentBytesMax;
  EXPECT_EQ(Fill(far), limits::kStreamQueuedBytesMax);

  accepted_[0].unsent = 0;
  accepted_[0].events->OnWritable();

  EXPECT_EQ(accepted_[0].data_frames.size(), 1u) << "one frame per turn";
  Settle();
  EXPECT_EQ(accepted_[0].data_frames.size() * limits::kStreamDataBytesMax,
            limits::kStreamQueuedBytesMax);
}

TEST_F(ByteStreamTest, SmallWritesShareAFrame) {
  auto [near, far] = Connect();

  for (int i = 0; i < 1000; ++i) ASSERT_EQ(near.Write("line\n"), Status());
  Settle();

  EXPECT_EQ(dialled_[0].data_frames.size(), 1u);
}

TEST_F(ByteStreamTest, BytesArriveAfterTheWriterIsDestroyedOrDetached) {
  auto [near, far] = Connect();
  auto [other_near, other_far] = Connect();
  const std::string text = Numbers(400'000);

  ASSERT_EQ(near.Write(text), Status());
  near.CloseWrite();
  Destroy(near);
  EXPECT_TRUE(ReadAll(far) == text + "|end");

  ASSERT_EQ(other_near.Write(text), Status());
  other_near.CloseWrite();
  a_.Detach();
  EXPECT_TRUE(ReadAll(other_far) == text + "|end");
}

TEST_F(ByteStreamTest, AnAbandonedStreamIsAnError) {
  auto [near, far] = Connect();

  ASSERT_EQ(near.Write("half"), Status());
  Destroy(near);

  EXPECT_EQ(ReadAll(far),
            "half|ABORTED: stream \"files\" from a: the peer has closed it before the end");
  EXPECT_EQ(far.Write("x").code(), kAborted);
}

TEST_F(ByteStreamTest, ACutStreamIsAnErrorAtBothEnds) {
  auto [near, far] = Connect();
  ASSERT_EQ(near.Write("half"), Status());
  Settle();

  dialled_[0].Cut();

  EXPECT_EQ(near.Finish().ToString(),
            "ABORTED: stream \"files\" to b:1: the connection was lost: reset");
  EXPECT_THAT(ReadAll(far), StartsWith("half|ABORTED"));
}

TEST_F(ByteStreamTest, AbortEndsAWaitAndGivesThePeerItsReason) {
  Ends ends = Connect();
  const std::string reason = Numbers(limits::kStreamReasonBytesMax);
  executor_->PostAfter(1s, [&] { ends.near.Abort(reason + " and more"); });

  EXPECT_THAT(ReadAll(ends.near), StartsWith("|CANCELLED"));
  ends.near.CloseWrite();

  EXPECT_THAT(ReadAll(ends.far), EndsWith("the peer has aborted it: " + reason));
}

TEST_F(ByteStreamTest, AViolationOfTheProtocolIsDataLoss) {
  auto [near, far] = Connect();

  EXPECT_EQ(dialled_[0].events->OnFrame("?"), CloseReason::kMalformedFrame);

  EXPECT_THAT(ReadAll(near), StartsWith("|DATA_LOSS"));
}

TEST_F(ByteStreamTest, FinishWaitsUntilThePeerHasReadEverything) {
  auto [near, far] = Connect();
  ASSERT_EQ(near.Write("all"), Status());
  near.SetWriteDeadline(1s);

  EXPECT_EQ(near.Finish().code(), kDeadlineExceeded);
  EXPECT_EQ(ReadAll(far), "all|end");
  near.SetWriteDeadline(Duration::max());
  EXPECT_EQ(near.Finish(), Status());
}

TEST_F(ByteStreamTest, FinishFailsIfThePeerClosesWithBytesUnread) {
  for (const size_t read : {2, 3}) {
    auto [near, far] = Connect();
    std::string buffer(read, '\0');
    ASSERT_EQ(near.Write("all"), Status());

    ASSERT_EQ(far.ReadSome(buffer).value(), read);
    Destroy(far);

    EXPECT_EQ(near.Finish().code(), read == 3 ? kOk : kAborted);
  }
}

TEST_F(ByteStreamTest, FinishFailsAfterAWriteThatThePeerHasMissed) {
  auto [near, far] = Connect();
  std::string buffer(3, '\0');
  ASSERT_EQ(near.Write("all"), Status());
  ASSERT_EQ(far.ReadSome(buffer).value(), 3);
  Destroy(far);
  time_.RunFor(1s);

  const Status refused = near.Write("more");

  EXPECT_EQ(refused.code(), kAborted);
  EXPECT_EQ(near.Finish(), refused);
}

TEST_F(ByteStreamTest, ADeadlineAlsoEndsAReadThatIsWaiting) {
  Ends ends = Connect();
  const Time begin = time_.Now();
  executor_->PostAfter(1s, [&] { ends.near.SetReadDeadline(2s); });

  EXPECT_THAT(ReadAll(ends.near), EndsWith("the read deadline has passed"));

  EXPECT_EQ(time_.Now() - begin, 3s);
  EXPECT_EQ(ends.near.Write("the other direction"), Status());
}

TEST_F(ByteStreamTest, AnInterruptedWriteCannotEndCleanly) {
  auto [near, far] = Connect({.window_bytes = 1024});
  far.SetWriteDeadline(1s);

  EXPECT_EQ(far.Write(Numbers(1025)).code(), kDeadlineExceeded);
  far.CloseWrite();

  EXPECT_THAT(ReadAll(near), EndsWith("a write was interrupted"));
}

TEST_F(ByteStreamTest, TheListenerCompressesAsTheOpenerDoes) {
  for (const std::optional<bool> compress : {std::optional<bool>(), {true}, {false}}) {
    {
      auto [near, far] = Connect({.compress = compress});
      ASSERT_TRUE(near.Write("x").ok() && far.Write("y").ok());
    }
    Settle();
  }

  using enum Link::Compress;
  EXPECT_THAT(dialled_[0].data_frames, ElementsAre(kAsMessages, kYes, kNo));
  EXPECT_EQ(accepted_[0].data_frames, dialled_[0].data_frames);
}

TEST_F(ByteStreamTest, MessagesAndBytesAlternate) {
  auto [near, far] = Connect();
  const std::string item = Numbers(200'000);
  ASSERT_TRUE(near.Send(Order{item}).ok() && near.Send(""s).ok() && near.Write("rest").ok());
  near.CloseWrite();

  EXPECT_TRUE(far.Receive<Order>().value().value().item == item);
  EXPECT_EQ(far.Receive<std::string>().value(), "");
  EXPECT_EQ(ReadAll(far), "rest|end");
  EXPECT_EQ(far.Receive<std::string>().value(), std::nullopt);
}

TEST_F(ByteStreamTest, AMessageOfAnotherTypeIsNamedAndStays) {
  auto [near, far] = Connect();
  ASSERT_EQ(near.Send(Order{"tea"}), Status());

  EXPECT_THAT(far.Receive<std::string>().status().ToString(),
              EndsWith("the next message is shop.Order, not string"));

  EXPECT_THAT(ReadAll(far), StartsWith("|FAILED_PRECONDITION"));
  EXPECT_EQ(far.NextType().value(), "shop.Order");
  EXPECT_EQ(far.Receive<Order>().value().value().item, "tea");
}

TEST_F(ByteStreamTest, ABareIntegerThatDoesNotFitAnotherSignIsRefusedAndStays) {
  auto [near, far] = Connect();
  for (const Status& sent : {near.Send(-5), near.Send(UINT64_MAX), near.Send(uint64_t{5})})
    ASSERT_EQ(sent, Status());

  EXPECT_TRUE(absl::IsDataLoss(far.Receive<uint64_t>().status()));
  EXPECT_EQ(far.Receive<int64_t>().value(), -5);
  EXPECT_EQ(far.NextType().value(), Codec<uint64_t>::kName);
  EXPECT_TRUE(absl::IsDataLoss(far.Receive<int64_t>().status()));
  EXPECT_EQ(far.Receive<uint64_t>().value(), UINT64_MAX);
  EXPECT_EQ(far.Receive<int64_t>().value(), 5);
}

TEST_F(ByteStreamTest, AMessageSurvivesADeadlineAtEachByte) {
  auto [near, far] = Connect();

  for (const char byte : MessageHead("string", 3) + "tea") {
    far.SetReadDeadline(1s);
    ASSERT_EQ(far.Receive<std::string>().status().code(), kDeadlineExceeded);
    ASSERT_EQ(near.Write({&byte, 1}), Status());
  }

  far.SetReadDeadline(1s);
  EXPECT_EQ(far.Receive<std::string>().value(), "tea");
}

TEST_F(ByteStreamTest, BytesThatAreNoWholeMessageAreDataLoss) {
  for (const std::string& bytes :
       {"plain text"s, "\xF5"s, MessageHead("int64", 8) + "cut", MessageHead("int64", 1) + "1"}) {
    auto [near, far] = Connect();
    ASSERT_EQ(near.Write(bytes), Status());
    near.CloseWrite();

    EXPECT_EQ(far.Receive<int64_t>().status().code(), kDataLoss) << bytes;
  }
}

TEST_F(ByteStreamTest, BothSidesRefuseAMessageBeyondTheirLimit) {
  auto [near, far] = Connect({.message_bytes_max = 3});
  ASSERT_EQ(far.Send("four"s), Status());

  EXPECT_EQ(ReasonOf(near.Receive<std::string>().status()), Reason::kMessageTooLarge);
  EXPECT_EQ(ReasonOf(near.Send("four"s)), Reason::kMessageTooLarge);
  EXPECT_EQ(near.Send("two"s), Status());
  EXPECT_EQ(far.Receive<std::string>().value(), "two");
}

TEST(ChunkQueueTest, MemoryStaysNearTheBytesForChunksOfAnySize) {
  for (const size_t size : {1, 257, 20'000, 32'769, 65'536}) {
    BufferPool buffers;
    ChunkQueue queue(buffers);
    while (queue.bytes() < 300'000) queue.Push(std::move(buffers.Take(size).append(size, 'x')));
    const size_t bytes = queue.bytes();

    size_t capacity = 0;
    while (!queue.empty()) capacity += queue.Pop().capacity();

    EXPECT_LE(capacity, 2 * bytes) << size;
  }
}

}  // namespace
}  // namespace quern::remoting
