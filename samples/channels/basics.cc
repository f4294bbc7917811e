// Channels in one process, without a System: buffers, receipts, closing, and names.

#include <chrono>
#include <iostream>
#include <string>

#include "quern/channel/channel.h"
#include "quern/channel/hub.h"

using namespace std::chrono_literals;

struct Order {
  std::string customer;
  std::string item;
};

namespace {

void WithoutAName() {
  auto [sender, receiver] = quern::MakeChannel<int>(2);
  sender.Send(1);
  sender.Send(2);
  std::cout << sender.TrySend(3).outcome() << "\n";     // rejected: the buffer is full
  std::cout << sender.Send(3, 10ms).outcome() << "\n";  // expired: it has stayed full
  sender.Close(absl::AbortedError("out of stock")).IgnoreError();
  for (const int number : receiver) std::cout << number << "\n";
  std::cout << receiver.Receive().status() << "\n";
}

void WithAName() {
  quern::Channels channels;
  auto orders = channels.Receive<Order>("orders", {.buffer = 10}).value();
  auto sender = channels.Send<Order>("orders", {.choice = quern::ReceiverChoice::kByKey}).value();
  const quern::Receipt receipt = sender.Send({"ada", "tea"}, {.timeout = 5s, .key = "ada"});
  if (!receipt.Wait().accepted()) std::cout << receipt.status() << "\n";
  std::cout << orders.Receive().value().item << "\n";
  std::cout << channels.Stats().ToString();
}

}  // namespace

int main() {
  WithoutAName();
  WithAName();
}
