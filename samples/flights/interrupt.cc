#include <poll.h>
#include <signal.h>
#include <time.h>
#include <unistd.h>

#include <atomic>
#include <cstdint>

#include "flights/commands.h"
#include "flights/process.h"

namespace flights {
namespace {

// One request may arrive as several signals: timeout(1) signals its child and then its group.
constexpr int64_t kCopiesWithinMs = 500;

// This is global, because a signal handler has no other way to reach it.
std::atomic<int64_t> g_first_signal_ms = 0;

void OnSignal(int) {
  timespec time = {};
  ::clock_gettime(CLOCK_MONOTONIC, &time);
  const int64_t now_ms = int64_t{time.tv_sec} * 1000 + time.tv_nsec / 1'000'000;
  int64_t first_ms = 0;
  if (g_first_signal_ms.compare_exchange_strong(first_ms, now_ms)) return;
  if (now_ms - first_ms > kCopiesWithinMs) ::_exit(kExitInterrupted);
}

}  // namespace

void CatchInterrupts() {
  for (const int signal : {SIGINT, SIGTERM, SIGHUP}) ::signal(signal, OnSignal);
}

bool WaitForInterrupt(std::chrono::milliseconds timeout) {
  if (g_first_signal_ms == 0) ::poll(nullptr, 0, static_cast<int>(timeout.count()));
  return g_first_signal_ms != 0;
}

}  // namespace flights
