#include "quern/cluster/wake_event.h"

#include "quern/support/futex.h"

namespace quern::cluster {

// A futex with three states. Signal() enters the kernel only if the other thread sleeps. Release
// here pairs with acquire in Wait(): the waiting thread sees everything that was written before the
// signal.
void WakeEvent::Signal() {
  if (word_.exchange(kSignalled, std::memory_order_acq_rel) != kSleeping) return;
  support::FutexWake(&word_);
}

void WakeEvent::Wait(std::optional<Duration> timeout) {
  // If the word is not kQuiet, a signal has arrived already and there is no need to sleep. If one
  // arrives between this exchange and the system call, the word is no longer kSleeping and
  // FUTEX_WAIT returns at once. So no signal is lost.
  uint32_t quiet = kQuiet;
  if (word_.compare_exchange_strong(quiet, kSleeping, std::memory_order_acq_rel)) {
    support::FutexWait(word_, kSleeping, timeout);
  }
  // An exchange, not a store: after a timeout it may consume a signal that has just arrived.
  // Acquire makes the writes before that signal visible to the caller, which then checks its
  // condition.
  word_.exchange(kQuiet, std::memory_order_acq_rel);
}

}  // namespace quern::cluster
