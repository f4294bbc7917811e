#include "quern/cluster/location_cache.h"

#include <array>
#include <string>

#include <gtest/gtest.h>

namespace quern::cluster {
namespace {

Location At(uint8_t process, uint64_t counter) {
  Location location;
  location.peer.address = "node-" + std::to_string(process);
  location.peer.process_id[0] = process;
  location.epoch.counter = counter;
  return location;
}

TEST(LocationCacheTest, FindReturnsTheLocationThatWasPut) {
  LocationCache cache(100);
  const GrainId id("cart", "alice");

  EXPECT_EQ(cache.Find(id), std::nullopt);
  cache.Put(id, At(1, 5));

  EXPECT_EQ(cache.Find(id), At(1, 5));
}

TEST(LocationCacheTest, GrainsWithOneHashKeepTheirOwnLocations) {
  LocationCache cache(1000);
  const std::array<GrainId, 3> ids = {{{"cart", "alice"}, {"cart", "bob"}, {"user", "alice"}}};
  const auto key = [&](size_t grain) { return LocationCache::Key(ids[grain], /*known_hash=*/42); };

  cache.Put(key(0), At(1, 5));
  EXPECT_EQ(cache.Find(key(1)), std::nullopt);
  EXPECT_EQ(cache.Find(key(2)), std::nullopt);
  cache.Put(key(1), At(2, 6));
  cache.Put(key(2), At(3, 7));
  cache.Erase(key(0), At(1, 9).epoch);

  EXPECT_EQ(cache.Find(key(0)), std::nullopt);
  EXPECT_EQ(cache.Find(key(1)), At(2, 6));
  EXPECT_EQ(cache.Find(key(2)), At(3, 7));
}

TEST(LocationCacheTest, ALargeCacheForgetsTheLocationsThatAreNotUsed) {
  LocationCache cache(100'000);
  const GrainId used("cart", "0");
  for (int key = 0; key < 50'000; ++key) cache.Put(GrainId{"cart", std::to_string(key)}, At(1, 5));
  const auto age = [&] {
    EXPECT_TRUE(cache.Find(used).has_value());
    for (size_t shard = 0; shard < kLocationShards; ++shard) cache.Age(shard);
  };

  for (uint32_t round = 0; round < LocationCache::kAgeMax; ++round) age();
  EXPECT_EQ(cache.size(), 50'000u);
  EXPECT_TRUE(cache.is_large());
  age();

  EXPECT_EQ(cache.size(), 1u);
  EXPECT_FALSE(cache.is_large());
  EXPECT_TRUE(cache.Find(used).has_value());
}

TEST(LocationCacheTest, TheLocationWithTheHigherEpochIsKept) {
  LocationCache cache(100);
  const GrainId id("cart", "alice");

  cache.Put(id, At(1, 5));
  cache.Put(id, At(2, 4));
  EXPECT_EQ(cache.Find(id), At(1, 5));
  cache.Put(id, At(2, 6));

  EXPECT_EQ(cache.Find(id), At(2, 6));
}

TEST(LocationCacheTest, EraseKeepsALocationWithAHigherEpoch) {
  LocationCache cache(100);
  const GrainId id("cart", "alice");
  cache.Put(id, At(1, 5));

  cache.Erase(id, At(1, 4).epoch);
  EXPECT_EQ(cache.Find(id), At(1, 5));
  cache.Erase(id, At(1, 5).epoch);

  EXPECT_EQ(cache.Find(id), std::nullopt);
}

TEST(LocationCacheTest, TheLeastRecentlyUsedLocationIsEvicted) {
  LocationCache cache(2 * kLocationShards);
  const GrainId kept("cart", "kept");
  cache.Put(kept, At(1, 1));

  for (int i = 0; i < 10'000; ++i) {
    cache.Put(GrainId("cart", std::to_string(i)), At(1, 1));
    ASSERT_TRUE(cache.Find(kept).has_value()) << "evicted right after its use, by entry " << i;
  }

  EXPECT_EQ(cache.size(), 2 * kLocationShards);
}

TEST(LocationCacheTest, EraseProcessRemovesAllLocationsOfTheProcess) {
  LocationCache cache(1000);
  for (int i = 0; i < 100; ++i) {
    cache.Put(GrainId("cart", std::to_string(i)), At(static_cast<uint8_t>(1 + i % 2), 1));
  }

  cache.EraseProcess(At(1, 1).peer.process_id);

  EXPECT_EQ(cache.size(), 50u);
  EXPECT_EQ(cache.Find(GrainId("cart", "0")), std::nullopt);
  EXPECT_TRUE(cache.Find(GrainId("cart", "1")).has_value());
}

}  // namespace
}  // namespace quern::cluster
