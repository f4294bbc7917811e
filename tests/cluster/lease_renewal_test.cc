#include "quern/cluster/internal/lease_renewal.h"

#include <chrono>
#include <memory>

#include <gtest/gtest.h>

#include "quern/testing/virtual_time.h"

namespace quern::cluster {
namespace {

using namespace std::chrono_literals;

class LeaseRenewalTest : public ::testing::Test {
 protected:
  // Begins a write, and lets a second pass.
  LeaseRenewalTest() {
    renewal_.BeginWrite();
    time_.RunFor(1s);
  }

  testing::VirtualTime time_;
  const Time began_ = time_.Now();
  const std::unique_ptr<Executor> executor_ = time_.NewExecutor();
  internal::LeaseRenewal renewal_{*executor_, time_, {.renew_every = 2s, .fence_at = 16s}, [] {}};
};
using LeaseRenewalDeathTest = LeaseRenewalTest;

TEST_F(LeaseRenewalTest, TheLeaseAndTheNextRenewalCountFromTheStartOfTheWrite) {
  renewal_.EndWrite(/*applied=*/true, /*again_at_once=*/false);

  EXPECT_EQ(renewal_.valid_until(), began_ + 16s);
  EXPECT_EQ(time_.NextDue(), began_ + 2s);
}

TEST_F(LeaseRenewalTest, AFailedWriteGrantsNothingAndIsRepeatedSoon) {
  renewal_.EndWrite(/*applied=*/false, /*again_at_once=*/false);

  EXPECT_EQ(renewal_.valid_until(), Time::min());
  EXPECT_EQ(time_.NextDue(), began_ + 1250ms);
}

TEST_F(LeaseRenewalTest, ALateAnswerDoesNotReviveAClosedLease) {
  renewal_.Close();
  renewal_.EndWrite(/*applied=*/true, /*again_at_once=*/true);

  EXPECT_EQ(renewal_.valid_until(), Time::min());
  EXPECT_EQ(time_.NextDue(), kNever);
}

TEST_F(LeaseRenewalDeathTest, TwoWritesAtOnceStopTheProgram) {
  EXPECT_DEATH(renewal_.BeginWrite(), "bug: !writing_");
}

}  // namespace
}  // namespace quern::cluster
