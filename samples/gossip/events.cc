// One member watches another one join, change its metadata and leave.

#include <quern/gossip/gossip.h>

#include <iostream>

using quern::gossip::Gossip;

int main() {
  auto watcher = Gossip::Start({.name = "watcher"}).value();
  quern::gossip::Subscription events = watcher->Subscribe();
  const auto print_next = [&] {
    const quern::gossip::Event event = events.Next(std::chrono::seconds(30)).value();
    std::cout << event.kind << ": " << event.member.name;
    for (const auto& entry : event.member.metadata.entries()) {
      std::cout << ", " << entry.key << " = " << entry.value.AsText();
    }
    std::cout << "\n";
  };
  print_next();  // the first event is always a snapshot

  auto worker = Gossip::Start({.name = "worker"}).value();
  if (!worker->Join({watcher->address()}).ok()) return 1;
  print_next();

  if (!worker->SetMetadata("state", "draining").ok()) return 1;
  print_next();

  if (!worker->Leave().ok()) return 1;
  print_next();
}
