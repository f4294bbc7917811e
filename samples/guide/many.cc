// The examples of docs/guide/many.md.

#include <quern/channels.h>
#include <quern/runtime/router.h>
#include <quern/topics.h>

#include <iostream>

#include "tour.h"

// begin: events
struct SoldOut {
  std::string item;
};

// end: events

void ShowEvents(quern::System& system) {
  // begin: events
  auto sold_out = system.events().Subscribe<SoldOut>().value();
  auto stops = system.events().Subscribe<quern::ActorStopped>().value();

  system.events().Publish(SoldOut{"tea"});  // in a handler: context.system().events()
  system.Spawn<Stock>("cellar").value().Stop();

  std::cout << "sold out: " << sold_out.Next(5s).value().item << "\n";
  std::cout << "stopped: " << stops.Next(5s).value().path << "\n";
  // end: events
}

void ShowRouter(quern::System& system) {
  const auto stock = SpawnStock(system, 10);
  // begin: router
  const quern::RouterOptions options{.strategy = quern::Routing::kRoundRobin, .size = 2};
  const quern::Ref<ClerkApi> clerks = system.SpawnRouter<Clerk>("clerks", options, stock).value();
  for (const char* customer : {"ann", "bob", "cy"}) {
    std::cout << clerks.Ask(Sell{customer, "tea"}).value() << "\n";
  }
  // end: router
}

// begin: packer
struct Order {
  int number = 0;
};
struct PackerApi : quern::Protocol<void(Order)> {};

class Packer : public quern::Actor<PackerApi> {
 public:
  quern::Status OnStart(quern::Context& context) {
    auto orders = context.system().Receive<Order>("orders", {.buffer = 2});
    if (!orders.ok()) return orders.status();
    feed_ = orders->ReceiveInto(Self()).value();  // each value becomes a message
    return absl::OkStatus();
  }
  void On(const Order& m) { std::cout << "packed order " << m.number << "\n"; }

 private:
  quern::Feed feed_;
};
// end: packer

void ShowChannel(quern::System& system) {
  // begin: channel
  const auto orders = system.Send<Order>("orders").value();
  std::cout << "without a packer: " << orders.Send(Order{0}, 10ms).outcome() << "\n";

  system.Spawn<Packer>("packer").value();
  for (int number = 1; number <= 4; ++number) {
    const quern::Receipt receipt = orders.Send(Order{number});  // waits while the packer is full
    if (!receipt.Wait().accepted()) std::cout << receipt.status() << "\n";
  }
  // end: channel
  system.WaitUntilQuiet();
}

// begin: window
struct Offer {
  int cents = 0;
};
struct WindowApi : quern::Protocol<void(quern::TopicMessage<Offer>)> {};

class Window : public quern::Actor<WindowApi> {
 public:
  quern::Status OnStart(quern::Context& context) {
    return context.system().topics().Subscribe<Offer>("offers.tea.*", Self());
  }
  void On(const quern::TopicMessage<Offer>& m) {
    std::cout << m.topic << " costs " << m.value.cents << "\n";
  }
};
// end: window

void ShowTopic(quern::System& system) {
  // begin: topic
  system.Spawn<Window>("window").value();
  system.WaitUntilQuiet();  // OnStart runs after Spawn() has returned

  system.topics().Publish("offers.tea.green", Offer{250}).IgnoreError();
  system.topics().Publish("offers.cake.lemon", Offer{400}).IgnoreError();
  system.topics().Publish("offers.tea.black", Offer{220}).IgnoreError();
  // end: topic
  system.WaitUntilQuiet();
}

void Many() {
  Show("events", ShowEvents);
  Show("router", ShowRouter);
  Show("channel", ShowChannel);
  Show("topic", ShowTopic);
}
