#include "quern/runtime/internal/points_elsewhere.h"

#include <array>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include <gtest/gtest.h>

namespace quern::points_elsewhere_test {

using internal::HoldsView;

template <typename T>
struct With {
  int number = 0;
  T field = {};
};
struct Literal {
  static constexpr bool kQuernBorrows = true;
  std::string_view text;
};
struct Tree {
  std::string name;
  std::vector<Tree> children;
};
struct Incomplete;

TEST(HoldsViewTest, FindsViewsInStructsAndInTheTypesOfTheLibrary) {
  EXPECT_TRUE(HoldsView<With<std::string_view>>());
  EXPECT_TRUE(HoldsView<With<With<std::span<const int>>>>());
  EXPECT_TRUE(HoldsView<With<std::vector<std::optional<std::string_view>>>>());
  EXPECT_TRUE((HoldsView<With<std::map<std::string_view, int>>>()));
  EXPECT_TRUE((HoldsView<std::variant<int, std::array<With<std::string_view>, 2>>>()));
}

TEST(HoldsViewTest, AcceptsOwnedDataPointersAndDeclaredViews) {
  EXPECT_FALSE(HoldsView<Tree>());
  EXPECT_FALSE(HoldsView<With<std::shared_ptr<Incomplete>>>());
  EXPECT_FALSE(HoldsView<With<std::function<void(std::string_view)>>>());
  EXPECT_FALSE(HoldsView<With<const int*>>());
  EXPECT_FALSE(HoldsView<With<std::vector<Literal>>>());
}

}  // namespace quern::points_elsewhere_test
