// A global grain that is busy while its datacenter is drained.

#include <gtest/gtest.h>

#include "quern/quern.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/test_cluster.h"

namespace quern::home_move_test {

using namespace std::chrono_literals;
using testing::IsOk, testing::IsOkAndHolds, testing::TestCluster;

struct SumApi : Protocol<int64_t(int64_t)> {
  static constexpr std::string_view kKind = "sum";
};

// It sleeps after each change, and saves only at its end.
struct Sum : Grain<SumApi> {
  int64_t On(const int64_t& n, Context& context) {
    *sum += n;
    if (n != 0) context.Sleep(1h).IgnoreError();
    return *sum;
  }
  void OnDeactivate(const Status& /*why*/) override { sum.Save().IgnoreError(); }

  State<int64_t> sum{this};
};

TEST(HomeMoveTest, AWaitingHandlerIsCancelledInTimeForItsLastSave) {
  TestCluster cluster({.nodes = 1,
                       .kinds = {KindOf<Sum>({.placement = {.scope = GrainScope::kGlobal}})},
                       .datacenters = {"eu", "us"}});
  cluster.system(0).Grain<SumApi>("s").Tell(int64_t{5});
  cluster.RunFor(3s);
  const int host = cluster.NodeOf({"sum", "s"}).value();

  ASSERT_THAT(cluster.DrainDatacenter(host == 0 ? "eu" : "us"), IsOk());
  cluster.RunFor(1min);

  EXPECT_THAT(cluster.system(1 - host).Grain<SumApi>("s").Ask(int64_t{0}), IsOkAndHolds(5));
  EXPECT_EQ(cluster.NodeOf({"sum", "s"}), 1 - host);
}

}  // namespace quern::home_move_test
