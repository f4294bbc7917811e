#include "quern/cluster/run_and_wait.h"

#include <atomic>
#include <memory>
#include <utility>

#include "quern/cluster/simulated_node.h"
#include "quern/cluster/wake_event.h"
#include "quern/remoting/asio_io.h"

namespace quern::cluster {

bool RunAndWait(Executor& executor, Duration limit,
                std::function<void(std::function<void()> done)> work) {
  struct Wait {
    WakeEvent wake;
    std::atomic<bool> over{false};
  };
  auto wait = std::make_shared<Wait>();  // `done` may be called later
  executor.Post([wait, work = std::move(work)] {
    work([wait] {
      wait->over = true;
      wait->wake.Signal();
    });
  });
  const auto* io = dynamic_cast<const remoting::AsioIo*>(&executor);
  if (io != nullptr && io->OnIoThread()) return false;  // `work` starts after this function returns
  if (auto* simulated = dynamic_cast<SimulatedIo*>(&executor)) {
    return simulated->RunUntil([&wait] { return wait->over.load(); }, limit);
  }
  const Time deadline = TimeAfter(SystemClock().Now(), limit);
  while (!wait->over) {
    const Duration left = deadline - SystemClock().Now();
    if (left <= Duration::zero()) return false;
    wait->wake.Wait(left);
  }
  return true;
}

}  // namespace quern::cluster
