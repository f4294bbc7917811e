// The writes that the restoration of many eager grains costs, and that the grains are safe without more.

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>

#include <gtest/gtest.h>

#include "quern/cluster/embedded_control_plane.h"
#include "quern/quern.h"
#include "quern/testing/test_cluster.h"
#include "quern/testing/virtual_time.h"

namespace quern::testing::eager_writes_test {

using namespace std::chrono_literals;
using cluster::Table;

struct Ping {};
struct WatcherApi : Protocol<void(Ping)> {
  static constexpr std::string_view kKind = "watcher";
};
struct Watcher : Grain<WatcherApi> {
  void On(const Ping&) {}
};

class EagerWritesTest : public ::testing::Test {
 protected:
  // Activates the grains on node 0, and then adds two nodes.
  void Start(size_t grains) {
    for (size_t i = 0; i < grains; ++i) {
      cluster_.system(0).Grain<WatcherApi>(std::to_string(i)).Tell(Ping{});
      if (i % 500 == 499) cluster_.RunFor(200ms);
    }
    cluster_.RunFor(2s);
    cluster_.Add();
    cluster_.Add();
    ASSERT_EQ(cluster_.Settle(), Status());
    cluster_.RunFor(3s);
  }

  size_t Active() {
    size_t count = 0;
    for (int node = 0; node < cluster_.size(); ++node) {
      if (cluster_.IsRunning(node)) count += cluster_.system(node).CountGrains();
    }
    return count;
  }
  // Counts the grains only now and then, because that visits each.
  bool AwaitActive(size_t count) {
    for (int looks = 0; looks < 1000 && Active() < count; ++looks) cluster_.RunFor(100ms);
    return Active() == count;
  }

  // Each applied write raises the revision of its table by one.
  uint64_t Writes(Table table) {
    uint64_t revision = 0;
    plane_->Create(table, "probe." + std::to_string(++probes_), "x", 1s,
                   [&](const cluster::CasResult& result) { revision = result.revision; });
    cluster_.RunFor(10ms);
    time_.RunFor(10ms);
    EXPECT_NE(revision, 0);
    return revision;
  }

  TestCluster cluster_{
      {.nodes = 1,
       .kinds = {KindOf<Watcher>(
           {.idle_timeout = kNeverIdle, .placement = {.relocation = Relocation::kEager}})},
       .configure = [](int, ClusterNodeOptions& node) {
         node.log = LogLevel::kError;
         node.moves_per_second = 1;  // node 0 keeps nearly all grains
       }}};
  VirtualTime time_;
  const std::unique_ptr<VirtualExecutor> executor_ = time_.NewExecutor();
  const std::unique_ptr<cluster::ControlPlane> plane_ =
      cluster_.store().Connect("probe", *executor_);
  int probes_ = 0;
};

TEST_F(EagerWritesTest, TenThousandGrainsReturnWithAFewWrites) {
  constexpr size_t kGrains = 10'050;
  Start(kGrains);
  ASSERT_GE(cluster_.system(0).CountGrains(), 10'000);
  const uint64_t states = Writes(Table::kState);
  const uint64_t lists = Writes(Table::kControl);

  cluster_.Crash(0);
  ASSERT_TRUE(AwaitActive(kGrains));
  cluster_.RunFor(4s);

  EXPECT_EQ(Writes(Table::kState) - states - 1, 0);
  const uint64_t writes = Writes(Table::kControl) - lists - 1;
  RecordProperty("writes", static_cast<int>(writes));
  EXPECT_LE(writes, 25);
}

TEST_F(EagerWritesTest, RestoredGrainsSurviveTheNextCrashAtOnceAndLater) {
  Start(600);
  cluster_.Add();
  ASSERT_EQ(cluster_.Settle(), Status());

  for (const int node : {0, 1, 2}) {
    cluster_.Crash(node);
    ASSERT_TRUE(AwaitActive(600)) << node;
    if (node == 1) cluster_.RunFor(30s);  // the reservations end
  }
}

}  // namespace quern::testing::eager_writes_test
