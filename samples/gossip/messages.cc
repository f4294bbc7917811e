// Typed requests to all members with a tag. Each reply is a value or the error of its handler.

#include <quern/gossip/gossip.h>

#include <iostream>
#include <set>

using quern::gossip::Gossip;

struct Reserve {  // a plain struct is a message
  std::string item;
  int amount = 0;
};

std::unique_ptr<Gossip> StartStore(const std::string& name, int stock, const std::string& seed) {
  auto store = Gossip::Start({.name = name, .tags = {"store"}}).value();
  store->On<Reserve>([stock](const Reserve& order) mutable -> quern::StatusOr<int> {
    if (order.amount > stock) return absl::FailedPreconditionError("too little " + order.item);
    return stock -= order.amount;  // handlers run one at a time, so this needs no lock
  });
  store->Join({seed}).IgnoreError();  // after a failure it keeps trying
  return store;
}

int main() {
  auto shop = Gossip::Start({.name = "shop", .expected_members = 3}).value();
  const auto east = StartStore("east", 10, shop->address());
  const auto west = StartStore("west", 2, shop->address());
  if (!shop->WaitForAll(std::chrono::seconds(30)).ok()) return 1;

  const auto replies =
      shop->RequestMany<int>(quern::gossip::Tagged("store"), Reserve{"tea", 3}).value();
  std::set<std::string> lines;
  for (const auto& [store, left] : replies) {
    lines.insert(store.name + ": " +
                 (left.ok() ? std::to_string(*left) + " left" : left.status().ToString()));
  }
  for (const std::string& line : lines) std::cout << line << "\n";
}
