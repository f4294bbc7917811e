// Measures reliable delivery and work pulling beside plain Tell and beside one Ask at a time, inside
// one System and between two nodes on loopback. RESULTS.md has the figures.
//
//   quern_delivery_bench [--quick]

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "quern/bench/print_run.h"
#include "quern/cluster_node.h"
#include "quern/delivery.h"
#include "quern/quern.h"
#include "quern/runtime/check.h"

namespace quern::bench {

using namespace std::chrono_literals;

struct Order {
  int64_t id = 0;
  std::string item = std::string(64, 'x');
};
struct TakeCount {};
struct SinkApi : Protocol<void(Order), Confirmation(Batch<Order>), int64_t(TakeCount)> {
  static constexpr std::string_view kKind = "sink";
};

struct Sink : Actor<SinkApi> {
  void On(const Order&) { ++count; }
  Confirmation On(const Batch<Order>& batch) {
    return marks.Apply(batch, [&](const Order&) { ++count; });
  }
  int64_t On(const TakeCount&) { return std::exchange(count, 0); }
  int64_t count = 0;
  Marks marks;
};

// Runs a function in a handler, so that every sender is an actor.
using Work = std::function<void(Context&)>;
struct Runner : Actor<Protocol<void(Work)>> {
  void On(const Work& work, Context& context) { work(context); }
};

// Each of these sends `count` orders, and returns how many it has seen arrive already.
using Send = int64_t (*)(System& system, const Ref<SinkApi>& sink, int64_t count);

// Tells have no back-pressure. An ask after every 10,000 keeps the queues from overflowing.
int64_t ByTell(System&, const Ref<SinkApi>& sink, int64_t count) {
  int64_t arrived = 0;
  for (int64_t id = 1; id <= count; ++id) {
    QUERN_CHECK(sink.Tell(Order{id}) == TellResult::kAccepted);
    if (id % 10'000 == 0) arrived += sink.Ask(TakeCount{}).value();
  }
  return arrived;
}

int64_t ByAsk(System&, const Ref<SinkApi>& sink, int64_t count) {
  for (int64_t id = 1; id <= count; ++id) QUERN_CHECK(sink.Ask(Order{id}).ok());
  return 0;
}

int64_t ByProducer(System& system, const Ref<SinkApi>& sink, int64_t count) {
  const auto producer = ReliableProducer<Order>::Open(system, sink).value();
  for (int64_t id = 1; id <= count; ++id) QUERN_CHECK(producer.Send(Order{id}).ok());
  QUERN_CHECK(producer.Close(1min).ok());
  return 0;
}

int64_t ByFlushingEach(System& system, const Ref<SinkApi>& sink, int64_t count) {
  const auto producer = ReliableProducer<Order>::Open(system, sink).value();
  for (int64_t id = 1; id <= count; ++id) {
    QUERN_CHECK(producer.Send(Order{id}).ok() && producer.Flush(1min).ok());
  }
  return 0;
}

int64_t ByPool(System& system, const Ref<SinkApi>& sink, int64_t count) {
  const auto pool = WorkPool<Order>::Open(system).value();
  QUERN_CHECK(pool.AddWorker(sink, /*slots=*/64).ok());
  for (int64_t id = 1; id <= count; ++id) QUERN_CHECK(pool.Submit(Order{id}).ok());
  QUERN_CHECK(pool.Flush(1min).ok());
  return 0;
}

// Prints the rates of five runs.
void Measure(System& system, const Ref<SinkApi>& sink, const std::string& name, Send send,
             int64_t count) {
  const auto runner = system.SpawnUnnamed<Runner>().value();
  std::vector<double> rates;
  const Work run = [&](Context& context) {
    const Time start = context.clock().Now();
    const int64_t arrived = send(system, sink, count);
    QUERN_CHECK(arrived + sink.Ask(TakeCount{}).value() == count);
    const std::chrono::duration<double> took = context.clock().Now() - start;
    rates.push_back(static_cast<double>(count) / took.count());
  };
  for (int i = 0; i < 5; ++i) QUERN_CHECK(runner.Ask(run, 5min).ok());
  for (const double rate : rates) PrintRun(name, {{"rate", rate}});
}

void MeasureAll(const std::string& where, System& system, const Ref<SinkApi>& sink, int64_t many,
                int64_t few) {
  Measure(system, sink, where + ": Tell", ByTell, many);
  Measure(system, sink, where + ": ReliableProducer", ByProducer, many);
  Measure(system, sink, where + ": one Ask at a time", ByAsk, few);
  Measure(system, sink, where + ": Send and Flush, one at a time", ByFlushingEach, few);
  Measure(system, sink, where + ": WorkPool, 64 slots", ByPool, many / 5);
}

std::unique_ptr<ClusterNode> StartNode(const std::string& name) {
  return ClusterNode::Start({.cluster = "bench",
                             .node = name,
                             .log = LogLevel::kError,
                             .system = {.workers = 1},
                             .read_environment = false})
      .value();
}

void Run(int64_t scale) {
  const auto near = StartNode("near");
  MeasureAll("one System", near->system(), near->Spawn<Sink>("sink").value(), 100'000 * scale,
             20'000 * scale);

  const auto far = StartNode("far");
  QUERN_CHECK(far->Spawn<Sink>("sink").ok() && near->WaitForMembers(2, 1min).ok());
  MeasureAll("two nodes", near->system(), near->Find<SinkApi>("//far/sink").value(), 50'000 * scale,
             1000 * scale);
}

}  // namespace quern::bench

int main(int argc, char** argv) {
  quern::bench::Run(argc > 1 && argv[1] == std::string_view("--quick") ? 1 : 10);
}
