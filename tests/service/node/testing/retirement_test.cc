// Finished grains, names, locks and streams leave nothing behind in a cluster. QUERN_ORDERS=100000 runs
// the storm of orders at full size.

#include <algorithm>
#include <cstdlib>
#include <iostream>
#include <optional>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "../../../runtime/heap_bytes.h"
#include "quern/cluster/embedded_control_plane.h"
#include "quern/cluster/limits.h"
#include "quern/cluster/v1/cluster.pb.h"
#include "quern/election.h"
#include "quern/locks.h"
#include "quern/named_actors.h"
#include "quern/outbox.h"
#include "quern/schedules.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/test_cluster.h"
#include "quern/testing/virtual_time.h"

namespace quern::testing::retirement_test {

using namespace std::chrono_literals;
using Code = absl::StatusCode;
using cluster::Table;

struct Login {};
struct Logout {};
struct Exists {};
struct SessionApi : Protocol<void(Login), void(Logout), bool(Exists)> {
  static constexpr std::string_view kKind = "session";
};
struct Session : Grain<SessionApi> {
  Status On(const Login&) { return token.Save(); }
  Status On(const Logout&) { return token.Clear(); }
  bool On(const Exists&) const { return token.exists(); }
  State<std::string> token{this};
};

struct TaskApi : Protocol<void(Exists)> {
  static constexpr std::string_view kKind = "task";
  using Arguments = int;
};
struct Task : Actor<TaskApi> {
  explicit Task(int /*unused*/) {}
  void On(const Exists&) {}
};

struct Placed {
  int64_t order = 0;
};
struct Count {};
struct Stock {
  int64_t orders = 0;
  uint64_t digest = 0;  // a sum, which shows an order that is missing while another counts twice
  Marks marks;
};
struct Totals {
  int64_t orders = 0;
  uint64_t digest = 0;
  uint64_t marks = 0;
};
uint64_t DigestOf(int64_t order) { return StableHash(GrainId("order", std::to_string(order)), 0); }

struct WarehouseApi : Protocol<Confirmation(Batch<Placed>), Totals(Count)> {
  static constexpr std::string_view kKind = "warehouse";
};
struct Warehouse : Grain<WarehouseApi> {
  StatusOr<Confirmation> On(const Batch<Placed>& batch) {
    return stock.SaveThen(stock->marks.Apply(batch, [this](const Placed& placed) {
      ++stock->orders;
      stock->digest += DigestOf(placed.order);
    }));
  }
  Totals On(const Count&) { return {stock->orders, stock->digest, stock->marks.size()}; }
  State<Stock> stock{this};
};

struct OrderApi : Protocol<void(Placed), void(Logout)> {
  static constexpr std::string_view kKind = "order";
};
struct Order : Grain<OrderApi> {
  Status On(const Placed& placed, Context& context) {
    if (!order.exists()) order.Send(context.Grain<WarehouseApi>("main"), placed);
    return order.Save();
  }
  Status On(const Logout&) { return order.Clear(); }
  StateWithOutbox<int64_t, Placed> order{this};
};

// A connection to the control plane of a cluster, as an operator has one.
class Operator {
 public:
  explicit Operator(TestCluster& cluster) : cluster_(cluster) {}

  std::vector<cluster::Record> List(Table table, std::string_view prefix) {
    std::vector<cluster::Record> records;
    plane_->List(table, prefix, 1s, [&](auto listed) { records = listed.value(); });
    AwaitAnswers();
    return records;
  }

 private:
  void AwaitAnswers() {
    cluster_.RunFor(10ms);
    time_.RunFor(10ms);
  }

  TestCluster& cluster_;
  VirtualTime time_;
  const std::unique_ptr<VirtualExecutor> executor_ = time_.NewExecutor();
  const std::unique_ptr<cluster::ControlPlane> plane_ =
      cluster_.store().Connect("operator", *executor_);
};

class RetirementTest : public ::testing::Test {
 protected:
  void Start(std::vector<HostedKind> kinds, std::vector<std::string> datacenters = {}) {
    cluster_.emplace(TestClusterOptions{
        .kinds = std::move(kinds),
        .configure = [](int, ClusterNodeOptions& node) { node.log = LogLevel::kOff; },
        .datacenters = std::move(datacenters)});
  }
  TestCluster& cluster() { return cluster_.value(); }
  Ref<SessionApi> SessionOf(const std::string& key) {
    return cluster().system(0).Grain<SessionApi>(key);
  }
  // The record that counts the runs of the store belongs to no grain.
  size_t states() { return Operator(cluster()).List(Table::kState, "test.state").size() - 1; }
  size_t controls() { return cluster().store().size(Table::kControl); }

