// The checkouts of samples/shop and samples/market, whose grains are used as they are.

#include <atomic>
#include <vector>

#include "../../samples/market/kinds.h"
#include "../../samples/shop/kinds.h"
#include "must.h"
#include "nodes.h"
#include "purchase.h"
#include "quern/http.h"
#include "quern/runtime/call_headers.h"
#include "quern/runtime/header_scope.h"
#include "quern/schedule/limits.h"
#include "timed_run.h"

namespace quern::bench {
namespace {

// A shop with stock and funds, and the customers' own account of what they have bought.
template <typename ProductApi, typename Offer, typename WalletApi, typename Deposit,
          typename GetStatement, typename FrontApi, typename ListProducts>
class StockedShop {
 public:
  StockedShop(const Trial& trial, const ClusterNodeOptions& options)
      : nodes_(trial, options), sold_(trial.size) {
    nodes_.ForEach(trial.size, [&](int i) {
      Must(nodes_.of(i)
               .template Grain<ProductApi>(std::to_string(i))
               .Ask(Offer{.cents = 1, .count = kFirstPieces}, kCallTimeout));
    });
    nodes_.ForEach(kWallets,
                   [&](int i) { Must(Wallet(i).Ask(Deposit{kFirstCents}, kCallTimeout)); });
  }

  Nodes& nodes() { return nodes_; }

  // Draws a purchase, and notes it. Thread-safe.
  Purchase Choose(std::mt19937& random) {
    const Purchase purchase = DrawPurchase(random, static_cast<int>(sold_.size()));
    ++sold_[purchase.low];
    ++sold_[purchase.high];
    ++orders_[purchase.wallet];
    return purchase;
  }

  // The stock and the events are read from the database.
  void CheckBooks() {
    const auto listings =
        Must(nodes_.of(0).template Grain<FrontApi>("main").Ask(ListProducts{}, kCallTimeout));
    MustBalance("the number of products", std::ssize(listings), std::ssize(sold_));
    for (const auto& listing : listings) {
      MustBalance("the stock of product " + listing.product, listing.available,
                  kFirstPieces - sold_.at(std::stoul(listing.product)));
    }
    nodes_.ForEach(kWallets, [&](int i) {
      const int64_t orders = orders_[i];
      // The deposit is entry 1, so the last order has the only entry from this number on.
      const auto statement = Must(Wallet(i).Ask(GetStatement{.from = orders + 1}, kCallTimeout));
      MustBalance(absl::StrCat("the balance of wallet ", i), statement.cents,
                  kFirstCents - 2 * orders);
      MustBalance(absl::StrCat("the number of entries of wallet ", i),
                  orders + std::ssize(statement.entries), orders + 1);
    });
  }

 private:
  Ref<WalletApi> Wallet(int i) const {
    return nodes_.of(i).template Grain<WalletApi>(std::to_string(i));
  }

  Nodes nodes_;
  std::vector<std::atomic<int64_t>> sold_;
  std::vector<std::atomic<int64_t>> orders_ = std::vector<std::atomic<int64_t>>(kWallets);
};

using OutboxShop = StockedShop<shop::ProductApi, shop::Offer, shop::WalletApi, shop::Deposit,
                               shop::GetStatement, shop::FrontApi, shop::ListProducts>;
using Market = StockedShop<market::ProductApi, market::Offer, market::WalletApi, market::Deposit,
                           market::GetStatement, market::FrontApi, market::ListProducts>;

void AwaitPayment(const std::string& order, const std::function<bool()>& is_paid) {
  const Time began = SystemClock().Now();
  do {
    if (SystemClock().Now() - began > kCallTimeout)
      FailRun("order " + order + " has not been paid");
    Pause(kPollEvery);
  } while (!is_paid());
}

}  // namespace

void CheckoutFromCpp(const Trial& trial) {
  OutboxShop stocked(trial, {.kinds = shop::Kinds()});
  TimedRun run(trial);
  stocked.nodes().InActors(kCallers, [&](int caller) {
    std::mt19937 random(caller);
    run.Repeat([&](int64_t number) {
      const std::string id = std::to_string(number);
      const auto order = stocked.nodes().of(caller).Grain<shop::OrderApi>(id);
      const auto [wallet, low, high] = stocked.Choose(random);
      {
        const HeaderScope key({{kIdempotencyKeyHeader, id}});
        Must(order.Ask(shop::Checkout{std::to_string(wallet),
                                      {{std::to_string(low), 1}, {std::to_string(high), 1}}},
                       kCallTimeout));
      }
      AwaitPayment(id, [&] {
        return Must(order.Ask(shop::GetReceipt{}, kCallTimeout)).stage == shop::Stage::kPaid;
      });
    });
  });
  run.Print(2 * kOutboxTrimDelay);
  stocked.CheckBooks();
}

void CheckoutInTransaction(const Trial& trial) {
  Market stocked(trial, {.kinds = market::Kinds("")});
  TimedRun run(trial);
  stocked.nodes().InActors(kCallers, [&](int caller) {
    std::mt19937 random(caller);
    run.Repeat([&](int64_t number) {
      const std::string id = std::to_string(number);
      const auto [wallet, low, high] = stocked.Choose(random);
      const HeaderScope key({{kIdempotencyKeyHeader, id}});
      const auto order = stocked.nodes().of(caller).Grain<market::OrderApi>(id);
      const market::Checkout checkout{std::to_string(wallet),
                                      {{std::to_string(low), 1}, {std::to_string(high), 1}}};
      // An overloaded product refuses early, and the wait counts towards the latency.
      const Time deadline = SystemClock().Now() + kCallTimeout;
      auto receipt = order.Ask(checkout, kCallTimeout);
      while (absl::IsUnavailable(receipt.status()) && SystemClock().Now() < deadline) {
        Pause(kPollEvery);
        receipt = order.Ask(checkout, kCallTimeout);
      }
      Must(std::move(receipt));
    });
  });
  run.Print(Duration::zero());
  stocked.CheckBooks();
}

void CheckoutThroughHttp(const Trial& trial) {
  OutboxShop stocked(
      trial, {.kinds = shop::Kinds(),
              .http = {.expose = {Expose<shop::OrderApi, shop::Checkout, shop::GetReceipt>()}}});
  std::vector<HttpCaller> connections = stocked.nodes().ConnectHttp(kCallers);
  TimedRun run(trial);
  InThreads(kCallers, [&](int caller) {
    std::mt19937 random(caller);
    HttpCaller& http = connections[caller];
    run.Repeat([&](int64_t number) {
      const std::string id = std::to_string(number);
      const std::string order = "/v1/order/" + id;
      const auto [wallet, low, high] = stocked.Choose(random);
      http.Post(order + "/Checkout",
                absl::StrCat(R"({"customer":")", wallet, R"(","items":{")", low, R"(":1,")", high,
                             R"(":1}})"),
                id);
      AwaitPayment(id, [&] {
        return http.Post(order + "/GetReceipt", "{}", "").find(R"("stage":"Paid")") !=
               std::string::npos;
      });
    });
  });
  run.Print(2 * kOutboxTrimDelay);
  stocked.CheckBooks();
}

}  // namespace quern::bench
