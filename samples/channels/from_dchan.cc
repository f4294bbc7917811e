// dchan's introductory example, without a broker or a leader. Each process sends and receives on one
// channel. Start three of them, and kill any one:
//
//   channels_from_dchan a              prints its address
//   channels_from_dchan b ADDRESS
//   channels_from_dchan c ADDRESS

#include <quern/channels.h>
#include <quern/gossip/gossip.h>

#include <iostream>
#include <string>

using namespace std::chrono_literals;

int main(int argc, char** argv) {
  if (argc < 2) {
    std::cerr << "usage: channels_from_dchan NAME [SEED]\n";
    return 2;
  }
  const std::string name = argv[1];
  auto gossip = quern::gossip::Gossip::Start({.name = name}).value();
  if (const auto joined = argc > 2 ? gossip->Join({argv[2]}).status() : quern::Status();
      !joined.ok()) {
    std::cerr << joined << "\n";
    return 1;
  }
  std::cout << "address " << gossip->address() << std::endl;

  quern::Channels channels;
  if (!channels.Attach(*gossip).ok()) return 1;
  auto inbox = channels.Receive<std::string>("greetings", {.buffer = 10}).value();
  auto outbox = channels.Send<std::string>("greetings", {.buffer = 10}).value();

  for (int number = 1; number <= 10'000; ++number) {
    const std::string greeting = "hello " + std::to_string(number) + " from " + name;
    const quern::Receipt receipt = outbox.Send(greeting, 5s).Wait();
    std::cout << "sent " << greeting << ": " << receipt.outcome() << " " << receipt.node() << "\n";

    const quern::Time next = quern::SystemClock().Now() + 20ms;
    for (auto got = inbox.Receive(next); got.ok(); got = inbox.Receive(next)) {
      std::cout << "got " << *got << "\n";
    }
    std::cout.flush();
  }
}
