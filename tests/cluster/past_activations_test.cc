#include "directory/past_activations.h"

#include <gtest/gtest.h>

namespace quern::cluster::internal {
namespace {

TEST(EndedEpochsTest, RemembersTheHighestEpochOfEachGrain) {
  EndedEpochs ended(10);
  const GrainId id("cart", "alice");

  ended.Add(id, Epoch{.counter = 2});
  ended.Add(id, Epoch{.counter = 1});

  EXPECT_EQ(ended.Last(id), Epoch{.counter = 2});
  EXPECT_EQ(ended.Below(id), Epoch{.counter = 2});
  EXPECT_EQ(ended.Below(GrainId("cart", "bob")), Epoch());
}

TEST(EndedEpochsTest, ADroppedEntryRaisesTheMinimumForAllGrains) {
  EndedEpochs ended(1);

  ended.Add(GrainId("cart", "alice"), Epoch{.counter = 5});
  ended.Add(GrainId("cart", "bob"), Epoch{.counter = 1});

  EXPECT_EQ(ended.Last(GrainId("cart", "alice")), Epoch());
  for (const char* key : {"alice", "bob", "carol"}) {
    EXPECT_EQ(ended.Below(GrainId("cart", key)), Epoch{.counter = 5}) << key;
  }
}

TEST(EndedEpochsTest, TheMinimumOfOneHomeLeavesRoomForTheGrainsOfOthers) {
  EndedEpochs ended(1);

  ended.Add(GrainId("cart", "alice"), Epoch{.home_term = 9, .counter = 5});
  ended.Add(GrainId("cart", "bob"), Epoch{.home_term = 9, .counter = 6});

  for (const uint64_t term : {0U, 3U, 9U}) {
    EXPECT_EQ(ended.Below(GrainId("cart", "carol"), term),
              (Epoch{.home_term = term, .counter = 5}));
  }
}

}  // namespace
}  // namespace quern::cluster::internal
