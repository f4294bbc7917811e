// A TestCluster simulates three nodes on this thread, in virtual time.

#include <gtest/gtest.h>
#include <quern/testing/test_cluster.h>

#include <chrono>
#include <set>
#include <utility>

#include "kinds.h"

namespace market {
namespace {

using namespace std::literals;
using quern::WorkflowPhase;

constexpr char kProvider[] = "https://provider.example";

// Alice has 1,000 cents. There are five teas for 100 cents each, and one pot for 900.
class SmallShop {
 public:
  explicit SmallShop(std::vector<quern::HostedKind> first = Kinds(kProvider))
      : kinds(std::move(first)) {
    EXPECT_TRUE(Grain<ProductApi>("tea").Ask(Offer{.cents = 100, .count = 5}).ok());
    EXPECT_TRUE(Grain<ProductApi>("pot").Ask(Offer{.cents = 900, .count = 1}).ok());
    EXPECT_TRUE(Grain<WalletApi>("alice").Ask(Deposit{1000}).ok());
  }

  template <typename Api>
  quern::Ref<Api> Grain(std::string_view key) {
    return cluster.system(0).Grain<Api>(key);
  }

  quern::Status Buy(const std::map<std::string, int64_t>& items) {
    return order().Ask(Checkout{"alice", items}).status();
  }

  quern::Ref<OrderApi> order() { return Grain<OrderApi>("1"); }
  quern::Ref<RefundApi> refund() { return Grain<RefundApi>("1"); }
  Stage StageOfOrder() { return order().Ask(GetReceipt{}).value().stage; }

  void BuyAndRequestRefund() {
    EXPECT_EQ(Buy({{"tea", 2}}), absl::OkStatus());
    EXPECT_EQ(order().Ask(RequestRefund{}), absl::OkStatus());
    cluster.RunFor(1s);
  }

  // Returns the phase in which the refund ends, and the reason that its order shows.
  std::pair<WorkflowPhase, std::string> Outcome() {
    cluster.RunFor(1min);
    return {refund().Ask(quern::DescribeWorkflow{}).value().phase,
            order().Ask(GetReceipt{}).value().why};
  }

  void RestartAll() {
    for (int node = 0; node < cluster.size(); ++node) cluster.Restart(node);
  }

  void Skip(std::chrono::hours time) {
    for (int node = 0; node < cluster.size(); ++node) cluster.ShiftWallClock(node, time);
    cluster.RunFor(1min);
  }

  std::string Books() {
    std::string books = std::to_string(Grain<WalletApi>("alice").Ask(GetStatement{}).value().cents);
    const auto listings = Grain<FrontApi>("main").Ask(ListProducts{}).value();
    for (const Listing& one : listings)
      books += ", " + one.product + " " + std::to_string(one.available);
    return books;
  }

  void Configure(quern::ClusterNodeOptions& options) {
    options.state_store = "postgres://";  // here a database in memory
    const auto pay = [this](const quern::FetchRequest& request) {
      payments.insert(request.key);
      return quern::FetchResponse{.status = provider_status};
    };
    options.kinds = kinds;
    options.kinds.insert(options.kinds.begin(), quern::FetchWith({.stub = pay}));
  }

