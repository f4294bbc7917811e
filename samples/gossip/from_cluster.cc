// The example of BurntSushi/cluster: two nodes, a broadcast, and an inbox.

#include <quern/gossip/gossip.h>

#include <iostream>

int main() {
  auto n1 = quern::gossip::Gossip::Start().value();  // on a free port of 127.0.0.1
  auto n2 = quern::gossip::Gossip::Start({.inbox = true}).value();

  // Join() returns when the two know each other, so the broadcast needs no callback.
  if (auto joined = n1->Join({n2->address()}); !joined.ok()) {
    std::cerr << "Could not connect node 1 to node 2: " << joined.status() << "\n";
    return 1;
  }
  if (!n1->Broadcast("Hello, world!").ok()) return 1;

  std::cout << n2->Receive().value().payload().bytes() << "\n";
}
