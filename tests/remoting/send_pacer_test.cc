// The batching of a busy worker's messages. The test's thread plays the worker.

#include <chrono>
#include <string>

#include <gtest/gtest.h>

#include "quern/remoting/limits.h"
#include "quern/runtime/internal/wake_batch.h"
#include "sim_cluster.h"

namespace quern::remoting {
namespace {

using quern::internal::WakeBatch;
using namespace std::chrono_literals;

class SendPacerTest : public ::testing::Test {
 protected:
  void Start(const WireOptions& wire = {}) {
    cluster_.net.SetDefaultLink({.delay = 1ns});
    a_ = &cluster_.Add("a", [&](Network::Options& options) { options.wire = wire; });
    b_ = &cluster_.Add("b");
    FramesFor(1, 1s);
  }

  // Tells so many messages, `gap` apart. Returns the number of frames that were sent meanwhile.
  uint64_t FramesFor(int messages, Duration gap) {
    const uint64_t before = a_->network->stats().frames_sent;
    for (int i = 0; i < messages; ++i) {
      a_->network->Tell(b_->address(), Letter(std::to_string(told_++)));
      cluster_.time.RunFor(gap);
    }
    return a_->network->stats().frames_sent - before;
  }

  size_t waiting() const { return told_ - b_->received.size(); }

  SimCluster cluster_{1};
  const WakeBatch worker_{WakeBatch::Lasts::kUntilIdle};
  SimPeer* a_ = nullptr;
  SimPeer* b_ = nullptr;
  size_t told_ = 0;
};

TEST_F(SendPacerTest, DenseMessagesShareWritesAndWaitOnlyForTheDelay) {
  Start();

  EXPECT_LT(FramesFor(10'000, 1us), 100u);
  EXPECT_GT(waiting(), 0u);
  cluster_.time.RunFor(limits::kBatchDelayPerPeer);

  ASSERT_EQ(waiting(), 0u);
  for (size_t i = 0; i < told_; ++i) ASSERT_EQ(b_->received[i].second.body, std::to_string(i));
}

TEST_F(SendPacerTest, AWorkerThatBecomesIdleSendsAtOnce) {
  Start();
  FramesFor(100, 1us);
  ASSERT_GT(waiting(), 0u);

  WakeBatch::FlushThread();
  cluster_.time.RunFor(1us);

  EXPECT_EQ(waiting(), 0u);
}

TEST_F(SendPacerTest, OtherThreadsAndSystemMessagesDoNotWait) {
  Start();
  FramesFor(100, 1us);

  a_->network->SendSystem(b_->address(), {.type = "test.Note"});
  cluster_.time.RunFor(1us);
  EXPECT_EQ(b_->system_received.size(), 1u);
  const WakeBatch no_worker(WakeBatch::Lasts::kBriefly);
  EXPECT_EQ(FramesFor(10, 1us), 10u);
}

TEST_F(SendPacerTest, SparseMessagesAreSentAtOnceAlsoAfterABurst) {
  Start();
  EXPECT_EQ(FramesFor(100, 20us), 100u);
  FramesFor(100, 1us);
  FramesFor(100, 20us);

  EXPECT_EQ(FramesFor(100, 20us), 100u);
}

TEST_F(SendPacerTest, BatchingCanBeSwitchedOff) {
  Start({.batching = false});

  EXPECT_EQ(FramesFor(1000, 1us), 1000u);
}

TEST_F(SendPacerTest, AStopSendsWhatWaitsAndTheWorkerMayOutliveTheNetwork) {
  Start();
  FramesFor(100, 1us);

  a_->network.reset();
  WakeBatch::FlushThread();
  cluster_.time.RunFor(1s);

  EXPECT_EQ(waiting(), 0u);
}

TEST(WakeBatchTest, PostponesEightWakeUpsUntilItsEnd) {
  int woken = 0;
  {
    WakeBatch batch(WakeBatch::Lasts::kBriefly);
    for (int i = 0; i < 10; ++i)
      batch.Add([](void* count) { ++*static_cast<int*>(count); }, &woken);

    EXPECT_EQ(woken, 2);
    EXPECT_EQ(WakeBatch::OfThread(WakeBatch::Lasts::kUntilIdle), nullptr);
  }
  EXPECT_EQ(woken, 10);
  EXPECT_EQ(WakeBatch::OfThread(WakeBatch::Lasts::kBriefly), nullptr);
}

}  // namespace
}  // namespace quern::remoting
