// Jobs on three nodes wait for one printer, and get it in the order of their arrival. A handler that waits
// for a lock occupies no thread.

#include <quern/cluster_node.h>
#include <quern/locks.h>
#include <quern/quern.h>

#include <chrono>
#include <iostream>
#include <memory>
#include <string>
#include <vector>

using namespace std::chrono_literals;

struct Print {
  std::string title;
};

struct Job : quern::Actor<quern::Protocol<void(Print)>> {
  quern::Status On(const Print& m, quern::Context& context) {
    const quern::ClusterLock printer(context.system(), "printer");
    const quern::StatusOr<quern::LockGuard> guard = printer.Acquire({.timeout = 1min});
    if (!guard.ok()) return guard.status();
    std::cout << "printing the " << m.title << std::endl;
    return absl::OkStatus();  // the guard releases the lock
  }
};

int main() {
  std::vector<std::unique_ptr<quern::ClusterNode>> nodes;
  for (const char* name : {"a", "b", "c", "office"}) {
    nodes.push_back(quern::ClusterNode::Start(
                        {.cluster = "printing", .node = name, .log = quern::LogLevel::kError})
                        .value());
  }
  const quern::ClusterLock printer(nodes.back()->system(), "printer");
  quern::LockGuard repair = printer.Acquire({.value = "paper jam"}).value();

  size_t jobs = 0;
  for (const char* title : {"invoice", "poster", "contract", "menu", "map"}) {
    nodes[jobs++ % 3]->Spawn<Job>(title).value().Tell(Print{title});
    while (printer.Query().value().waiters < jobs) repair.HoldFor(5ms).IgnoreError();
  }
  const quern::LockInfo info = printer.Query().value();
  std::cout << info.waiters << " jobs wait for " << info.holders[0].node << ": "
            << info.holders[0].value << std::endl;

  if (!repair.Release().ok()) return 1;
  return printer.Acquire({.timeout = 1min}).ok() ? 0 : 1;  // behind all five
}
