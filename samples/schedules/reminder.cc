// A reminder: a cart expires unless it is paid in time. The reminder is stored, so it wakes the cart
// although the system in which it was set has stopped. With a SqliteStateStore, or in a cluster, that
// also holds across processes.

#include <quern/quern.h>
#include <quern/runtime/memory_state_store.h>
#include <quern/schedules.h>

#include <chrono>
#include <iostream>
#include <semaphore>
#include <string>
#include <vector>

using namespace std::chrono_literals;

constexpr auto kPatience = 1s;  // a shop would take 30min
std::counting_semaphore<> carts_expired{0};

struct Add {
  std::string item;
};
struct Pay {};
struct CartApi : quern::Protocol<void(Add), void(Pay), void(quern::ScheduleTick)> {
  static constexpr std::string_view kKind = "cart";
};

struct Cart : quern::Grain<CartApi> {
  quern::Status On(const Add& add) {
    items->push_back(add.item);
    // The save stores the item and the reminder, or neither.
    quern::Status set = quern::SetSchedule(Self(), "expire", quern::When::After(kPatience));
    return set.ok() ? items.Save() : set;
  }

  quern::Status On(const Pay&) {
    quern::Status cancelled = quern::CancelSchedule(Self(), "expire");
    return cancelled.ok() ? items.Clear() : cancelled;
  }

  quern::Status On(const quern::ScheduleTick&) {
    if (!items->empty()) Expire();
    return items.Clear();
  }

  void Expire() {
    std::cout << "the cart of " << key() << " expires with " << items->size() << " items\n";
    carts_expired.release();
  }

  quern::State<std::vector<std::string>> items{this};
};

int main() {
  quern::MemoryStateStore store;
  {
    quern::System system({.name = "first", .state_store = &store});
    if (!system.Host<Cart>().ok() || !quern::HostSchedules(system).ok()) return 1;
    const auto ann = system.Grain<CartApi>("ann");
    const auto ben = system.Grain<CartApi>("ben");
    if (!ann.Ask(Add{"tea"}).ok() || !ann.Ask(Pay{}).ok()) return 1;
    std::cout << "ann has paid, and ben has not; the system stops\n";
    if (!ben.Ask(Add{"milk"}).ok() || !ben.Ask(Add{"bread"}).ok()) return 1;
  }

  quern::System system({.name = "second", .state_store = &store});
  if (!system.Host<Cart>().ok() || !quern::HostSchedules(system).ok()) return 1;
  carts_expired.acquire();
}
