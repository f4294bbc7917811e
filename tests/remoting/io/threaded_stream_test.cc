#include <atomic>
#include <memory>
#include <set>
#include <string>
#include <thread>

#include <gtest/gtest.h>

#include "asio/io_limits.h"
#include "asio/stream_queues.h"
#include "quern/testing/virtual_time.h"
#include "remoting/io/socket_rig.h"

namespace quern::remoting {
namespace {

// Sends each byte twice, delivers each byte `copies` times, and notes where it ran.
struct RepeatingFilter final : StreamFilter {
  void Outgoing(std::string_view bytes, std::string* out) override {
    thread = std::this_thread::get_id();
    for (const char byte : bytes) out->append(2, byte);
  }
  size_t Incoming(std::string_view bytes, std::string* out) override {
    thread = std::this_thread::get_id();
    out->append(copies, bytes[0]);
    ++consumed;
    consumed.notify_all();
    return 1;
  }

  size_t copies = 1;
  std::atomic<std::thread::id> thread;
  std::atomic<size_t> consumed = 0;
};

SocketRig::OnOpen Offloading(const std::shared_ptr<StreamFilter>& filter) {
  return [filter](Stream& stream) { EXPECT_TRUE(stream.Offload(filter)); };
}

// Both filters see plain text while the executor is blocked, so it has not done what lies between.
TEST(ThreadedStreamTest, EncryptionAndFiltersRunWithoutTheExecutor) {
  SocketRig rig({.io_threads = 3}, Tls::kOn);
  const auto sender = std::make_shared<RepeatingFilter>();
  const auto receiver = std::make_shared<RepeatingFilter>();
  SocketRig::Ends& ends = rig.Connect(Offloading(sender), Offloading(receiver));
  std::thread::id executor;

  rig.Run([&] {
    executor = std::this_thread::get_id();
    ends.client.stream->Write("abc");
    receiver->consumed.wait(0);
  });
  rig.Await([&] { return ends.server.got.size() >= 6; });

  EXPECT_EQ(ends.server.got, "aabbcc");
  EXPECT_NE(sender->thread.load(), executor);
  EXPECT_NE(receiver->thread.load(), executor);
}

TEST(ThreadedStreamTest, ASingleThreadOffloadsNothing) {
  for (const Tls tls : {Tls::kOff, Tls::kOn}) {
    SocketRig({}, tls).Connect(
        [](Stream& stream) { EXPECT_FALSE(stream.Offload(std::make_shared<RepeatingFilter>())); });
  }
}

TEST(ThreadedStreamTest, ConnectionsAreSpreadAndFilteredFromTheirFirstByte) {
  for (const Tls tls : {Tls::kOff, Tls::kOn}) {
    SocketRig rig({.io_threads = 5}, tls);
    std::set<std::thread::id> threads;

    for (int i = 0; i < 40; ++i) {
      const auto filter = std::make_shared<RepeatingFilter>();
      filter->copies = 3;
      const auto say = [](Stream& stream) {
        stream.Write("ab");
        stream.Close();
      };
      RigEnd& server = rig.Connect(say, Offloading(filter)).server;
      rig.Await([&] { return server.end.has_value(); });
      EXPECT_EQ(server.got, "aaabbb");
      threads.insert(filter->thread);
    }

    EXPECT_EQ(threads.size(), 4u);
  }
}

// Blocks the executor until the only other thread has had many turns, each for a byte of `clock`.
void LetTheOtherThreadRun(Stream& clock, RepeatingFilter& at_its_peer) {
  for (size_t i = 0; i < 2000; ++i) {
    clock.Write(".");
    at_its_peer.consumed.wait(i);
  }
}

TEST(ThreadedStreamTest, ReadingAndFilteringPauseWhileTheExecutorIsBusy) {
  constexpr size_t kBulkBytes = 64u << 20;
  SocketRig rig({.spin = {}, .io_threads = 2});
  const auto ticks = std::make_shared<RepeatingFilter>();
  const auto expanding = std::make_shared<RepeatingFilter>();
  expanding->copies = 1u << 20;
  SocketRig::Ends& clock = rig.Connect({}, Offloading(ticks));
  SocketRig::Ends& packed = rig.Connect({}, Offloading(expanding));
  SocketRig::Ends& bulk = rig.Connect();
  size_t delivered = 0;

  rig.Run([&] {
    bulk.server.on_bytes = [&](std::string_view bytes) { delivered += bytes.size(); };
    packed.server.on_bytes = bulk.server.on_bytes;
    packed.client.stream->Write(std::string(64, 'x'));
    for (int i = 0; i < 64; ++i) bulk.client.stream->Write(std::string(kBulkBytes / 64, 'x'));
    LetTheOtherThreadRun(*clock.client.stream, *ticks);

    EXPECT_EQ(expanding->consumed, 1u);
    EXPECT_GT(bulk.client.stream->unsent_bytes(), kBulkBytes / 2);
  });

  rig.Await([&] { return delivered == 2 * kBulkBytes && bulk.client.writable > 0; });
}

class StreamQueuesTest : public ::testing::Test {
 protected:
  testing::VirtualTime time_;
  const std::unique_ptr<Executor> executor_ = time_.NewExecutor();
  TrimmedPool pool_{*executor_};
};

TEST_F(StreamQueuesTest, TheWindowGrowsToItsLimitAsBytesAreTaken) {
  IncomingQueue queue(pool_);
  EXPECT_EQ(queue.Room(), limits::kReadAheadBytesMin);

  for (int i = 0; i < 20; ++i) {
    queue.Push(std::string(queue.Room(), 'x'));
    EXPECT_EQ(queue.Room(), 0u);
    EXPECT_TRUE(queue.Take().resume);
  }

  EXPECT_EQ(queue.Room(), limits::kReadAheadBytesMax);
}

TEST_F(StreamQueuesTest, HeldBytesAndTheEndAreRecalledInsteadOfTaken) {
  IncomingQueue queue(pool_);
  queue.Push("early");
  queue.PushEnd(StreamEnd::kFin);

  queue.Hold();

  EXPECT_EQ(queue.Take().bytes, "");
  EXPECT_EQ(queue.Recall(), "early");
  EXPECT_FALSE(queue.Take().end.has_value());
}

TEST_F(StreamQueuesTest, ASmallWriteWakesTheWriterOnlyIfItWasSeenUnsent) {
  OutgoingQueue queue(pool_);

  EXPECT_TRUE(queue.Push("a"));
  EXPECT_FALSE(queue.NoteSent(1));
  EXPECT_FALSE(queue.Push("b"));
  EXPECT_EQ(queue.WatchUnsent(), 1u);
  EXPECT_TRUE(queue.NoteSent(1));

  EXPECT_TRUE(queue.TakeWritable());
  EXPECT_FALSE(queue.TakeWritable());
}

TEST_F(StreamQueuesTest, ThePoolShrinksAfterABurstAndThenHasNoTimer) {
  ByteQueue queue(pool_);
  queue.Append(std::string(8u << 20, 'x'));
  queue.Consume(queue.bytes());
  EXPECT_EQ(pool_.bytes(), 8u << 20);

  time_.RunFor(2 * limits::kTrimPeriod);

  EXPECT_EQ(pool_.bytes(), 0u);
  EXPECT_FALSE(time_.Step());
}

}  // namespace

}  // namespace quern::remoting
