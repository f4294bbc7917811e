// A nats-server under Quern's own supervisor. Prints "serves URL PID", "died REASON", "serves again
// PID" and "gave up REASON"; ends by SIGTERM.

#include "quern/cluster/nats_server.h"

#include <signal.h>

#include <iostream>
#include <mutex>

#include "options.h"

namespace quern::faults {

// folder=.. [hang_ms=N]
int RunBroker(const Options& options) {
  sigset_t ends;
  sigemptyset(&ends);
  sigaddset(&ends, SIGTERM);
  sigprocmask(SIG_BLOCK, &ends, nullptr);  // before any thread begins

  using Event = cluster::NatsServerEvent;
  const auto tell = [](const Event& event) {
    const char* const what = event.kind == Event::Kind::kDied        ? "died "
                             : event.kind == Event::Kind::kRestarted ? "serves again "
                                                                     : "gave up ";
    std::cout << what << event.detail << std::endl;
  };
  const auto server = cluster::NatsServer::Start(
      {.data_folder = options.Text("folder"),
       .restarts_max = 100,
       .on_event = tell,
       .hang_timeout = std::chrono::milliseconds(options.Number("hang_ms", 10'000)),
       .insecure = true});
  if (!server.ok()) {
    std::cout << "refused " << server.status() << std::endl;
    return 1;
  }
  std::cout << "serves " << (*server)->url() << " " << (*server)->pid() << std::endl;
  int signal = 0;
  sigwait(&ends, &signal);
  return 0;
}

}  // namespace quern::faults
