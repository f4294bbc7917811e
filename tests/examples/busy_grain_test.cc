// The example of busy grains in docs/use/state-stores.md.

#include <gtest/gtest.h>

#include "quern/quern.h"
#include "quern/testing/step_system.h"

namespace busy_grain_test {

struct Add {
  int64_t amount = 0;
};
struct TotalApi : quern::Protocol<int64_t(Add)> {
  static constexpr std::string_view kKind = "total";
};

struct Total : quern::Grain<TotalApi> {
  quern::StatusOr<int64_t> On(const Add& m) {
    return total.UpdateSoon([&](int64_t& value) { return value += m.amount; });
  }
  quern::State<int64_t> total{this};
};

TEST(BusyGrainExampleTest, TheNextActivationHasAnAnsweredChange) {
  quern::testing::StepSystem system;
  ASSERT_TRUE(system.Host<Total>().ok());
  const auto total = system.Grain<TotalApi>("a");

  ASSERT_EQ(total.Ask(Add{40}).value(), 40);
  ASSERT_TRUE(system.Deactivate(total).ok());

  EXPECT_EQ(total.Ask(Add{2}).value(), 42);
}

}  // namespace busy_grain_test
