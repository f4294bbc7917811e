// The smallest service: one durable grain on an HTTP port. The shop in this folder is a whole one.

#include <quern/cluster_node.h>
#include <quern/config.h>
#include <quern/http.h>
#include <quern/quern.h>

#include <iostream>

struct Add {
  int32_t amount = 1;
};
struct CounterApi : quern::Protocol<int64_t(Add)> {
  static constexpr std::string_view kKind = "counter";
};

struct Sum {
  int64_t value = 0;
};

// There is one grain per key. It answers when its state is on disk.
struct Counter : quern::Grain<CounterApi> {
  quern::StatusOr<int64_t> On(const Add& add) { return sum.SaveThen(sum->value += add.amount); }
  quern::State<Sum> sum{this};
};

int main(int argc, char** argv) {
  auto node = quern::ClusterNode::Start(
      quern::Configure(argc, argv,
                       {.data = "counters",
                        .kinds = {quern::KindOf<Counter>()},
                        .http = {.listen = "8080", .expose = {quern::Expose<CounterApi>()}}}));
  if (!node.ok()) std::cerr << node.status().message() << "\n";
  return node.ok() && (*node)->RunUntilSignal().ok() ? 0 : 1;
}
