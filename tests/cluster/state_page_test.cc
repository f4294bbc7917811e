// A listing of stored states can stop behind any state, and continue there.

#include "quern/cluster/internal/state_page.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <random>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "../runtime/temp_folder.h"
#include "quern/cluster/control_plane_state_catalog.h"
#include "quern/cluster/embedded_control_plane.h"
#include "quern/runtime/sqlite_state_store.h"
#include "quern/testing/control_plane_calls.h"
#include "thread_executor.h"

namespace quern::cluster::internal::state_page_test {

using Texts = std::vector<std::string>;
using ReadPage = std::function<StatusOr<StatePage>(const std::string& cursor)>;

constexpr Duration kPageTimeout = std::chrono::seconds(20);

// Saves `count` states, out of the order of their keys. Returns "kind/key=data" for each, sorted.
Texts Fill(StateCatalog& catalog, const std::string& kind, int count) {
  Texts texts;
  for (int i = count; i > 0; --i) {
    const GrainId id(kind, "key " + std::to_string(1'000'000 + i));
    const auto claimed = testing::AwaitResult<StatusOr<ClaimedState>>(
        [&](auto done) { catalog.store().Claim(id, Epoch{0, 1, 1, 1}, kPageTimeout, done); });
    const auto saved = testing::AwaitResult<StatusOr<StateClaim>>([&](auto done) {
      catalog.store().Save(claimed.value().claim, {std::to_string(i), 0, {}}, kPageTimeout, done);
    });
    EXPECT_TRUE(saved.ok()) << saved.status();
    texts.push_back(id.ToString() + "=" + std::to_string(i));
  }
  std::ranges::sort(texts);
  return texts;
}

// Takes a random part of each page, or with the seed 0 all of it.
Texts List(const ReadPage& read, uint64_t seed) {
  std::mt19937_64 random(seed);
  Texts texts;
  std::string cursor;
  do {
    const StatePage page = read(cursor).value();
    const size_t all = page.entries.size();
    const size_t taken = seed == 0 || all == 0 ? all : 1 + random() % all;
    for (size_t i = 0; i < taken; ++i) {
      const StoredState& state = page.entries[i].state;
      texts.push_back(state.id.ToString() + "=" + state.snapshot.data);
    }
    cursor = taken == all ? page.cursor : page.entries[taken - 1].cursor;
  } while (!cursor.empty());
  return texts;
}

ReadPage PagesOfCarts(StateCatalog& catalog) {
  return
      [&](const auto& cursor) { return ReadStatePage(catalog, "cart", cursor, 7, kPageTimeout); };
}

TEST(StatePageTest, ADatabaseListsEachStateOfAKindOnceAndInOrder) {
  const TempFolder folder;
  const auto store = SqliteStateStore::Open({.path = folder.path() + "/state.db"}).value();
  const Texts carts = Fill(*store, "cart", 40);
  Fill(*store, "user", 3);

  EXPECT_EQ(PagesOfCarts(*store)("").value().entries.size(), 7u);
  for (uint64_t seed = 0; seed < 5; ++seed)
    EXPECT_EQ(List(PagesOfCarts(*store), seed), carts) << "seed " << seed;
}

TEST(StatePageTest, ACatalogThatCannotSeekListsEachStateOnceAndInOrder) {
  testing::ThreadExecutor executor;
  EmbeddedControlPlane plane(executor);
  ControlPlaneStateCatalog catalog(plane, executor, {.cluster = "shop"});
  const Texts carts = Fill(catalog, "cart", 40);
  Fill(catalog, "user", 3);

  for (uint64_t seed = 0; seed < 5; ++seed)
    EXPECT_EQ(List(PagesOfCarts(catalog), seed), carts) << "seed " << seed;
}

class PlanePageTest : public ::testing::Test {
 protected:
  testing::ThreadExecutor executor_;
  EmbeddedControlPlane plane_{executor_};
  ControlPlaneStateCatalog catalog_{plane_, executor_, {.cluster = "shop"}};
  const ReadPage read_ = [this](const std::string& cursor) {
    return ReadStatePage(plane_, "shop", cursor, kPageTimeout);
  };
};

TEST_F(PlanePageTest, AControlPlaneListsEachStateOfAllKindsOnce) {
  Texts all = Fill(catalog_, "cart", 300);
  all.append_range(Fill(catalog_, "user", 300));

  for (uint64_t seed = 0; seed < 5; ++seed) {
    Texts listed = List(read_, seed);
    std::ranges::sort(listed);
    EXPECT_EQ(listed, all) << "seed " << seed;
  }
}

TEST_F(PlanePageTest, ACursorThatIsNotFromAPageIsRefused) {
  EXPECT_TRUE(absl::IsInvalidArgument(read_("no cursor").status()));
  EXPECT_TRUE(absl::IsInvalidArgument(PagesOfCarts(catalog_)("two\nlines").status()));
}

}  // namespace quern::cluster::internal::state_page_test
