// The front of the shop has no state, so each node runs its own. It answers queries from the store,
// without activating the grains that it lists.

#ifndef QUERN_SAMPLES_MARKET_FRONT_H_
#define QUERN_SAMPLES_MARKET_FRONT_H_

#include <quern/query.h>

#include "api.h"
#include "product.h"

namespace market {

inline constexpr size_t kOrdersPerPage = 20;

class Front : public quern::Grain<FrontApi> {
 public:
  // Returns the first 1,000 products by name.
  quern::StatusOr<std::vector<Listing>> On(const ListProducts&, quern::Context& context) {
    const auto page = quern::Query<ProductApi, Stock>(
        context.system(),
        {.where = {{"cents", quern::Is::kAbove, 0}}, .limit = quern::kQueryLimitMax});
    if (!page.ok()) return page.status();
    std::vector<Listing> listings;
    for (const auto& [product, stock] : page->rows) {
      listings.push_back({product, stock.cents, stock.available});
    }
    return listings;
  }

  // Returns one page of the orders, the latest first.
  quern::StatusOr<Orders> On(const ListOrders& list, quern::Context& context) {
    const quern::WallTime since = list.since.value_or(quern::WallTime());
    const auto page = quern::Query<OrderApi, Receipt>(
        context.system(), {.where = {{"placed", quern::Is::kAtLeast, since}},
                           .order_by = "placed",
                           .descending = true,
                           .limit = kOrdersPerPage,
                           .page = list.after});
    if (!page.ok()) return page.status();
    Orders found{.orders = {}, .next = page->next};
    for (const auto& row : page->rows) found.orders.push_back(row.value);
    return found;
  }

  // Returns the orders whose refund is under way: the oldest 1,000.
  quern::StatusOr<std::vector<Receipt>> On(const ListRefunds&, quern::Context& context) {
    const auto page = quern::Query<OrderApi, Receipt>(
        context.system(), {.where = {{"stage", quern::Is::kEqual, Stage::kRefunding}},
                           .order_by = "placed",
                           .limit = quern::kQueryLimitMax});
    if (!page.ok()) return page.status();
    std::vector<Receipt> orders;
    for (const auto& row : page->rows) orders.push_back(row.value);
    return orders;
  }
};

}  // namespace market

#endif  // QUERN_SAMPLES_MARKET_FRONT_H_
