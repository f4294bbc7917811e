#include "member/node_fence.h"

#include <memory>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/testing/virtual_time.h"

namespace quern::cluster {
namespace {

using std::chrono::seconds;
using ::testing::HasSubstr;

class NodeFenceTest : public ::testing::Test {
 protected:
  NodeFenceTest() { fence_.SetServingUntil(time_.Now() + seconds(2), *executor_); }

  std::string Why() const { return std::string(fence_.Why("call cart/42").message()); }

  quern::testing::VirtualTime time_;
  const std::unique_ptr<quern::testing::VirtualExecutor> executor_ = time_.NewExecutor();
  NodeFence fence_{"node-1", time_};
};

TEST_F(NodeFenceTest, TheFenceGoesUpWhenTheLeaseExpires) {
  time_.RunFor(seconds(1));
  EXPECT_FALSE(fence_.IsUp());

  time_.RunFor(seconds(2));

  EXPECT_TRUE(fence_.IsUp());
  EXPECT_THAT(Why(), HasSubstr("call cart/42"));
}

TEST_F(NodeFenceTest, ARenewalKeepsTheFenceDown) {
  time_.RunFor(seconds(1));

  fence_.SetServingUntil(time_.Now() + seconds(3), *executor_);
  time_.RunFor(seconds(2));

  EXPECT_FALSE(fence_.IsUp());
}

TEST_F(NodeFenceTest, AnEvictionIsNamedAsTheReason) {
  fence_.SetLeaving(true);

  fence_.SetEvicted(absl::AbortedError("its lease did not move"));

  EXPECT_TRUE(fence_.IsUp() && fence_.evicted());
  EXPECT_THAT(Why(), HasSubstr("its lease did not move"));
}

}  // namespace
}  // namespace quern::cluster
