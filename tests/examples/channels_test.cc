// The examples in the banners of the headers of channels within one process.

#include "quern/channels.h"

#include <iostream>
#include <stop_token>
#include <string>

#include <gtest/gtest.h>

namespace channel_examples {

using namespace std::chrono_literals;
using ::testing::internal::CaptureStdout;
using ::testing::internal::GetCapturedStdout;

struct Order {
  std::string item;
};

TEST(ChannelExamplesTest, Channel) {
  CaptureStdout();
  quern::Channel<std::string> lines(10);
  lines.Send("hello");
  lines.Close();
  for (const std::string& line : lines) std::cout << line << "\n";
  EXPECT_EQ(GetCapturedStdout(), "hello\n");
}

TEST(ChannelExamplesTest, Hub) {
  CaptureStdout();
  quern::Channels channels;
  auto orders = channels.Receive<Order>("orders", {.buffer = 10}).value();
  auto sender = channels.Send<Order>("orders").value();
  sender.Send(Order{"tea"});
  std::cout << orders.Receive().value().item << "\n";
  EXPECT_EQ(GetCapturedStdout(), "tea\n");
}

TEST(ChannelExamplesTest, System) {
  CaptureStdout();
  quern::System system("shop");
  auto orders = system.Receive<Order>("orders", {.buffer = 10}).value();
  auto sender = system.Send<Order>("orders").value();
  sender.Send(Order{"tea"});
  std::cout << orders.Receive().value().item << "\n";
  EXPECT_EQ(GetCapturedStdout(), "tea\n");
}

TEST(ChannelExamplesTest, Select) {
  const quern::Channel<Order> orders;
  const quern::Channel<int> invoices(1);
  const std::stop_token token;
  const int next_invoice = 1;
  bool open = true;
  int sent = 0;
  // clang-format off
  quern::StatusOr<size_t> chosen = quern::Select(
      quern::OnReceive(orders, [&](const auto& order) { open = order.ok(); }),
      quern::OnSend(invoices, next_invoice, [&](const quern::Receipt&) { ++sent; }),
      quern::OnTimeout(1s, [&] { std::cout << "idle\n"; }),
      quern::OnStopRequest(token, [&] { open = false; }));
  // clang-format on
  EXPECT_EQ(chosen.value() == 1, sent == 1);
  EXPECT_TRUE(open);
}

struct KitchenApi : quern::Protocol<void(Order)> {};

class Kitchen : public quern::Actor<KitchenApi> {
 public:
  explicit Kitchen(quern::Sender<std::string> served) : served_(std::move(served)) {}

  quern::Status OnStart(quern::Context& context) {
    auto orders = context.system().Receive<Order>("orders");
    if (!orders.ok()) return orders.status();
    feed_ = orders->ReceiveInto(Self()).value();
    return absl::OkStatus();
  }
  void On(const Order& order) { served_.Send(order.item); }

 private:
  quern::Sender<std::string> served_;
  quern::Feed feed_;
};

TEST(ChannelExamplesTest, Feed) {
  quern::System system("shop");
  const quern::Channel<std::string> served;
  ASSERT_TRUE(system.Spawn<Kitchen>("kitchen", served.sender()).ok());

  system.Send<Order>("orders")->Send(Order{"tea"});

  EXPECT_EQ(served.Receive().value(), "tea");
}

}  // namespace channel_examples
