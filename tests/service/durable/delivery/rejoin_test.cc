// A worker that has joined a pool once stays through restarts and evictions.

#include <optional>

#include <gmock/gmock.h>

#include "quern/delivery.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/test_cluster.h"

namespace quern::rejoin_test {

using namespace std::chrono_literals;
using testing::IsOk;
using testing::TestCluster;

struct GetCount {};
struct CounterApi : Protocol<int64_t(GetCount)> {
  static constexpr std::string_view kKind = "counter";
};
struct Counter : Actor<CounterApi> {
  int64_t On(const GetCount&) { return ++count; }
  int64_t count = 0;
};

// The pool is on node 0, and the worker on node 1.
class RejoinTest : public ::testing::Test {
 protected:
  using Pool = WorkPool<GetCount, int64_t>;

  RejoinTest() {
    OpenPool();
    Join("//node-0/jobs");
  }

  void OpenPool(const std::string& name = "jobs") {
    pool_.reset();
    pool_ = Pool::Open(cluster_.system(0), {.name = name}).value();
  }

  void Join(const std::string& path) {
    joined_ = cluster_.system(1).Find<WorkPoolApi>(path).value();
    EXPECT_THAT(JoinWorkPool(joined_, worker_), IsOk());
    cluster_.RunFor(1s);
  }

  void RestartPool() {
    cluster_.Restart(0);
    ASSERT_THAT(cluster_.Settle(), IsOk());
    OpenPool();
  }

  void Evict(int node) {
    cluster_.Isolate(node);
    ASSERT_THAT(cluster_.Settle(), IsOk());
    cluster_.Heal();
    ASSERT_THAT(cluster_.Settle(), IsOk());
  }

  bool RunsAJob() { return pool_->Submit({}).ok() && pool_->Flush(10s).ok(); }
  size_t CountActors() { return cluster_.system(1).ListActors().actors.size(); }

  TestCluster cluster_;
  const Ref<CounterApi> worker_ = cluster_.system(1).Spawn<Counter>("worker").value();
  const size_t actors_before_ = CountActors();
  std::optional<Pool> pool_;
  Ref<WorkPoolApi> joined_;
};

TEST_F(RejoinTest, JobsContinueThroughARestartOfThePoolAndAnEvictionOfTheWorker) {
  OpenPool();
  EXPECT_TRUE(RunsAJob());
  RestartPool();
  EXPECT_TRUE(RunsAJob());
  Evict(1);
  EXPECT_TRUE(RunsAJob());
  Evict(0);
  EXPECT_TRUE(RunsAJob());

  cluster_.RunFor(20s);
  EXPECT_EQ(pool_->stats().workers, 1);
}

TEST_F(RejoinTest, AWorkerLeavesTheSuccessorThroughTheFirstRef) {
  RestartPool();
  ASSERT_TRUE(RunsAJob());

  EXPECT_THAT(LeaveWorkPool(joined_, worker_), IsOk());

  EXPECT_FALSE(RunsAJob());
  EXPECT_EQ(CountActors(), actors_before_);
}

TEST_F(RejoinTest, AWorkerThatThePoolHasRemovedStaysOut) {
  ASSERT_THAT(pool_->RemoveWorker(cluster_.system(0).Find<CounterApi>("//node-1/worker").value()),
              IsOk());

  OpenPool();

  EXPECT_FALSE(RunsAJob());
}

TEST_F(RejoinTest, RepeatedJoinsLeaveOneActorThatEndsWithTheWorker) {
  for (int i = 0; i < 10; ++i) Join("//node-0/jobs");
  EXPECT_EQ(CountActors(), actors_before_ + 1);

  worker_.Stop();
  cluster_.RunFor(1s);

  EXPECT_EQ(CountActors(), actors_before_ - 1);
}

TEST_F(RejoinTest, APoolWithoutANameIsJoinedAgainOnlyWhileItLives) {
  ASSERT_THAT(LeaveWorkPool(joined_, worker_), IsOk());
  OpenPool("");
  Join("//node-0" + pool_->ref().path());
  Evict(1);
  EXPECT_TRUE(RunsAJob());

  cluster_.Crash(0);
  cluster_.RunFor(7min);

  EXPECT_EQ(CountActors(), actors_before_);
}

}  // namespace quern::rejoin_test
