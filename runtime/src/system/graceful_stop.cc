#include "system/graceful_stop.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>

#include <absl/strings/str_cat.h>

#include "cell/dead_letters.h"
#include "quern/runtime/event_stream.h"
#include "quern/runtime/internal/interrupted_tell.h"
#include "quern/runtime/internal/step_calls.h"
#include "quern/runtime/internal/work_round.h"
#include "quern/runtime/shutdown.h"
#include "quern/runtime/system.h"
#include "quern/support/futex.h"
#include "scheduler/step_driver.h"
#include "scheduler/waiter.h"
#include "system/system_core.h"

namespace quern::internal {
namespace {

// The stop of a System gives up mailboxes of which none has advanced for this long.
constexpr Duration kFlushStallMax = std::chrono::seconds(5);
// The stop of a System follows the messages that accepted ones cause for this many rounds, and for
// kFlushStallMax at least.
constexpr int kFlushRoundsMin = 8;
constexpr Duration kFlushLookEvery = std::chrono::milliseconds(10);

// Waits for the mailboxes. The clock of the system may stand still, so it uses real time unless the system is
// stepped.
class MailboxFlush {
 public:
  explicit MailboxFlush(System& system) : system_(system), core_(*system.core()) {}

  // Returns the number of messages that are left behind running handlers.
  uint64_t Run(Duration budget) {
    const Time began = Now();
    deadline_ = TimeAfter(began, budget);
    for (int round = 0; round < kFlushRoundsMin || Now() - began < kFlushStallMax; ++round) {
      std::vector<UnfinishedWork> work = Look();
      if (work.empty()) work = Look();  // a look can miss a message between two mailboxes
      if (work.empty()) return 0;
      if (!Await(WorkRound(work))) break;
    }
    uint64_t left = 0;
    for (const UnfinishedWork& mailbox : Look()) left += mailbox.open - 1;
    return left;
  }

 private:
  Time Now() const { return is_stepped_ ? core_.clock().Now() : SystemClock().Now(); }

  std::vector<UnfinishedWork> Look() const {
    std::vector<UnfinishedWork> work;
    AddBusyMailboxes(system_, work);
    std::erase_if(work, [](const UnfinishedWork& mailbox) { return mailbox.open == 0; });
    return work;
  }

  // Returns false if the round has stalled, or the time is over.
  bool Await(WorkRound round) const {
    for (Time advanced = Now(); !round.queues().empty();) {
      if (Now() >= std::min(deadline_, advanced + kFlushStallMax)) return false;
      if (is_stepped_) {
        Waiter(&core_).Wait(Now() + kFlushLookEvery);
      } else {
        std::atomic<uint32_t> never{0};
        support::FutexWait(never, 0, kFlushLookEvery);
      }
      if (round.Update(Look())) advanced = Now();
    }
    return true;
  }

  System& system_;
  SystemCore& core_;
  const bool is_stepped_ = StepDriver::OfThread() != nullptr;
  Time deadline_{};
};

// The hook may outlive the call that has added it, if another thread stops the system.
struct Losses {
  std::atomic<uint64_t> in_mailboxes{0};  // with ticks and asks
  std::atomic<uint64_t> elsewhere{0};
};

}  // namespace

Status StopGracefully(System& system) {
  SystemCore& core = *system.core();
  const Duration timeout = core.options().stop_timeout;
  const Time deadline = TimeAfter(core.clock().Now(), timeout);
  const auto losses = std::make_shared<Losses>();
  const auto flush = [&system, &core, losses, deadline] {
    system.Service<StopOfSteps>().has_begun = true;
    losses->in_mailboxes = MailboxFlush(system).Run((deadline - core.clock().Now()) / 3 * 2);
    return absl::OkStatus();
  };
  // The hook is refused if a Stop() has begun, which overtakes the mailboxes.
  const bool is_node = static_cast<bool>(core.router().Enter());
  if (is_node ||
      !core.shutdown().On(ShutdownPhase::kBeforeStop, "finish the mailboxes", flush).ok())
    return core.StopBy(deadline);
  const auto count = [losses](const auto&) { ++losses->elsewhere; };
  const auto interruptions = core.events().Subscribe<InterruptedTell>(count);
  const auto abandonments = core.events().Subscribe<AbandonedTell>(count);
  const Status stopped = core.StopBy(deadline);
  const uint64_t dropped =
      std::min(losses->in_mailboxes.load(), core.dead_letters().unhandled_at_stop()) +
      losses->elsewhere;
  if (!stopped.ok() || dropped == 0) return stopped;
  return absl::DeadlineExceededError(
      absl::StrCat("the stop has dropped at least ", dropped,
                   " of the accepted messages: stop their senders in a hook for kBeforeStop, or "
                   "raise stop_timeout"));
}

}  // namespace quern::internal
