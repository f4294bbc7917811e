// One member of a cluster, for compare_hosts.py. It has the default settings and a key. It prints
// "NANOSECONDS EVENT NAME" for each event, and leaves when its standard input ends.

#include <iostream>
#include <limits>
#include <string>
#include <thread>

#include "quern/gossip/gossip.h"

namespace {

using quern::gossip::Event;

template <typename What>
void Say(const What& what, const std::string& name) {
  std::cout << quern::SystemClock().WallNow().time_since_epoch().count() << " " << what << " "
            << name << std::endl;
}

void PrintEvents(quern::gossip::Subscription events) {
  for (auto event = events.Next(); event.ok(); event = events.Next()) {
    for (const auto& member : event->members) Say(Event::kJoined, member.name);
    if (event->kind != Event::kSnapshot) Say(event->kind, event->member.name);
  }
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 5) {
    std::cerr << "usage: quern_gossip_member NAME IP SEED_IP KEY_FILE\n";
    return 2;
  }
  Say("starting", argv[1]);
  const auto gossip = quern::gossip::Gossip::Start(
      {.name = argv[1],
       .transport = {.listen = std::string(argv[2]) + ":7946", .security = {.key_file = argv[4]}},
       .discovery = {.seeds = {argv[3]}}});
  if (!gossip.ok()) {
    std::cerr << gossip.status() << "\n";
    return 1;
  }
  const std::jthread printer(PrintEvents, (*gossip)->Subscribe());
  std::cin.ignore(std::numeric_limits<std::streamsize>::max());
  return (*gossip)->Leave().ok() ? 0 : 1;
}
