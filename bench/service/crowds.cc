// Measures how workflows bear crowds: many steps that hang on one provider, and an All() of many steps.

#include "must.h"
#include "nodes.h"
#include "quern/bench/print_run.h"
#include "quern/runtime/fiber_group.h"
#include "quern/workflow.h"
#include "timed_run.h"

namespace quern::bench {
namespace crowds {

constexpr Duration kProviderTimeout = std::chrono::seconds(30);

struct Begin {
  uint32_t steps = 0;  // 0: one step that hangs
};
struct Api : WorkflowApi<uint64_t(Begin)> {
  static constexpr std::string_view kKind = "order";
};
struct Order : Workflow<Api> {
  StatusOr<uint64_t> Run(const Begin& begin, Flow& flow) {
    const auto hang = [](const Attempt&) -> StatusOr<uint64_t> {
      const Status waited = SleepFor(kProviderTimeout);
      return waited.ok() ? absl::DeadlineExceededError("the provider does not answer") : waited;
    };
    if (begin.steps == 0) return flow.Step("charge", hang);
    uint64_t sum = 0;
    const auto count = [](size_t index, const Attempt&) { return uint64_t{index + 1}; };
    for (const auto& number : flow.All("count", begin.steps, count)) sum += number.value();
    return sum;
  }
};

void RunOrder(ClusterNode& node, const std::string& key, uint32_t steps) {
  const auto order = node.Grain<Api>(key);
  Must(order.Ask(Begin{steps}, kCallTimeout));
  if (Must(order.Ask(AwaitResult{}, kCallTimeout)) != uint64_t{steps} * (steps + 1) / 2)
    FailRun("the sum of the steps is wrong");
}

double SecondsSince(Time began) {
  return std::chrono::duration<double>(SystemClock().Now() - began).count();
}

}  // namespace crowds

void WorkflowsBesideHangingOnes(const Trial& trial) {
  Nodes nodes(trial, {.kinds = {WorkflowKind<crowds::Order>(), SchedulesKind()}});
  std::atomic<int64_t> next = 0;
  const auto rate = [&] {
    const int64_t first = next;
    const Time began = SystemClock().Now();
    nodes.InActors(kCallers, [&](int caller) {
      while (SystemClock().Now() - began < trial.length)
        crowds::RunOrder(nodes.of(caller), std::to_string(next++), 3);
    });
    return static_cast<double>(next - first) / crowds::SecondsSince(began);
  };
  const double alone = rate();
  nodes.ForEach(trial.size, [&](int i) {
    Must(nodes.of(i)
             .Grain<crowds::Api>("hangs " + std::to_string(i))
             .Ask(crowds::Begin{}, kCallTimeout));
  });
  PrintRun("crowd", {{"alone", alone}, {"rate", rate()}});
}

void WideWorkflows(const Trial& trial) {
  Nodes nodes(trial, {.kinds = {WorkflowKind<crowds::Order>(), SchedulesKind()}});
  const auto rate = [&](int steps) {
    const Time began = SystemClock().Now();
    crowds::RunOrder(nodes.of(0), std::to_string(steps), steps);
    return steps / crowds::SecondsSince(began);
  };
  const double tenth = rate(trial.size / 10);
  PrintRun("all", {{"tenth", tenth}, {"rate", rate(trial.size)}});
}

}  // namespace quern::bench
