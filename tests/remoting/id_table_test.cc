#include "base/id_table.h"

#include <map>
#include <random>

#include <gtest/gtest.h>

namespace quern::remoting {
namespace {

TEST(IdTableTest, ItActsAsAMapWhileIdsCollide) {
  std::mt19937_64 random(1);
  for (const size_t count : {3U, 14U, 250U}) {
    std::vector<uint64_t> ids{0};
    while (ids.size() < count) ids.push_back(random());
    IdTable<int> table;
    std::map<uint64_t, int> model;

    for (int step = 0; step < 20000; ++step) {
      const uint64_t id = ids[random() % count];
      const int* const found = table.Find(id);
      ASSERT_EQ(found == nullptr ? -1 : *found, model.contains(id) ? model[id] : -1) << step;
      if (random() % 3 == 0) {
        table.Erase(id);
        model.erase(id);
      } else {
        table.Put(id, model[id] = step);
      }
      ASSERT_EQ(table.size(), model.size()) << step;
    }
  }
}

}  // namespace
}  // namespace quern::remoting
