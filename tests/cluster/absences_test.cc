#include "actors/absences.h"

#include <chrono>
#include <memory>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/testing/virtual_time.h"

namespace quern::cluster {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::IsEmpty;

TEST(AbsencesTest, OnlyALongAbsenceIsReported) {
  testing::VirtualTime time;
  const std::unique_ptr<testing::VirtualExecutor> executor = time.NewExecutor();
  std::vector<remoting::ProcessId> gone;
  Absences absences(*executor, 10s, [&](const remoting::ProcessId& id) { gone.push_back(id); });

  absences.OnSessionDown({1});
  absences.OnSessionDown({2});
  time.RunFor(9s);
  absences.OnSessionUp({1});
  absences.OnSessionDown({1});
  EXPECT_THAT(gone, IsEmpty());
  time.RunFor(2s);
  EXPECT_THAT(gone, ElementsAre(remoting::ProcessId{2}));
  time.RunFor(1min);

  EXPECT_THAT(gone, ElementsAre(remoting::ProcessId{2}, remoting::ProcessId{1}));
}

}  // namespace
}  // namespace quern::cluster
