// The example of quern/runtime/stored_map.h.

#include "quern/runtime/stored_map.h"

#include <gtest/gtest.h>

#include "quern/quern.h"
#include "quern/testing/step_system.h"

namespace stored_map_example {

struct Deliver {
  std::string item;
  int64_t pieces = 0;
};
struct WarehouseApi : quern::Protocol<int64_t(Deliver)> {
  static constexpr std::string_view kKind = "warehouse";
};
struct Totals {
  int64_t pieces = 0;
};
struct Shelf {
  int64_t pieces = 0;
};

struct Warehouse : quern::Grain<WarehouseApi> {
  quern::StatusOr<int64_t> On(const Deliver& m) {
    return totals.Update([&](Totals& changed) {
      changed.pieces += m.pieces;
      return shelves.Edit(m.item).pieces += m.pieces;
    });
  }
  quern::State<Totals> totals{this};
  quern::StoredMap<std::string, Shelf> shelves{this, "shelves"};
};

TEST(StoredMapExampleTest, AShelfOutlivesItsActivation) {
  quern::testing::StepSystem system;
  ASSERT_TRUE(system.Host<Warehouse>().ok());
  const auto warehouse = system.Grain<WarehouseApi>("main");
  ASSERT_TRUE(warehouse.Ask(Deliver{"tea", 2}).ok());

  ASSERT_TRUE(system.Deactivate(warehouse).ok());

  EXPECT_EQ(warehouse.Ask(Deliver{"tea", 3}).value(), 5);
}

TEST(StoredMapExampleTest, ItWorksOutsideASystem) {
  Warehouse warehouse;

  EXPECT_EQ(warehouse.On(Deliver{"tea", 2}).value(), 2);
  EXPECT_TRUE(warehouse.totals.Clear().ok());
  EXPECT_TRUE(warehouse.shelves.empty());
}

}  // namespace stored_map_example
