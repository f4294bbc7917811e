#include "quern/runtime/internal/flat_table.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <random>
#include <vector>

#include <gtest/gtest.h>

namespace quern::internal {
namespace {

std::map<uint64_t, int> ContentsOf(const FlatTable<int>& table) {
  std::map<uint64_t, int> contents;
  table.ForEach([&](uint64_t id, int value) { contents[id] = value; });
  return contents;
}

TEST(FlatTableTest, ItActsAsAMapWhileIdsCollide) {
  std::mt19937_64 random(1);
  for (const size_t count : {3U, 14U, 250U}) {
    std::vector<uint64_t> ids(count);
    std::ranges::generate(ids, std::ref(random));
    FlatTable<int> table;
    std::map<uint64_t, int> model;

    for (int step = 0; step < 20000; ++step) {
      const uint64_t id = ids[random() % count];
      const int* const found = table.Find(id);
      ASSERT_EQ(found == nullptr ? -1 : *found, model.contains(id) ? model[id] : -1) << step;
      if (step % 1000 == 999) {
        table.EraseIf([](int value) { return value % 16 != 0; });
        table.ShrinkIfSparse();
        std::erase_if(model, [](const auto& entry) { return entry.second % 16 != 0; });
        ASSERT_EQ(ContentsOf(table), model) << step;
      } else if (random() % 3 == 0) {
        table.Erase(id);
        model.erase(id);
      } else {
        table[id] = model[id] = step;
      }
      ASSERT_EQ(table.size(), model.size()) << step;
    }
  }
}

TEST(FlatTableTest, TheIdZeroFindsNothing) {
  FlatTable<int> table;
  table[7] = 1;

  table.Erase(uint64_t{0});

  EXPECT_EQ(table.Find(0), nullptr);
  EXPECT_EQ(table.size(), 1U);
}

TEST(FlatTableTest, APredicateTellsValuesOfOneIdApart) {
  FlatTable<int> table;
  for (int value = 1; value <= 20; ++value) table.Add(7) = value;
  const auto find = [&](int wanted) {
    return table.Find(7, [=](int its) { return its == wanted; });
  };

  table.Erase(find(5));

  EXPECT_EQ(find(5), nullptr);
  for (const int value : {1, 4, 6, 20}) EXPECT_NE(find(value), nullptr) << value;
}

// A table that kept the order of its values would put the last ones into one run of slots.
TEST(FlatTableTest, ValuesThatAreErasedInTheOrderOfAWalkLeaveNoCluster) {
  std::mt19937_64 random(1);
  FlatTable<int> table;
  for (int i = 0; i < 40'000; ++i) table.Add(random());
  std::vector<uint64_t> ids;
  table.ForEach([&](uint64_t id, int) { ids.push_back(id); });

  for (size_t i = 0; i < 37'000; ++i) {
    table.Erase(ids[i]);
    table.ShrinkIfSparse();
  }

  size_t run = 0;
  size_t longest = 0;
  const int* last = nullptr;
  table.ForEach([&](uint64_t, const int& value) {
    constexpr ptrdiff_t kSlotBytes = 16;
    const bool is_next = last != nullptr && reinterpret_cast<const char*>(&value) ==
                                                reinterpret_cast<const char*>(last) + kSlotBytes;
    run = is_next ? run + 1 : 1;
    longest = std::max(longest, run);
    last = &value;
  });
  EXPECT_GT(longest, 1U);
  EXPECT_LT(longest, 50U);
}

}  // namespace
}  // namespace quern::internal
