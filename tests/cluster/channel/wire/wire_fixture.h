// The fixture of the tests of channels between whole members, in virtual time.

#ifndef QUERN_TESTS_CHANNEL_WIRE_WIRE_FIXTURE_H_
#define QUERN_TESTS_CHANNEL_WIRE_WIRE_FIXTURE_H_

#include <algorithm>
#include <numeric>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/testing/status_matchers.h"
#include "sim_nodes.h"

namespace quern::channel {

using Code = absl::StatusCode;
using Numbers = std::vector<int>;
using enum SendOutcome;
using ::testing::AllOf, ::testing::ElementsAre, ::testing::HasSubstr, ::testing::IsEmpty;
using testing::IsOk, testing::IsOkAndHolds, testing::StatusIs;

class WireTest : public ::testing::Test, protected SimNodes {
 protected:
  using SimNodes::Run;

  // Both wait until the other members can know of the end.
  template <typename T = int>
  Receiver<T> ReceiveOn(size_t node, const ReceiveOptions& options = {}) {
    Receiver<T> receiver = at(node).channels->Receive<T>(name_, options).value();
    Run(std::chrono::milliseconds(100));
    return receiver;
  }
  template <typename T = int>
  Sender<T> SendOn(size_t node, const SendOptions& options = {}) {
    Sender<T> sender = at(node).channels->Send<T>(name_, options).value();
    Run(std::chrono::milliseconds(20));
    return sender;
  }

  static Numbers Range(int first, int count) {
    Numbers numbers(count);
    std::iota(numbers.begin(), numbers.end(), first);
    return numbers;
  }
  static std::vector<Receipt> SendAll(const Sender<int>& sender, const Numbers& numbers) {
    std::vector<Receipt> receipts;
    for (const int number : numbers) receipts.push_back(sender.Send(number));
    return receipts;
  }
  static size_t Count(const std::vector<Receipt>& receipts, SendOutcome outcome) {
    return std::ranges::count(receipts, outcome, &Receipt::outcome);
  }
  // Receives until nothing has come for a second.
  static Numbers Drain(const Receiver<int>& receiver) {
    constexpr std::chrono::seconds kSecond(1);
    Numbers numbers;
    for (auto next = receiver.Receive(kSecond); next.ok(); next = receiver.Receive(kSecond)) {
      numbers.push_back(*next);
    }
    return numbers;
  }
  uint64_t Counter(size_t node, const std::string& name) {
    Run(std::chrono::milliseconds(200));
    return at(node).channels->Stats().network.at(name);
  }
  void CutFor(size_t from, size_t to, Duration duration) {
    fabric().Block(at(from).address, at(to).address);
    After(duration, [this] { fabric().Heal(); });
  }
  Time Now() { return time().Now(); }

  std::string name_ = "orders";
};

}  // namespace quern::channel

#endif  // QUERN_TESTS_CHANNEL_WIRE_WIRE_FIXTURE_H_
