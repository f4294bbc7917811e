#include "memory/magazine.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <vector>

namespace quern::internal {
namespace {

TEST(MagazineTest, TheSmallestSufficientSizeClassIsChosen) {
  constexpr size_t kLargest = kBlockBytes[kBlockClasses - 1];
  for (size_t bytes = 1; bytes <= kLargest; ++bytes) {
    const uint8_t found = BlockClassFor(bytes);
    ASSERT_GE(BlockBytes(found), bytes);
    ASSERT_TRUE(found == 0 || BlockBytes(found - 1) < bytes) << bytes;
  }
  EXPECT_EQ(BlockClassFor(kLargest + 1), kUnpooledClass);
}

TEST(MagazineTest, BlocksMoveBetweenCachesThroughTheDepot) {
  MagazineDepot depot;
  BlockCache producer(&depot);
  BlockCache consumer(&depot);

  for (int i = 0; i < 10'000; ++i) {
    void* block = producer.Allocate(1);
    static_cast<char*>(block)[BlockBytes(1) - 1] = 1;
    consumer.Free(block, 1);
  }
}

TEST(MagazineTest, AFullDepotFreesFurtherBlocks) {
  MagazineDepot depot;
  BlockCache cache(&depot);
  std::vector<void*> blocks;
  const size_t bound = (kDepotMagazinesMax + 4) * kMagazineEnvelopes;
  for (size_t i = 0; i < bound; ++i) blocks.push_back(cache.Allocate(0));

  for (void* block : blocks) cache.Free(block, 0);

  std::vector<Magazine> kept;
  for (Magazine next; !(next = depot.TakeFull(0, {})).empty();) kept.push_back(next);
  EXPECT_EQ(kept.size(), kDepotMagazinesMax);
  for (const Magazine& magazine : kept) FreeAll(magazine);
}

TEST(MagazineTest, ADepotThatKeepsBurstsFreesOnlyWhatStaysUnused) {
  MagazineDepot depot;
  depot.KeepBursts();
  const auto give = [&](size_t magazines) {
    for (size_t i = 0; i < magazines; ++i) {
      Magazine full = depot.TakeEmpty();
      full.Push(BlockFromHeap(0));
      depot.GiveEmpty(depot.TakeEmpty(0, full));
    }
  };
  const auto take = [&](size_t at_most) {
    size_t taken = 0;
    for (; taken < at_most && depot.Has(0); ++taken) FreeAll(depot.TakeFull(0, {}));
    return taken;
  };
  give(kDepotMagazinesMax + 100);
  depot.TrimAfterBurst();  // they have only just arrived

  give(take(30));
  depot.TrimAfterBurst();

  EXPECT_EQ(take(SIZE_MAX), kDepotMagazinesMax + 30);
}

TEST(MagazineTest, TheDepotTrimsAfterABurstNotDuringIt) {
  MagazineDepot depot;
  const auto give = [&](size_t magazines) {
    for (size_t i = 0; i < magazines; ++i) {
      Magazine full = depot.TakeEmpty();
      full.Push(BlockFromHeap(0));
      depot.GiveEmpty(depot.TakeEmpty(0, full));
    }
  };
  give(kDepotMagazinesMax + kTrimMagazines - 1);
  EXPECT_FALSE(depot.TrimAfterBurst());
  EXPECT_FALSE(depot.TrimAfterBurst()) << "that few are not worth it";

  give(1);
  EXPECT_FALSE(depot.TrimAfterBurst()) << "more may come";
  EXPECT_TRUE(depot.TrimAfterBurst());
  EXPECT_FALSE(depot.TrimAfterBurst());
}

}  // namespace
}  // namespace quern::internal
