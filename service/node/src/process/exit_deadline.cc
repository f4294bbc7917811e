#include "process/exit_deadline.h"

#include <signal.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <utility>

namespace quern::internal {
namespace {

void Exit(int /*signal*/) { _exit(EXIT_FAILURE); }

// The log may be the thing that blocks, such as a pipe without a reader.
void ExitInOneSecondAtTheLatest() {
  signal(SIGALRM, &Exit);
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGALRM);
  pthread_sigmask(SIG_UNBLOCK, &signals, nullptr);
  alarm(1);
}

}  // namespace

void ExitDeadline::Set(Duration delay, Logger& logger, std::function<std::string()> phase) {
  const Status set = alarm_.Set(delay, [&logger, phase = std::move(phase)] {
    ExitInOneSecondAtTheLatest();
    logger.Log(LogLevel::kError, "the stop has not ended within stop_timeout: the process ends now",
               {{"phase", phase()}});
    std::fflush(stdout);
    _exit(EXIT_FAILURE);
  });
  if (!set.ok()) logger.Log(LogLevel::kWarn, "the stop has no time limit", {{"why", set}});
}

}  // namespace quern::internal
