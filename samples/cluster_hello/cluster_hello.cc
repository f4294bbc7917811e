// Starts a cluster in one call. Run it in two terminals: both processes increment the same counter.
// If you stop or kill one of them, the other continues. Start it again, and it joins the cluster.

#include <quern/cluster_node.h>
#include <quern/config.h>
#include <quern/quern.h>

#include <chrono>
#include <iostream>
#include <utility>

struct CounterApi : quern::Protocol<int64_t(int64_t)> {  // adds a number, answers the sum
  static constexpr std::string_view kKind = "counter";
};

// A grain lives on one node of the cluster at a time. Its state is kept when that node dies.
struct Counter : quern::Grain<CounterApi> {
  quern::StatusOr<int64_t> On(const int64_t& n) {
    return sum.Update([&](int64_t& value) { return value += n; });  // saved, or rolled back
  }
  quern::State<int64_t> sum{this};
};

struct Tick {};
struct VisitorApi : quern::Protocol<void(Tick)> {};

// An actor of this process, which counts a visit each second.
struct Visitor : quern::Actor<VisitorApi> {
  explicit Visitor(quern::Ref<CounterApi> visits) : visits_(std::move(visits)) {}

  void On(const Tick&) {
    const quern::StatusOr<int64_t> count = visits_.Ask(int64_t{1});
    if (count.ok()) std::cout << "visit " << *count << std::endl;
  }

  const quern::Ref<CounterApi> visits_;
  const quern::TimerId tick_ = Every(std::chrono::seconds(1), Tick{});
};

int main(int argc, char** argv) {
  auto node = quern::ClusterNode::Start(quern::Configure(
      argc, argv,
      {.cluster = "hello", .control_plane = "local", .kinds = {quern::KindOf<Counter>()}}));
  if (!node.ok()) {
    std::cerr << node.status().message() << "\n";
    return 1;
  }
  (*node)->Spawn<Visitor>("visitor", (*node)->Grain<CounterApi>("visits")).value();
  return (*node)->RunUntilSignal().ok() ? 0 : 1;  // Ctrl-C: leaves the cluster, then stops
}
