// Channels between plain threads, without a System.

#include <algorithm>
#include <array>
#include <atomic>
#include <stop_token>
#include <thread>
#include <vector>

#include <gtest/gtest.h>

#include "quern/channel/channel.h"
#include "quern/channel/hub.h"
#include "quern/channel/select.h"
#include "quern/testing/fake_clock.h"
#include "wait/event_count.h"
#include "wait/spin_lock.h"

namespace quern {
namespace {

using namespace std::chrono_literals;

constexpr int kThreads = 3;
constexpr int kEach = 3000;

// Checks that each of the values 0 .. kThreads * kEach - 1 was received once, and that each receiver
// has seen the values of each sender in order.
void ExpectEachOnce(const std::array<std::vector<int>, kThreads>& received) {
  std::vector<int> times(size_t{kThreads} * kEach);
  for (const std::vector<int>& values : received) {
    std::array<int, kThreads> last{};
    for (const int value : values) {
      ++times.at(value);
      ASSERT_TRUE(std::exchange(last.at(value / kEach), value) <= value);
    }
  }
  EXPECT_EQ(std::ranges::count(times, 1), times.size());
}

TEST(ChannelThreadsTest, ManySendersAndReceiversLoseNothingAndKeepTheOrder) {
  for (const size_t buffer : {0, 1, 64}) {
    Channels hub;
    std::array<std::vector<int>, kThreads> received;
    {
      std::vector<std::jthread> threads;
      const Sender<int> keeps_open = hub.Send<int>("n").value();
      for (int i = 0; i < kThreads; ++i) {
        threads.emplace_back([&, i, receiver = hub.Receive<int>("n", {.buffer = buffer}).value()] {
          for (const int value : receiver) received[i].push_back(value);
        });
        threads.emplace_back([i, sender = hub.Send<int>("n", {.buffer = size_t{2} * i}).value()] {
          for (int n = 0; n < kEach; ++n) sender.Send(i * kEach + n);
          EXPECT_TRUE(sender.Close().ok());
        });
      }
      EXPECT_TRUE(keeps_open.Close().ok());
    }
    ExpectEachOnce(received);
  }
}

TEST(ChannelThreadsTest, SelectsThatRaceWithTimeoutsLoseNothing) {
  const std::array<Channel<int>, 2> channels;
  std::array<std::vector<int>, kThreads> received;
  {
    std::vector<std::jthread> receivers;
    std::vector<std::jthread> senders;  // they end first
    for (int i = 0; i < kThreads; ++i) {
      receivers.emplace_back([&, i](const std::stop_token& stop) {
        const auto take = [&](const StatusOr<int>& value) { received[i].push_back(*value); };
        while (Select(OnStopRequest(stop), OnReceive(channels[1], take),
                      OnReceive(channels[0], take), OnTimeout(1us).If(i == 0))
                   .value() != 0) {
        }
      });
      senders.emplace_back([&, i] {
        for (int n = i * kEach; n < (i + 1) * kEach;) {
          const bool sent = n % 4 == 0
                                ? channels[0].Send(n, 1us).accepted()
                                : Select(OnSend(channels[0], n), OnSend(channels[1], n)).ok();
          if (sent) ++n;
        }
      });
    }
  }
  ExpectEachOnce(received);
}

TEST(ChannelThreadsTest, OtherwiseIsNotChosenWhileAValueMovesBetweenTheChannels) {
  const std::array<Channel<int>, 2> channels{Channel<int>(2), Channel<int>(2)};
  channels[1].Send(0);
  // One of the channels always has a value, except for the one that the Select has taken.
  const std::jthread mover([&](const std::stop_token& stop) {
    for (size_t to = 0; !stop.stop_requested(); to = 1 - to) {
      channels[to].Send(0);
      channels[1 - to].Receive().IgnoreError();
    }
  });

  for (int i = 0; i < 10 * kEach; ++i) {
    const size_t index =
        Select(OnReceive(channels[0]), OnReceive(channels[1]), Otherwise()).value();
    ASSERT_LT(index, 2);
    channels[index].Send(0);
  }
}

TEST(ChannelThreadsTest, AThreadFollowsTheClockOfItsHub) {
  testing::FakeClock clock;
  Channels hub({.clock = &clock});
  const Receiver<int> receiver = hub.Receive<int>("n").value();
  std::jthread thread(
      [&] { EXPECT_TRUE(absl::IsDeadlineExceeded(receiver.Receive(1h).status())); });
  while (hub.Stats().channels[0].receivers[0].waiting == 0) std::this_thread::yield();

  clock.AdvanceBy(1h);
}

TEST(ChannelThreadsTest, TheStopOfTheHubEndsTheWaitsOfThreads) {
  Channels hub;
  const Receiver<int> receiver = hub.Receive<int>("in").value();
  const Sender<int> sender = hub.Send<int>("out").value();
  std::jthread receives([&] { EXPECT_TRUE(absl::IsOutOfRange(receiver.Receive().status())); });
  std::jthread sends([&] { EXPECT_EQ(sender.Send(1).outcome(), SendOutcome::kRejected); });
  while (hub.Stats().channels[1].waiting_sends == 0) std::this_thread::yield();

  hub.Stop();
}

TEST(SpinLockTest, ThreadsThatSpinOrSleepExcludeEachOther) {
  channel::SpinLock lock;
  int count = 0;
  const auto add = [&] {
    for (int i = 0; i < kEach; ++i) {
      const channel::SpinLockHolder holder(lock);
      const int before = count;
      if (i % 64 == 0) std::this_thread::yield();  // the others go to sleep
      count = before + 1;
    }
  };

  std::array<std::jthread, 3> threads{std::jthread(add), std::jthread(add), std::jthread(add)};
  for (std::jthread& thread : threads) thread.join();

  EXPECT_EQ(count, 3 * kEach);
}

TEST(EventCountTest, NoNotificationIsLost) {
  const channel::WaitContext context;
  channel::EventCount changed;
  std::atomic<int> turn = 0;
  const auto play = [&](int first) {
    for (int mine = first; mine < kEach; mine += 2) {
      changed.Await(context, kNever, [&] { return turn == mine; });
      ++turn;
      changed.NotifyAll();
    }
  };

  std::jthread other(play, 1);
  play(0);
  other.join();

  EXPECT_EQ(turn, kEach);
}

}  // namespace
}  // namespace quern
