// A node for otlp_test.py. Its arguments are the kinds that it hosts, and its options come from the
// environment. It answers each line of its input with one line, and stops at the end of the input.

#include <iostream>
#include <limits>
#include <sstream>
#include <string>

#include "quern/cluster_node.h"
#include "quern/quern.h"
#include "quern/runtime/metrics.h"
#include "quern/runtime/tracing.h"

namespace shop {

struct Reserve {
  int count = 0;
};
struct Audit {
  int count = 0;
};
struct StockApi : quern::Protocol<void(Reserve), void(Audit)> {
  static constexpr std::string_view kKind = "stock";
};
struct Stock : quern::Grain<StockApi> {
  quern::Status On(const Reserve&, quern::Context& context) {
    context.logger().Log(quern::LogLevel::kDebug, "reserving");
    return key() == "caviar" ? absl::NotFoundError("sold out") : absl::OkStatus();
  }
  void On(const Audit&) {}
};

struct Order {
  std::string item;
};
struct CartApi : quern::Protocol<void(Order)> {
  static constexpr std::string_view kKind = "cart";
};
struct Cart : quern::Grain<CartApi> {
  quern::Status On(const Order& m, quern::Context& context) {
    context.logger().Log(quern::LogLevel::kDebug, "ordering");
    if (m.item.empty()) return absl::OkStatus();
    context.Grain<StockApi>(m.item).Tell(Audit{});
    return context.Grain<StockApi>(m.item).Ask(Reserve{});
  }
};

std::string Obey(quern::ClusterNode& node, const std::string& line) {
  std::string command, first, second;
  std::istringstream(line) >> command >> first >> second;
  const quern::Ref<CartApi> cart = node.Grain<CartApi>("ann");
  if (command == "order") {  // ITEM [TRACEPARENT]
    const quern::HeaderScope scope({{"traceparent", second}, {"tracestate", "shop=1"}});
    return cart.Ask(Order{first}).ToString();
  }
  if (command == "flood") {  // COUNT
    for (int i = std::stoi(first); i > 1; --i) cart.Tell(Order{});
    return cart.Ask(Order{}, std::chrono::minutes(1)).ToString();
  }
  if (command == "odd") {
    quern::Span span(node.system(), "a \"b\"\n\xFF\\", {.always = true});
    span.Set({"whole", std::numeric_limits<int64_t>::min()});
    span.Set({"real", 0.1});
    span.Set({"endless", std::numeric_limits<double>::infinity()});
    span.Set({"true", true});
    span.Set({std::string("\0key", 4), "\xC3\xA4\xC3"});
    return "OK";
  }
  if (command == "metric") {  // NAME [LABEL]
    return std::to_string(node.system().Metrics().Value(first, second));
  }
  return "unknown command";
}

}  // namespace shop

int main(int argc, char** argv) {
  quern::ClusterNodeOptions options{.cluster = "shop"};
  for (int i = 1; i < argc; ++i) {
    const std::string argument = argv[i];
    if (argument == "cart") options.kinds.push_back(quern::KindOf<shop::Cart>());
    if (argument == "stock") options.kinds.push_back(quern::KindOf<shop::Stock>());
    if (argument != "homes") continue;
    options.home = [](const quern::GrainId& id) { return id.kind == "cart" ? "west" : "east"; };
  }
  auto node = quern::ClusterNode::Start(std::move(options));
  std::cout << (node.ok() ? "started" : node.status().message()) << std::endl;
  if (!node.ok()) return 1;
  for (std::string line; std::getline(std::cin, line);) {
    std::cout << shop::Obey(**node, line) << std::endl;
  }
  return (*node)->Stop().ok() ? 0 : 1;
}
