// A pipeline over three nodes: one counts, one squares, and one adds up. The buffers are small, so the
// slowest stage sets the pace. Each stage closes its output when its input has ended.
//
// The nodes share this process to keep the sample short. They talk only through their sockets.

#include <quern/channels.h>
#include <quern/gossip/gossip.h>

#include <cstdint>
#include <iostream>
#include <thread>

struct Node {
  explicit Node(const std::string& name, const Node* seed = nullptr)
      : gossip(quern::gossip::Gossip::Start({.name = name}).value()) {
    if (seed != nullptr) gossip->Join({seed->gossip->address()}).value();
    channels.Attach(*gossip).IgnoreError();
  }

  std::unique_ptr<quern::gossip::Gossip> gossip;
  quern::Channels channels;
};

void Count(quern::Channels& channels) {
  auto numbers = channels.Send<int64_t>("numbers").value();
  for (int64_t number = 1; number <= 1000; ++number) numbers.Send(number);
  numbers.Close().IgnoreError();
}

void Square(quern::Channels& channels) {
  auto numbers = channels.Receive<int64_t>("numbers", {.buffer = 10}).value();
  auto squares = channels.Send<int64_t>("squares").value();
  for (const int64_t number : numbers) squares.Send(number * number);
  squares.Close(numbers.close_reason()->status).IgnoreError();
}

int main() {
  Node source("source");
  Node worker("worker", &source);
  Node sink("sink", &source);
  const std::jthread counting([&] { Count(source.channels); });
  const std::jthread squaring([&] { Square(worker.channels); });

  auto squares = sink.channels.Receive<int64_t>("squares", {.buffer = 10}).value();
  int64_t sum = 0;
  for (const int64_t square : squares) sum += square;
  std::cout << "sum " << sum << ", closed by " << squares.close_reason()->node << "\n";
}
