// The first program of the guide (docs/guide/first-actor.md).

// begin: first-main
#include <iostream>

#include "stock.h"

int main() {
  quern::System system("shop");
  const quern::Ref<StockApi> stock = system.Spawn<Stock>("stock").value();

  stock.Tell(Deliver{"tea", 2});
  for (int i = 0; i < 3; ++i) {
    const quern::StatusOr<int> left = stock.Ask(Take{"tea"});
    if (left.ok()) {
      std::cout << *left << " left\n";
    } else {
      std::cout << left.status() << "\n";
    }
  }
}  // the destructor of the System stops the actors
// end: first-main
