#include "process/start_signals.h"

#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <array>

#include "quern/runtime/system.h"

namespace quern::internal {
namespace {

constexpr pid_t kInit = 1;
constexpr std::array kSignals = {SIGINT, SIGTERM};

// Exits with the status that a shell reports for a process ended by a signal.
void End(int number) { _exit(128 + number); }

bool IsHandledBy(int number, void (*handler)(int)) {
  struct sigaction now{};
  return sigaction(number, nullptr, &now) == 0 && now.sa_handler == handler;
}

}  // namespace

StartSignals::StartSignals()
    : here_(getpid() == kInit &&
            std::ranges::all_of(kSignals, [](int n) { return IsHandledBy(n, SIG_DFL); })) {
  if (!here_) return;
  for (const int number : kSignals) signal(number, &End);
}

StartSignals::~StartSignals() {
  if (!here_) return;
  for (const int number : kSignals) {
    if (IsHandledBy(number, &End)) signal(number, SIG_DFL);
  }
}

// Replaces the handlers of this file directly, so that no signal is lost in between.
void StartSignals::Started() {
  if (here_) System::CatchSignals();
}

}  // namespace quern::internal