  std::vector<quern::HostedKind> kinds;  // of the nodes that start from now on
  int provider_status = 200;
  std::set<std::string> payments;
  quern::testing::TestCluster cluster{
      {.configure = [this](int, quern::ClusterNodeOptions& options) { Configure(options); }}};
};

TEST(MarketTest, ACheckoutMovesMoneyAndStock) {
  SmallShop shop;

  EXPECT_EQ(shop.Buy({{"tea", 1}, {"pot", 1}}), absl::OkStatus());

  EXPECT_EQ(shop.Books(), "0, pot 0, tea 4");
}

TEST(MarketTest, ARefusedCheckoutChangesNothing) {
  SmallShop shop;

  EXPECT_EQ(shop.Buy({{"pot", 1}, {"tea", 6}}).message(), "tea is out of stock");
  EXPECT_EQ(shop.Buy({{"pot", 1}, {"tea", 2}}).message(), "the wallet has too little money");

  EXPECT_EQ(shop.Books(), "1000, pot 1, tea 5");
}

TEST(MarketTest, AnApprovedRefundIsPaidOnceDespiteACrashAtAnyStep) {
  for (auto delay = 0ms; delay < 12ms; delay += 2ms) {
    SmallShop shop;
    shop.BuyAndRequestRefund();
    ASSERT_TRUE(shop.order().Ask(Decide{.approved = true}).ok());

    shop.cluster.RunFor(delay);
    shop.RestartAll();
    shop.cluster.RunFor(90s);

    EXPECT_EQ(shop.StageOfOrder(), Stage::kRefunded) << delay.count();
    EXPECT_EQ(shop.Books(), "800, pot 1, tea 5") << delay.count();
    EXPECT_EQ(shop.payments.size(), 1U) << delay.count();
  }
}

TEST(MarketTest, ARefundIsGivenUpOnlyIfTheProviderDeclines) {
  SmallShop shop;
  shop.provider_status = 401;
  shop.BuyAndRequestRefund();
  ASSERT_TRUE(shop.order().Ask(Decide{.approved = true}).ok());
  shop.cluster.RunFor(5s);
  EXPECT_EQ(shop.StageOfOrder(), Stage::kRefunding);

  shop.provider_status = 402;

  EXPECT_EQ(shop.Outcome(), std::pair(WorkflowPhase::kFailed, "the provider has declined"s));
  EXPECT_EQ(shop.StageOfOrder(), Stage::kNotRefunded);
}

TEST(MarketTest, ARefundWithoutAnApprovalIsListedUntilItFailsAfterThreeDays) {
  SmallShop shop;
  shop.BuyAndRequestRefund();
  shop.Skip(48h);
  EXPECT_EQ(shop.Grain<FrontApi>("main").Ask(ListOrders{}).value().orders.size(), 1U);
  EXPECT_EQ(shop.Grain<FrontApi>("main").Ask(ListRefunds{}).value().size(), 1U);

  shop.Skip(kApprovalTime);

  EXPECT_EQ(shop.Outcome(),
            std::pair(WorkflowPhase::kFailed, "no approval has come in three days"s));
  EXPECT_TRUE(shop.Grain<FrontApi>("main").Ask(ListRefunds{}).value().empty());
  EXPECT_TRUE(shop.payments.empty());
}

TEST(MarketTest, ARejectedRefundFailsAndCannotBeApproved) {
  SmallShop shop;
  shop.BuyAndRequestRefund();

  EXPECT_TRUE(shop.order().Ask(Decide{.approved = false}).ok());
  EXPECT_TRUE(absl::IsFailedPrecondition(shop.order().Ask(Decide{.approved = true})));

  EXPECT_EQ(shop.Outcome(), std::pair(WorkflowPhase::kFailed, "the refund was rejected"s));
  EXPECT_TRUE(shop.payments.empty());
}

TEST(MarketTest, ACancelledRefundEndsAsCancelled) {
  SmallShop shop;
  shop.BuyAndRequestRefund();

  EXPECT_TRUE(shop.refund().Ask(quern::CancelWorkflow{}).ok());

  EXPECT_EQ(shop.Outcome(), std::pair(WorkflowPhase::kCancelled, "the refund was cancelled"s));
  EXPECT_TRUE(absl::IsFailedPrecondition(shop.order().Ask(Decide{.approved = true})));
  EXPECT_TRUE(shop.payments.empty());
}

// A crash of the order between its signal and its save leaves a signal that was never acknowledged.
TEST(MarketTest, ARefundFollowsTheDecisionThatItsOrderHasStored) {
  SmallShop shop;
  shop.BuyAndRequestRefund();
  ASSERT_TRUE(shop.order().Ask(Settle{.approved = false}).ok());

  ASSERT_TRUE(shop.refund().Ask(Decide{.approved = true}).ok());

  EXPECT_EQ(shop.Outcome(), std::pair(WorkflowPhase::kFailed, "the refund was rejected"s));
  EXPECT_TRUE(shop.payments.empty());
}

TEST(MarketTest, AnOrderDoesNotWaitForAWorkflowThatHasFailedBeforeIt) {
  SmallShop shop;
  ASSERT_TRUE(shop.refund().Ask(RequestRefund{}).ok());
  shop.cluster.RunFor(1s);
  ASSERT_TRUE(shop.Buy({{"tea", 2}}).ok());

  EXPECT_TRUE(absl::IsFailedPrecondition(shop.order().Ask(RequestRefund{})));
  EXPECT_EQ(shop.StageOfOrder(), Stage::kPaid);

  shop.Skip(25h);
  EXPECT_EQ(shop.order().Ask(RequestRefund{}), absl::OkStatus());
}

TEST(MarketTest, ARefundOfVersionOneContinues) {
  auto former = Kinds(kProvider);
  former.end()[-2] = quern::WorkflowKind<Refund>({.version = 1}, kProvider);
  SmallShop shop(former);
  shop.provider_status = 503;
  shop.BuyAndRequestRefund();
  ASSERT_TRUE(shop.order().Ask(Decide{.approved = true}).ok());
  shop.cluster.RunFor(1s);
  ASSERT_EQ(shop.refund().Ask(quern::DescribeWorkflow{}).value().version, 1U);

  shop.kinds = Kinds(kProvider);
  shop.RestartAll();
  shop.provider_status = 200;

  EXPECT_EQ(shop.Outcome(), std::pair(WorkflowPhase::kSucceeded, ""s));
  EXPECT_EQ(shop.payments.size(), 1U);
}

}  // namespace
}  // namespace market
