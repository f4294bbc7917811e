// Channels between handlers that run on two workers at the same time.

#include <array>
#include <atomic>
#include <functional>
#include <future>
#include <thread>

#include "local_kit.h"

namespace quern::testing {
namespace {

class ChannelWorkersTest : public ::testing::Test {
 protected:
  static constexpr int kValues = 2000;

  // Starts `run` in an actor. It begins when the next one has begun, too, so each has a worker of its own.
  Ref<JobApi> StartApart(std::function<void()> run) {
    return StartWithContext(system_, [this, run = std::move(run)](Context&) {
      ++begun_;
      while (begun_ < 2) std::this_thread::yield();
      run();
    });
  }

  std::promise<void> done_;
  std::atomic<int> begun_ = 0;
  System system_{{.workers = 2}};
};

TEST_F(ChannelWorkersTest, ValuesArriveOnceAndInOrder) {
  const Channel<int> rendezvous;
  const Channel<int> small(1);
  const Channel<int> large(64);

  StartApart([=] {
    for (const Channel<int>& channel : {rendezvous, small, large}) {
      for (int i = 0; i < kValues; ++i) EXPECT_TRUE(channel.Send(i).accepted());
    }
  });
  StartApart([=, this] {
    for (int i = 0; i < kValues; ++i) EXPECT_THAT(rendezvous.Receive(), IsOkAndHolds(i));
    std::array<int, 2> next{};
    const auto expect = [&next](size_t index) {
      return [&next, index](const StatusOr<int>& value) { EXPECT_EQ(*value, next.at(index)++); };
    };
    for (int i = 0; i < 2 * kValues; ++i) {
      EXPECT_TRUE(Select(OnReceive(small, expect(0)), OnReceive(large, expect(1))).ok());
    }
    done_.set_value();
  });

  done_.get_future().wait();
}

TEST_F(ChannelWorkersTest, AStopEndsABusyRendezvousAndLosesNothing) {
  const Channel<int> channel;
  std::atomic<int> sent = 0;
  const Ref<JobApi> sender = StartApart([channel, &sent] {
    while (channel.Send(sent).accepted()) ++sent;
    channel.Close();
  });
  std::atomic<int> received = 0;
  StartApart([channel, &received, this] {
    for (const int value : channel) EXPECT_EQ(value, received++);
    done_.set_value();
  });
  while (received < kValues) std::this_thread::yield();

  sender.Stop();
  done_.get_future().wait();

  EXPECT_EQ(received, sent);
}

}  // namespace
}  // namespace quern::testing
