// Replaces three nodes one by one while calls continue. A node that stops hands its grains over, so
// no call fails, and none is counted twice.
//
// The nodes share this process to keep the sample short. With one process per node, send SIGTERM
// where this calls Stop().

#include <quern/cluster_node.h>
#include <quern/quern.h>

#include <array>
#include <iostream>
#include <memory>
#include <string>

constexpr int kCounters = 100;

struct CounterApi : quern::Protocol<int64_t(int64_t)> {  // adds a number, answers the sum
  static constexpr std::string_view kKind = "counter";
};
struct Counter : quern::Grain<CounterApi> {
  quern::StatusOr<int64_t> On(const int64_t& n) { return sum.SaveThen(*sum += n); }
  quern::State<int64_t> sum{this};
};

struct Round {};
struct Report {};
struct Finish {};
struct LoadApi : quern::Protocol<void(Round), std::string(Report), void(Finish)> {};

// Increments all counters again and again, and checks each answer.
class Load : public quern::Actor<LoadApi> {
 public:
  void On(const Round&, quern::Context& context) {
    if (finished_) return;
    ++round_;
    for (int i = 0; i < kCounters; ++i) {
      const auto sum = context.Grain<CounterApi>(std::to_string(i)).Ask(int64_t{1});
      if (!sum.ok()) ++failed_;
      if (sum.ok() && *sum != round_) ++wrong_;
    }
    Self().Tell(Round{});
  }
  std::string On(const Report&) const {
    return std::to_string(failed_) + " calls failed, " + std::to_string(wrong_) +
           " sums were wrong";
  }
  void On(const Finish&) { finished_ = true; }

 private:
  bool finished_ = false;
  int64_t round_ = 0;
  int failed_ = 0;
  int wrong_ = 0;
};

std::unique_ptr<quern::ClusterNode> StartNode(const std::string& name) {
  return quern::ClusterNode::Start({.cluster = "shop",
                                    .kinds = {quern::KindOf<Counter>()},
                                    .node = name,
                                    .log = quern::LogLevel::kWarn})
      .value();
}

int main() {
  std::array nodes = {StartNode("web-1"), StartNode("web-2"), StartNode("web-3")};
  // The caller is a member that hosts nothing, and is not replaced.
  const auto caller =
      quern::ClusterNode::Start({.cluster = "shop", .log = quern::LogLevel::kWarn}).value();
  const quern::Ref<LoadApi> load = caller->Spawn<Load>("load").value();
  load.Tell(Round{});
  std::cout << load.Ask(Report{}).value() << "\n";  // answered between two rounds

  for (std::unique_ptr<quern::ClusterNode>& node : nodes) {
    const std::string name = node->name();
    std::cout << name << " stops: " << node->Stop() << "\n";
    node.reset();
    node = StartNode(name);  // returns when the new node serves
    std::cout << name << " is back: " << load.Ask(Report{}).value() << "\n";
  }

  if (!load.Ask(Finish{}).ok()) return 1;
  std::cout << "in the end: " << load.Ask(Report{}).value() << "\n";
}
