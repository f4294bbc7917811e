// An order that is saved and announced in one step. The warehouse is closed at first, and the system
// stops before it opens. The next system delivers the announcement, although nothing calls the order.

#include <quern/outbox.h>
#include <quern/quern.h>
#include <quern/runtime/logger.h>
#include <quern/runtime/memory_state_store.h>

#include <iostream>
#include <semaphore>
#include <string>
#include <vector>

std::counting_semaphore<> orders_announced{0};

struct Placed {
  std::string order;
  std::string item;
};
struct WarehouseApi : quern::Protocol<quern::Confirmation(quern::Batch<Placed>)> {
  static constexpr std::string_view kKind = "warehouse";
};

struct Stock {
  std::vector<Placed> to_pack;
  quern::Marks marks;
};
struct Warehouse : quern::Grain<WarehouseApi> {
  quern::StatusOr<quern::Confirmation> On(const quern::Batch<Placed>& batch) {
    const auto accept = [&](const Placed& placed) { Accept(placed); };
    return stock.SaveThen(stock->marks.Apply(batch, accept));
  }

  void Accept(const Placed& placed) {
    stock->to_pack.push_back(placed);
    std::cout << "the warehouse packs " << placed.item << " for order " << placed.order << "\n";
    orders_announced.release();
  }

  quern::State<Stock> stock{this};
};

struct Place {
  std::string item;
};
struct OrderApi : quern::Protocol<void(Place)> {
  static constexpr std::string_view kKind = "order";
};
struct OrderData {
  std::string item;
};

struct Order : quern::Grain<OrderApi> {
  quern::Status On(const Place& place, quern::Context& context) {
    return order.Update([&](OrderData& data) {  // the item and the message, or neither
      data.item = place.item;
      order.Send(context.Grain<WarehouseApi>("main"), Placed{key(), place.item});
    });
  }
  quern::StateWithOutbox<OrderData, Placed> order{this};
};

int main() {
  quern::MemoryStateStore store;
  {
    quern::System system({.name = "first", .logger = &quern::NullLogger(), .state_store = &store});
    if (!system.Host<Order>().ok() || !quern::HostSchedules(system).ok()) return 1;
    std::cout << "order 17 is placed: " << system.Grain<OrderApi>("17").Ask(Place{"tea"}) << "\n";
  }
  std::cout << "the system has stopped\n";

  quern::System system({.name = "second", .state_store = &store});
  if (!system.Host<Order>().ok() || !system.Host<Warehouse>().ok()) return 1;
  if (!quern::HostSchedules(system).ok()) return 1;
  orders_announced.acquire();
}
