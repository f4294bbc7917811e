// A TestCluster simulates three nodes on this thread, in virtual time.

#include <gtest/gtest.h>
#include <quern/runtime/memory_state_store.h>
#include <quern/testing/test_cluster.h>

#include <chrono>

#include "kinds.h"

namespace shop {
namespace {

using namespace std::chrono_literals;

// It stands in for the database that all nodes share.
struct Database : quern::MemoryStateStore {
  bool seen_by_other_processes() const override { return true; }
};

// Alice has 1,000 cents. There are five teas for 100 cents each, and one pot for 900.
class SmallShop {
 public:
  SmallShop() {
    EXPECT_TRUE(Grain<ProductApi>("tea").Ask(Offer{.cents = 100, .count = 5}).ok());
    EXPECT_TRUE(Grain<ProductApi>("pot").Ask(Offer{.cents = 900, .count = 1}).ok());
    EXPECT_TRUE(Grain<WalletApi>("alice").Ask(Deposit{1000}).ok());
  }

  template <typename Api>
  quern::Ref<Api> Grain(std::string_view key) {
    return cluster.system(0).Grain<Api>(key);
  }

  quern::Status Buy(const std::map<std::string, int64_t>& items) {
    return Grain<OrderApi>("1").Ask(Checkout{"alice", items}).status();
  }

  Stage AwaitEnd() {
    cluster.RunFor(90s);
    return Grain<FrontApi>("main").Ask(ListOrders{}).value().orders.at(0).stage;
  }

  std::string Books() {
    std::string books = std::to_string(Grain<WalletApi>("alice").Ask(GetStatement{}).value().cents);
    const auto listings = Grain<FrontApi>("main").Ask(ListProducts{}).value();
    for (const Listing& one : listings) {
      books += ", " + one.product + " " + std::to_string(one.available);
    }
    return books;
  }

  Database database;
  quern::testing::TestCluster cluster{
      {.kinds = Kinds(), .configure = [this](int, quern::ClusterNodeOptions& options) {
         options.system.state_store = &database;
       }}};
};

TEST(CheckoutTest, MovesMoneyAndStock) {
  SmallShop shop;
  ASSERT_TRUE(shop.Buy({{"tea", 1}, {"pot", 1}}).ok());

  EXPECT_EQ(shop.AwaitEnd(), Stage::kPaid);
  EXPECT_EQ(shop.Books(), "0, pot 0, tea 4");
}

TEST(CheckoutTest, AMissingItemReleasesTheOthers) {
  SmallShop shop;
  ASSERT_TRUE(shop.Buy({{"tea", 1}, {"pot", 2}}).ok());

  EXPECT_EQ(shop.AwaitEnd(), Stage::kOutOfStock);
  EXPECT_EQ(shop.Books(), "1000, pot 1, tea 5");
}

TEST(CheckoutTest, ADeclinedPaymentReleasesAllItemsDespiteACrashAtAnyStep) {
  for (auto delay = 0ms; delay < 12ms; delay += 2ms) {
    SmallShop shop;
    ASSERT_TRUE(shop.Buy({{"tea", 2}, {"pot", 1}}).ok());

    shop.cluster.RunFor(delay);
    for (int node = 0; node < shop.cluster.size(); ++node) shop.cluster.Restart(node);
    ASSERT_TRUE(shop.cluster.Settle().ok());

    EXPECT_EQ(shop.AwaitEnd(), Stage::kDeclined) << delay.count();
    EXPECT_EQ(shop.Books(), "1000, pot 1, tea 5") << delay.count();
  }
}

}  // namespace
}  // namespace shop
