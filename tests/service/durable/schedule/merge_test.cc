// Imports of schedules into a store that has some.

#include <chrono>
#include <map>
#include <string>
#include <string_view>

#include <gtest/gtest.h>

#include "quern/runtime/memory_state_catalog.h"
#include "quern/runtime/state_transfer.h"
#include "quern/schedules.h"
#include "quern/testing/step_system.h"

namespace quern::merge_test {

using namespace std::chrono_literals;
using Ticks = std::map<std::string, int>;  // by their data

struct BellApi : Protocol<void(ScheduleTick)> {
  static constexpr std::string_view kKind = "bell";
};
struct Bell : Grain<BellApi> {
  explicit Bell(Ticks* counts) : ticks(counts) {}
  void On(const ScheduleTick& tick) const { ++(*ticks)[tick.data]; }
  Ticks* ticks;
};

struct Tower {
  Tower() {
    EXPECT_TRUE(system.Host<Bell>({}, &ticks).ok());
    EXPECT_TRUE(HostSchedules(system).ok());
  }

  // Sets schedules that are named by the numbers from `first` on. All are in one shard.
  void Set(int first, int count, const std::string& data) {
    for (int i = first; i < first + count; ++i) {
      EXPECT_TRUE(SetSchedule(system.Grain<BellApi>("b"), std::to_string(i), When::After(5min),
                              {.data = data})
                      .ok());
    }
  }

  Ticks ticks;
  MemoryStateCatalog catalog;
  testing::StepSystem system{testing::StepOptions{.system = {.state_store = &catalog.store()}}};
};

TEST(ScheduleMergeTest, BothSetsTickOnceAndTheTargetKeepsANameThatBothHave) {
  MemoryStateCatalog exported;
  {
    Tower source;
    source.Set(0, 150, "imported");  // more pages than the target has
    ASSERT_TRUE(CopyStates(source.catalog, exported).ok());
  }
  Tower target;
  target.Set(149, 3, "own");

  ASSERT_TRUE(CopyStates(exported, target.catalog).ok());
  ASSERT_TRUE(CopyStates(exported, target.catalog).ok());
  target.system.RunFor(10min);

  EXPECT_EQ(target.ticks, (Ticks{{"imported", 149}, {"own", 3}}));
}

TEST(ScheduleMergeTest, ReplaceIsRefusedIfItWouldDeleteAScheduleThatTheInputLacks) {
  MemoryStateCatalog exported;
  {
    Tower source;
    source.Set(0, 2, "imported");
    ASSERT_TRUE(CopyStates(source.catalog, exported).ok());
  }
  {
    Tower covered;
    covered.Set(1, 1, "own");
    EXPECT_EQ(CopyStates(exported, covered.catalog, {.replace = true}).status(), Status());
  }
  Tower target;
  target.Set(1, 2, "own");

  const Status refused = CopyStates(exported, target.catalog, {.replace = true}).status();
  target.system.RunFor(10min);

  EXPECT_TRUE(absl::IsFailedPrecondition(refused)) << refused;
  EXPECT_EQ(target.ticks, (Ticks{{"own", 2}}));
}

}  // namespace quern::merge_test
