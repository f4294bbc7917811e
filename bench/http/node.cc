// The node that measure_http.py loads. Variables set its port, its workers and its data folder.

#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <iostream>
#include <string>
#include <vector>

#include "quern/cluster_node.h"
#include "quern/http.h"
#include "quern/quern.h"
#include "quern/workflow.h"

namespace bench {

struct Order {
  std::string request_id;
  std::string item;
  int32_t count = 0;
  double price = 0;
  bool gift = false;
  std::vector<std::string> tags;
};
struct Count {};
struct Announce {};
struct EchoApi : quern::Protocol<Order(Order), int64_t(Count), void(Announce)> {
  static constexpr std::string_view kKind = "echo";
};

struct Echo : quern::Grain<EchoApi> {
  Order On(const Order& order) {
    ++orders;
    return order;
  }
  int64_t On(const Count&) const { return orders; }
  quern::Status On(const Announce&, quern::Context& context) {
    return context.system().topics().Publish("news." + quern::TopicLevel(key()), key()).status();
  }
  int64_t orders = 0;
};

struct Save {};
struct CounterApi : quern::Protocol<int64_t(Save), int64_t(Count)> {
  static constexpr std::string_view kKind = "counter";
};

// Saves the count of its calls in 500 bytes, as the programs in bench/saves/peers do.
struct Counter : quern::Grain<CounterApi> {
  quern::StatusOr<int64_t> On(const Save&) {
    const int64_t count = On(Count{}) + 1;
    *bytes = std::to_string(count);
    bytes->resize(500, 'x');
    return bytes.ReplyWhenSaved(count);
  }
  int64_t On(const Count&) { return std::strtoll(bytes->c_str(), nullptr, 10); }
  quern::State<std::string> bytes{this};
};

struct StepsApi : quern::WorkflowApi<int64_t(Count)> {
  static constexpr std::string_view kKind = "steps";
};

// Returns 3, as the workflow in bench/saves/peers/restate does.
struct Steps : quern::Workflow<StepsApi> {
  quern::StatusOr<int64_t> Run(const Count&, quern::Flow& flow) {
    int64_t count = 0;
    for (const char* name : {"a", "b", "c"})
      count = flow.Step(name, [&](const quern::Attempt&) { return count + 1; }).value();
    return count;
  }
};

quern::StatusOr<quern::HttpReply> RunSteps(const quern::HttpCall& call, quern::Context& context) {
  const auto steps = context.Grain<StepsApi>(call.Parameter("id"));
  if (quern::Status started = steps.Ask(Count{}); !started.ok()) return started;
  return quern::JsonReply(steps.Ask(quern::AwaitResult{}));
}

}  // namespace bench

int main() {
  quern::ClusterNodeOptions options;
  options.cluster = "http-bench";
  options.allow_memory_store = true;
  options.kinds = {quern::KindOf<bench::Echo>(),
                   quern::KindOf<bench::Counter>({.keep_replies = std::chrono::hours(24)}),
                   quern::WorkflowKind<bench::Steps>(), quern::SchedulesKind()};
  options.http.expose = {quern::Expose<bench::EchoApi>(), quern::Expose<bench::CounterApi>(),
                         quern::ExposeTopics<std::string>("news.*"),
                         quern::ExposeRoute("POST /steps/{id}/run", &bench::RunSteps)};
  const auto node = quern::ClusterNode::Start(options);
  const quern::Status ended = node.ok() ? (*node)->RunUntilSignal() : node.status();
  if (!ended.ok()) std::cerr << ended << "\n";
  return ended.ok() ? 0 : 1;
}