  void UseSessions() {
    for (int i = 0; i < 30; ++i) {
      ASSERT_THAT(SessionOf("ann" + std::to_string(i)).Ask(Login{}), IsOk());
      ASSERT_THAT(SessionOf("ann" + std::to_string(i)).Ask(Logout{}), IsOk());
      ASSERT_THAT(SessionOf("unknown" + std::to_string(i)).Ask(Exists{}), IsOkAndHolds(false));
    }
    ASSERT_THAT(SessionOf("stays").Ask(Login{}), IsOk());
  }

  // Asks all orders of a range, again and again until each has answered.
  template <typename Make>
  void AskOrders(int64_t first, int64_t end, const Make& make, std::optional<int> victim) {
    std::vector<int64_t> left;
    for (int64_t order = first; order < end; ++order) left.push_back(order);
    for (int tries = 0; !left.empty(); ++tries) {
      ASSERT_LT(tries, 100);
      std::vector<Pending<void>> asks;
      for (const int64_t order : left) {
        asks.push_back(
            cluster().system(0).Grain<OrderApi>(std::to_string(order)).AskAsync(make(order)));
      }
      if (victim && tries == 0) {
        cluster().RunFor(static_cast<int>(first / 500 % 7) * 15ms);
        cluster().Restart(*victim);
      }
      size_t next = 0;
      std::erase_if(left, [&](int64_t) { return asks[next++].Await().ok(); });
      if (!left.empty()) cluster().RunFor(1s);
    }
  }

