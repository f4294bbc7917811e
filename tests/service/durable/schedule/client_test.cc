// Schedules through a client outside the cluster, on loopback.

#include <chrono>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "grains.h"
#include "quern/cluster_client.h"
#include "quern/cluster_node.h"
#include "quern/testing/status_matchers.h"

namespace quern::schedule_test {
namespace {

using testing::IsOk;
using testing::IsOkAndHolds;

TEST(ScheduleClientTest, AClientSetsListsAndCancels) {
  const auto node = ClusterNode::Start({.cluster = "schedules",
                                        .kinds = {SchedulesKind(), KindOf<Diary>()},
                                        .log = LogLevel::kError});
  ASSERT_THAT(node, IsOk());
  const auto client =
      ClusterClient::Connect({.cluster = "schedules", .nodes = {(*node)->Members().at(0).address}});
  ASSERT_THAT(client, IsOk());
  const auto diary = (*client)->Grain<DiaryApi>("d");

  EXPECT_THAT(SetSchedule(diary, "x", When::After(std::chrono::hours(1))), IsOk());
  EXPECT_THAT(ListSchedules(diary), IsOkAndHolds(::testing::SizeIs(1)));
  EXPECT_THAT(CancelSchedule(diary, "x"), IsOk());
  EXPECT_THAT(ListSchedules((*node)->Grain<DiaryApi>("d")), IsOkAndHolds(::testing::IsEmpty()));
}

}  // namespace
}  // namespace quern::schedule_test
