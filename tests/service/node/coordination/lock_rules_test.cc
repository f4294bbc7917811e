#include "coordination/lock_rules.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <absl/strings/escaping.h>

#include "quern/cluster/lock_limits.h"
#include "quern/runtime/random.h"

namespace quern::cluster {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

v1::LockClaim Claim(const std::string& process, uint64_t number, uint32_t permits) {
  v1::LockClaim claim;
  claim.set_process_id(process);
  claim.set_number(number);
  claim.set_permits(permits);
  return claim;
}

class LockRulesTest : public ::testing::Test {
 protected:
  void Hold(const v1::LockClaim& claim) { *lock_.add_grants()->mutable_claim() = claim; }
  void Wish(uint64_t number, uint32_t permits) {
    *wishes_[number].grant.mutable_claim() = Claim(self_, number, permits);
  }
  void Enqueue(const v1::LockClaim& claim) {
    v1::LockQueue::Waiter& waiter = *queue_.add_waiters();
    *waiter.mutable_claim() = claim;
    queue_.set_last_ticket(queue_.last_ticket() + 1);
    waiter.set_ticket(queue_.last_ticket());
  }

  LockSituation Situation() const {
    return {lock_,
            /*revision=*/7,
            queue_,
            self_,
            wishes_,
            [this](uint64_t number) { return wishes_.contains(number); },
            [](const v1::LockClaim& claim) { return claim.process_id() == "gone"; }};
  }
  LockPlan Plan(size_t overtakes = 0) const {
    return PlanLock(Situation(), {.queue_known_through = UINT64_MAX, .overtakes = overtakes});
  }

  const std::string self_ = "self";
  v1::LockRecord lock_;
  v1::LockQueue queue_;
  std::map<uint64_t, LockWish> wishes_;
};

TEST_F(LockRulesTest, AWriteKeepsTheGrantsOfOthersWithTheirRevisionsAndUnknownFields) {
  ASSERT_TRUE(lock_.ParseFromString("\x78\x01"));  // field 15
  Hold(Claim("other", 1, 1));
  Hold(Claim("gone", 1, 1));
  Hold(Claim("self", 1, 1));

  const LockPlan plan = Plan();

  ASSERT_TRUE(plan.needs_write);
  ASSERT_EQ(plan.lock.grants_size(), 1);
  EXPECT_EQ(plan.lock.grants(0).claim().process_id(), "other");
  EXPECT_EQ(plan.lock.grants(0).revision(), 7u);
  EXPECT_TRUE(plan.lock.SerializeAsString().ends_with("\x78\x01"));
}

TEST_F(LockRulesTest, OnlyWaitersThatCouldTakeTheLockAreOvertaken) {
  Hold(Claim("reader", 1, 1));
  Enqueue(Claim("slow", 1, 1));
  Enqueue(Claim("slow", 2, 1));
  Enqueue(Claim("self", 1, 1));
  Enqueue(Claim("writer", 1, 0));
  Enqueue(Claim("self", 2, 1));
  Wish(1, 1);
  Wish(2, 1);

  EXPECT_THAT(Plan().granted, IsEmpty());
  EXPECT_EQ(Plan().due->ticket(), 1u);
  EXPECT_THAT(Plan(1).granted, ElementsAre(1));
  EXPECT_THAT(Plan(9).granted, ElementsAre(1));
  EXPECT_EQ(Plan(9).lock.served(), 3u);
}

TEST_F(LockRulesTest, ReadersBeyondTheLimitWait) {
  for (uint64_t number = 1; number <= kLockHoldersMax + 1; ++number) Wish(number, 1);

  EXPECT_EQ(Plan().granted.size(), size_t{kLockHoldersMax});
}

TEST_F(LockRulesTest, AFullQueueTakesWaitersAgainWhenSomeWereServed) {
  for (int i = 0; i < kLockQueueMax; ++i) Enqueue(Claim("other", i, 0));
  Wish(1, 0);
  EXPECT_FALSE(PlanQueue(Situation(), {}, 1).needs_write);

  lock_.set_served(1);
  const QueuePlan plan = PlanQueue(Situation(), {}, 1);

  EXPECT_TRUE(plan.needs_write);
  EXPECT_EQ(plan.queue.waiters_size(), kLockQueueMax);
  EXPECT_EQ(plan.queue.waiters(kLockQueueMax - 1).claim().process_id(), "self");
}

// Records are written by other processes and versions, so they may have any contents.
TEST_F(LockRulesTest, NoRecordMakesItRemoveALiveGrantOrShareAnExclusiveOne) {
  const std::unique_ptr<Random> random = SeededRandom(1);
  const auto any_claim = [&] {
    const char* const processes[] = {"self", "other", "gone", ""};
    v1::LockClaim claim = Claim(processes[random->Below(4)], random->Below(4),
                                static_cast<uint32_t>(random->Below(4) - 1));
    claim.set_capacity(static_cast<uint32_t>(random->Below(4) - 1));
    return claim;
  };
  const auto is_live = [](const v1::LockGrant& grant) {
    return grant.claim().process_id() == "other";
  };
  const auto is_exclusive = [](const v1::LockGrant& grant) { return grant.claim().permits() == 0; };
  int grants = 0;
  for (int round = 0; round < 20'000 && !HasFailure(); ++round) {
    lock_.Clear();
    queue_.Clear();
    wishes_.clear();
    lock_.set_served(random->Below(4) - 1);
    for (uint64_t i = random->Below(3); i > 0; --i) Hold(any_claim());
    for (uint64_t i = random->Below(3); i > 0; --i) Wish(random->Below(4), any_claim().permits());
    for (uint64_t i = random->Below(5); i > 0; --i) {
      queue_.set_last_ticket(random->Below(5) - 2);
      Enqueue(any_claim());
    }

    const LockPlan plan = Plan(random->Below(3));
    const QueuePlan queue = PlanQueue(Situation(), plan.granted, UINT64_MAX);

    EXPECT_EQ(std::ranges::count_if(plan.lock.grants(), is_live),
              std::ranges::count_if(lock_.grants(), is_live));
    EXPECT_LE(queue.queue.waiters_size(), queue_.waiters_size() + std::ssize(wishes_));
    if (plan.granted.empty()) continue;
    ++grants;
    EXPECT_TRUE(plan.lock.grants_size() == 1 ||
                std::ranges::none_of(plan.lock.grants(), is_exclusive));
  }
  EXPECT_GT(grants, 1'000);
}

TEST_F(LockRulesTest, StoredBytesDoNotChange) {
  v1::LockClaim claim = Claim("p", 2, 4);
  claim.set_incarnation(3);
  claim.set_capacity(5);
  Hold(claim);
  lock_.mutable_grants(0)->set_revision(6);
  lock_.mutable_grants(0)->set_node("n");
  lock_.mutable_grants(0)->set_value("v");
  lock_.set_served(7);
  Enqueue(claim);

  EXPECT_EQ(absl::BytesToHexString(lock_.SerializeAsString()),
            "0a150a0b0a0170100218032004280510061a016e2201761007");
  EXPECT_EQ(absl::BytesToHexString(queue_.SerializeAsString()),
            "0a0f0a0b0a0170100218032004280510011001");
}

}  // namespace
}  // namespace quern::cluster
