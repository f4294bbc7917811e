// Measures what the layout of a struct costs a remote tell. Two nodes of this process exchange the same bytes
// over loopback, in turns with a layout and without one.

#include <chrono>
#include <iostream>
#include <string>

#include <absl/strings/numbers.h>

#include "quern/bench/print_run.h"
#include "quern/cluster_node.h"
#include "quern/quern.h"

namespace quern::bench {

struct Order {
  int64_t id = 0;
  int64_t cents = 0;
  std::string item;
};
struct BareOrder {
  int64_t id = 0;
  int64_t cents = 0;
  std::string item;
};
struct CountOrders {};

}  // namespace quern::bench

// A Codec with a function of its own gets no layout.
template <>
struct quern::Codec<quern::bench::BareOrder> : quern::DerivedCodec<quern::bench::BareOrder> {
  static constexpr std::string_view kName = "quern.bench.Older";
  static Status Decode(std::string_view bytes, bench::BareOrder* order) {
    return DerivedCodec::Decode(bytes, order);
  }
};

namespace quern::bench {

struct OrdersApi : Protocol<void(Order), void(BareOrder), int64_t(CountOrders)> {
  static constexpr std::string_view kKind = "orders";
};

namespace {

using namespace std::chrono_literals;

constexpr char kUsage[] =
    "Usage: quern_layouts_bench [PAIRS [TELLS]]   (default: 201 pairs of 50000 tells)\n";
constexpr int64_t kWindow = 2000;  // tells between two asks, so that none is refused

struct Orders : Grain<OrdersApi> {
  void On(const Order&) { ++count; }
  void On(const BareOrder&) { ++count; }
  int64_t On(const CountOrders&) { return std::exchange(count, 0); }
  int64_t count = 0;
};

struct Round {
  bool has_layout;
  int64_t tells;
};

struct OrderSender : Actor<Protocol<double(Round)>> {
  // Returns the tells per second.
  StatusOr<double> On(const Round& round, Context& context) const {
    const Ref<OrdersApi> orders = context.Grain<OrdersApi>("all");
    const Time began = SystemClock().Now();
    for (int64_t id = 0; id < round.tells;) {
      for (const int64_t end = id + kWindow; id < end; ++id) {
        round.has_layout ? orders.Tell(Order{id, 995, "green tea"})
                         : orders.Tell(BareOrder{id, 995, "green tea"});
      }
      if (orders.Ask(CountOrders{}, 1min).value_or(0) != kWindow)
        return absl::DataLossError("a tell was lost");
    }
    return static_cast<double>(round.tells) /
           std::chrono::duration<double>(SystemClock().Now() - began).count();
  }
};

// Makes callgrind begin a new count. A handler cannot, because resuming a fiber may look like a call.
[[gnu::noinline]] void MarkRound() {
  static volatile int rounds = 0;  // keeps the function from being removed or merged
  rounds = rounds + 1;
}

int Run(size_t pairs, int64_t tells) {
  ClusterNodeOptions options{.log = LogLevel::kError, .system = {.workers = 1}};
  options.system.watchdog_after = Duration::zero();  // its stack traces would be counted
  const auto here = ClusterNode::Start(options).value();
  options.kinds = {KindOf<Orders>()};
  const auto there = ClusterNode::Start(options).value();
  const auto sender = here->Spawn<OrderSender>("sender").value();
  const auto rate = [&](bool has_layout) {
    MarkRound();
    return sender.Ask(Round{has_layout, tells}, 10min).value();
  };
  for (size_t pair = 0; pair < pairs; ++pair) {
    const bool is_first = pair % 2 == 0;
    const double first = rate(is_first);
    const double second = rate(!is_first);
    PrintRun("layout", {{"ratio", is_first ? first / second : second / first}});
  }
  return 0;
}

}  // namespace
}  // namespace quern::bench

int main(int argc, char** argv) {
  size_t pairs = 201;
  int64_t tells = 50'000;
  if (argc > 3 || (argc > 1 && !absl::SimpleAtoi(argv[1], &pairs)) ||
      (argc > 2 && !absl::SimpleAtoi(argv[2], &tells)) || pairs == 0 || tells <= 0) {
    std::cout << quern::bench::kUsage;
    return argc == 2 && std::string(argv[1]) == "--help" ? 0 : 2;
  }
  return quern::bench::Run(pairs, tells);
}
