// Measures channels within one process (RESULTS.md). bench/peers/go_channels has the same workloads.
//
//   quern_channels_local [messages] [part of a workload's name]

#include <cstdint>
#include <cstdlib>
#include <functional>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include <absl/strings/numbers.h>
#include <absl/strings/str_format.h>

#include "quern/bench/print_run.h"
#include "quern/channels.h"
#include "quern/runtime/check.h"
#include "quern/runtime/fiber_group.h"
#include "quern/runtime/function_actor.h"

namespace {

using Task = std::function<void()>;
using Tasks = std::vector<Task>;
using Numbers = quern::Channel<int64_t>;

struct Run {
  Task task;
};
struct RunApi : quern::Protocol<void(Run)> {};

quern::Ref<RunApi> Runner(quern::System& system, const std::string& dispatcher) {
  const auto run = [](const Run& message) { message.task(); };
  return system
      .SpawnUnnamed<quern::FunctionActor<RunApi, decltype(run)>>({.dispatcher = dispatcher}, run)
      .value();
}

void OnOneWorker(quern::System& system, const Tasks& tasks) {
  const Task all = [&] {
    quern::FiberGroup group;
    for (const Task& task : tasks) group.Go(task);
    QUERN_CHECK(group.Wait().ok());
  };
  QUERN_CHECK(Runner(system, "a").Ask(Run{all}, quern::Duration::max()).ok());
}

// Gives each task an actor. With `apart`, they alternate between two dispatchers of one thread each.
void OnActors(quern::System& system, const Tasks& tasks, bool apart) {
  std::vector<quern::Pending<void>> done;
  for (const Task& task : tasks) {
    const std::string dispatcher = !apart ? "" : done.size() % 2 == 0 ? "a" : "b";
    done.push_back(Runner(system, dispatcher).AskAsync(Run{task}, quern::Duration::max()));
  }
  for (auto& one : done) QUERN_CHECK(one.Await().ok());
}
void OnTwoWorkers(quern::System& system, const Tasks& tasks) { OnActors(system, tasks, false); }
void OnWorkersApart(quern::System& system, const Tasks& tasks) { OnActors(system, tasks, true); }

void OnThreads(quern::System& /*system*/, const Tasks& tasks) {
  const std::vector<std::jthread> threads(tasks.begin(), tasks.end());
}

Task Produce(const quern::Sender<int64_t>& sender, int64_t count) {
  return [=] {
    for (int64_t i = 0; i < count; ++i) sender.Send(i);
  };
}

Task Consume(const quern::Receiver<int64_t>& receiver, int64_t count) {
  return [=] {
    for (int64_t i = 0; i < count; ++i) QUERN_CHECK(receiver.Receive().ok());
  };
}

template <size_t buffer, int pairs>
Tasks Stream(quern::System& /*system*/, int64_t count) {
  const Numbers channel(buffer);
  Tasks tasks;
  for (int i = 0; i < pairs; ++i) {
    tasks.push_back(Produce(channel, count / pairs));
    tasks.push_back(Consume(channel, count / pairs));
  }
  return tasks;
}

Tasks Named(quern::System& system, int64_t count) {
  // The receiver of the previous run may still be open for a moment, and would take values.
  const std::string name = "numbers " + std::to_string(system.uptime().count());
  return {Produce(system.Send<int64_t>(name).value(), count),
          Consume(system.Receive<int64_t>(name, {.buffer = 128}).value(), count)};
}

Tasks SelectOfTwo(quern::System& /*system*/, int64_t count) {
  const Numbers first(128);
  const Numbers second(128);
  const Task select = [=] {
    for (int64_t i = 0; i < count / 2 * 2; ++i) {
      QUERN_CHECK(quern::Select(quern::OnReceive(first), quern::OnReceive(second)).ok());
    }
  };
  return {Produce(first, count / 2), select, Produce(second, count / 2)};
}

struct Workload {
  std::string_view name;
  Tasks (*make)(quern::System&, int64_t);
  int64_t divisor;  // of the number of messages
};
constexpr Workload kWorkloads[] = {
    {"buffer 128", Stream<128, 1>, 1}, {"buffer 1024", Stream<1024, 1>, 1},
    {"named, buffer 128", Named, 1},   {"4 to 4, buffer 128", Stream<128, 4>, 1},
    {"select of 2", SelectOfTwo, 2},   {"rendezvous", Stream<0, 1>, 10}};

struct Placement {
  std::string_view name;
  void (*run)(quern::System&, const Tasks&);
};
constexpr Placement kPlacements[] = {{"one worker", OnOneWorker},
                                     {"two workers", OnTwoWorkers},
                                     {"workers apart", OnWorkersApart},
                                     {"plain threads", OnThreads}};

}  // namespace

int main(int argc, char** argv) {
  int64_t messages = 300'000;
  if (argc > 1 && (!absl::SimpleAtoi(argv[1], &messages) || messages < 100)) {
    absl::FPrintF(stderr, "usage: %s [messages, at least 100] [part of a workload's name]\n",
                  argv[0]);
    return EXIT_FAILURE;
  }
  quern::System system({.name = "bench", .workers = 2, .dispatchers = {{"a", 1}, {"b", 1}}});
  for (const Placement& placement : kPlacements) {
    for (const Workload& workload : kWorkloads) {
      const std::string name = std::string(placement.name) + ", " + std::string(workload.name);
      if (argc > 2 && name.find(argv[2]) == std::string::npos) continue;
      const int64_t count = messages / workload.divisor;
      for (int run = 0; run < 5; ++run) {
        const Tasks tasks = workload.make(system, count);
        const quern::Time began = system.clock().Now();
        placement.run(system, tasks);
        const auto took = static_cast<double>((system.clock().Now() - began).count());
        quern::bench::PrintRun(name, {{"ns", took / static_cast<double>(count)}});
      }
    }
  }
}
