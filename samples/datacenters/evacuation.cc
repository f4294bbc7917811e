// Evacuates a datacenter while calls continue, and then switches it off. The carts keep their state in the
// store of their datacenter, with a mirror that lags. A drain waits for the mirror, so nothing is lost.
//
// The datacenters share this process to keep the sample short. From outside, the drain is
// `quern drain dc eu-west --to us-east`.

#include <quern/cluster_node.h>
#include <quern/datacenters.h>
#include <quern/quern.h>

#include <chrono>
#include <iostream>
#include <memory>
#include <string>

using namespace std::chrono_literals;

constexpr int kCarts = 50;

struct CartApi : quern::Protocol<int64_t(int64_t)> {  // adds items, answers their number
  static constexpr std::string_view kKind = "cart";
};
struct Cart : quern::Grain<CartApi> {
  quern::StatusOr<int64_t> On(const int64_t& n) { return items.SaveThen(*items += n); }
  quern::State<int64_t> items{this};
};

std::unique_ptr<quern::ClusterNode> StartDatacenter(const std::string& name) {
  const quern::GrainPlacement placement{.scope = quern::GrainScope::kGlobal,
                                        .home_state = quern::HomeState::kMirrored};
  return quern::ClusterNode::Start({.cluster = "shop",
                                    .kinds = {quern::KindOf<Cart>({.placement = placement})},
                                    .datacenter = name,
                                    .global_control_plane = "embedded",
                                    .home = [](const quern::GrainId&) { return "eu-west"; },
                                    .log = quern::LogLevel::kError})
      .value();
}

struct Round {};
struct CountWrong {};
struct Finish {};
struct CustomersApi : quern::Protocol<void(Round), int(CountWrong), void(Finish)> {};

// Adds an item to each cart again and again, and counts the calls that fail or find a wrong number.
struct Customers : quern::Actor<CustomersApi> {
  void On(const Round&, quern::Context& context) {
    if (finished) return;
    ++round;
    for (int i = 0; i < kCarts; ++i) {
      const auto items = context.Grain<CartApi>(std::to_string(i)).Ask(int64_t{1}, 30s);
      if (items.value_or(-1) != round) ++wrong;
    }
    Self().Tell(Round{});
  }
  int On(const CountWrong&) const { return wrong; }  // answered between two rounds
  void On(const Finish&) { finished = true; }

  int64_t round = 0;
  int wrong = 0;
  bool finished = false;
};

void ShowHomes(const quern::Datacenters& datacenters) {
  for (const quern::datacenter::HomeInfo& home : datacenters.Homes()) {
    std::cout << "  the home " << home.name << " is held by " << home.holder << "\n";
  }
}

int main() {
  const auto us = StartDatacenter("us-east");
  auto eu = StartDatacenter("eu-west");
  quern::Datacenters& datacenters = us->datacenters();
  std::cout << "both are active: " << datacenters.WaitFor({"us-east", "eu-west"}, 1min) << "\n";
  ShowHomes(datacenters);

  const quern::Ref<CustomersApi> customers = us->Spawn<Customers>("customers").value();
  customers.Tell(Round{});
  std::cout << "wrong answers so far: " << customers.Ask(CountWrong{}, 1min).value() << "\n";

  std::cout << "drain eu-west: " << datacenters.Drain("eu-west", {.to = "us-east"}) << "\n";
  ShowHomes(datacenters);
  std::cout << datacenters.Drain("us-east").message() << "\n";

  eu.reset();
  customers.Tell(Round{});
  customers.Tell(Finish{});
  std::cout << "wrong answers without eu-west: " << customers.Ask(CountWrong{}, 1min).value()
            << "\n";
}