  std::optional<TestCluster> cluster_;
};

TEST_F(RetirementTest, ClearedStatesAndLookUpsLeaveNoRecord) {
  Start({KindOf<Session>()});
  UseSessions();
  ASSERT_EQ(states(), 61);

  cluster().RunFor(3min);

  EXPECT_EQ(states(), 1);
  EXPECT_THAT(SessionOf("stays").Ask(Exists{}), IsOkAndHolds(true));
  EXPECT_THAT(SessionOf("ann0").Ask(Exists{}), IsOkAndHolds(false));
}

TEST_F(RetirementTest, TheSameHoldsForGrainsOfOneDatacenterAmongSeveral) {
  Start({KindOf<Session>({.placement = {.scope = GrainScope::kDatacenter}})}, {"eu", "us"});
  UseSessions();

  cluster().RunFor(3min);

  EXPECT_EQ(states(), 1);
}

TEST_F(RetirementTest, TheSweepDeletesWhatACrashHasLeftAndSparesActiveGrains) {
  Start({KindOf<Session>()});
  UseSessions();
  size_t lost = 0;
  for (int i = 0; i < 30; ++i) {
    for (const std::string name : {"ann", "unknown"}) {
      lost += cluster().NodeOf({"session", name + std::to_string(i)}) == 1 ? 1 : 0;
    }
  }
  ASSERT_GT(lost, 0);

  cluster().Crash(1);
  cluster().RunFor(10s);

  EXPECT_EQ(states(), 61 - lost);
  for (int i = 0; i < 30; ++i) {
    EXPECT_THAT(SessionOf("unknown" + std::to_string(i)).Ask(Login{}), IsOk());
  }
}

TEST_F(RetirementTest, EndedAndUnknownNamesLeaveNoRecord) {
  Start({NamedKindOf<Task>()});
  for (int i = 0; i < 10; ++i) {
    SpawnNamed<TaskApi>(cluster().system(0), "task" + std::to_string(i)).value().Stop();
    EXPECT_FALSE(FindNamed<TaskApi>(cluster().system(1), "unknown" + std::to_string(i)).ok());
  }

  cluster().RunFor(3min);

  EXPECT_EQ(states(), 0);
}

TEST_F(RetirementTest, FreeLocksLeaveNoRecordAndTheirTokensStillRise) {
  Start({});
  const size_t before = controls();
  const LockGuard held = ClusterLock(cluster().system(0), "held").Acquire().value();
  const LockGuard crashed = ClusterLock(cluster().system(2), "crashed").Acquire().value();
  const ClusterLock lock(cluster().system(1), "free");
  const FencingToken first = lock.Acquire().value().token();
  EXPECT_FALSE(ClusterLock(cluster().system(1), "crashed").Acquire({.timeout = 1s}).ok());
  cluster().Crash(2);

  cluster().RunFor(2min);

  EXPECT_EQ(controls(), before + 1);
  EXPECT_THAT(ClusterLock(cluster().system(1), "held").TryAcquire(), StatusIs(Code::kAborted));
  FenceGate gate;
  EXPECT_THAT(lock.Admit(gate, first), StatusIs(Code::kAborted));
  EXPECT_GT(lock.TryAcquire().value().token(), first);
}

TEST_F(RetirementTest, AFreeGlobalLockLeavesNoRecord) {
  Start({}, {"eu", "us"});
  const auto use = [&](const std::string& name) {
    ASSERT_THAT(ClusterLock(cluster().system(0), name, LockScope::kGlobal).Acquire(), IsOk());
    cluster().RunFor(2min);
  };
  use("first");  // the session of the process stays
  const size_t before = cluster().global_store().size(Table::kControl);

  use("second");

  EXPECT_EQ(cluster().global_store().size(Table::kControl), before);
}

TEST_F(RetirementTest, AnObserverThatWasAwayLearnsThatARetiredElectionHasNoLeader) {
  Start({});
  const Election election(cluster().system(0), "x");
  std::optional<LockGuard> term = election.Campaign().value();
  LeaderObserver observer = Election(cluster().system(1), "x").Observe();
  ASSERT_EQ(observer.Next(1s).value().kind, LeaderEvent::Kind::kElected);
  cluster().Isolate(1);

  term.reset();
  cluster().RunFor(2min);
  cluster().Heal();

  EXPECT_EQ(observer.Next(1min).value().kind, LeaderEvent::Kind::kLost);
  term = election.Campaign().value();
  EXPECT_EQ(observer.Next(5s).value().kind, LeaderEvent::Kind::kElected);
}

TEST_F(RetirementTest, ShortLivedOrdersApplyOnceUnderCrashesAndLeaveNothing) {
  const char* const wanted = std::getenv("QUERN_ORDERS");
  const int64_t orders = wanted != nullptr ? std::strtoll(wanted, nullptr, 10) : 3000;
  Start({KindOf<Order>({.idle_timeout = 2s}), KindOf<Warehouse>(), SchedulesKind()});
  const size_t heap_before = HeapBytes();
  uint64_t digest = 0;
  const auto totals = [&] {
    return cluster().system(0).Grain<WarehouseApi>("main").Ask(Count{}).value_or(Totals());
  };

  for (int64_t first = 0; first < orders && !HasFailure(); first += 500) {
    const int64_t end = std::min(first + 500, orders);
    const bool crashes = first < 3000 || first % 5000 == 0;
    const auto victim = crashes ? std::optional<int>(1 + first / 500 % 2) : std::nullopt;
    AskOrders(first, end, [](int64_t order) { return Placed{order}; }, victim);
    AskOrders(first, end, [](int64_t) { return Logout{}; }, std::nullopt);
    for (int64_t order = first; order < end; ++order) digest += DigestOf(order);
    cluster().RunFor(2s);
  }
  for (int waits = 0; waits < 100 && totals().orders < orders; ++waits) cluster().RunFor(10s);
  cluster().RunFor(3min);

  EXPECT_EQ(totals().orders, orders);
  EXPECT_EQ(totals().digest, digest);
  EXPECT_LE(totals().marks, kMarksCloseFrom + kMarksDefault);
  EXPECT_EQ(Operator(cluster()).List(Table::kState, "test.state.order").size(), 0);
  if (wanted == nullptr) return;
  std::cout << "records: " << states() << ", marks: " << totals().marks << ", heap: from "
            << heap_before / 1024 << " to " << HeapBytes() / 1024 << " KiB\n";
}

}  // namespace quern::testing::retirement_test
