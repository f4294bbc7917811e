#include "actor/restart_budget.h"

#include <algorithm>
#include <chrono>
#include <limits>
#include <string>
#include <string_view>
#include <utility>

#include <absl/strings/str_cat.h>

#include "quern/support/backoff.h"

namespace quern::internal {
namespace {

int64_t Millis(Duration duration) {
  return std::chrono::duration_cast<std::chrono::milliseconds>(duration).count();
}

// Returns "1 restart" or "2 restarts".
std::string Count(int count, std::string_view what) {
  return absl::StrCat(count, " ", std::string(what), count == 1 ? "" : "s");
}

}  // namespace

const Supervisor& WorkerSupervisor() {
  constexpr Duration kPauseMax = std::chrono::seconds(2);
  // Never freed, because actors may still fail while static destructors run.
  static const auto* const kSupervisor =
      new Supervisor(Supervisor()
                         .Restarts(std::numeric_limits<int>::max(), kRestartWindow)
                         .Backoff({.max = kPauseMax}));
  return *kSupervisor;
}

void RestartBudget::CountFailedStart(const RestartLimits& limits, Time now) {
  if (++failed_starts_ == 1) start_deadline_ = TimeAfter(now, limits.start_timeout);
}

StatusOr<Duration> RestartBudget::Next(const RestartLimits& limits, Time now) {
  if (!limits.repeatable) {
    return absl::FailedPreconditionError(
        "it cannot restart, because an argument of its constructor cannot be copied");
  }
  const Supervisor::Policy& policy = limits.supervisor.policy();
  if (starting()) {
    if (failed_starts_ >= limits.start_tries) {
      return absl::ResourceExhaustedError(absl::StrCat("it has failed to start ",
                                                       Count(failed_starts_, "time"),
                                                       " (SpawnOptions::start_tries)"));
    }
    const Duration pause = Pause(policy.backoff, now);
    if (TimeAfter(now, pause) < start_deadline_) return pause;
    return absl::ResourceExhaustedError(absl::StrCat("it cannot start within ",
                                                     Millis(limits.start_timeout),
                                                     " ms (SpawnOptions::start_timeout)"));
  }
  // An actor that does other work between its failures is healthy. Each message halves its pause and takes back a
  // restart, unless the program has set a limit. The first may only be a probe, but a worker gets nothing but jobs.
  const int handled = std::exchange(handled_, 0);
  const int useful = &limits.supervisor == &WorkerSupervisor() ? handled : std::max(handled - 1, 0);
  if (!policy.counts_rare_failures || policy.restarts_max == std::numeric_limits<int>::max()) {
    pause_ /= int64_t{1} << useful;
    if (pause_ < policy.backoff.min) pause_ = Duration::zero();
    in_window_ -= std::min(in_window_, useful);
  }
  if (handled == kRareFailureAfter) pause_ = Duration::zero();
  if (in_window_ == 0 || now - window_start_ >= policy.restart_window) {
    window_start_ = now;
    in_window_ = 0;
  }
  if (in_window_ >= policy.restarts_max) {
    return absl::ResourceExhaustedError(
        absl::StrCat("its supervisor allows only ", Count(policy.restarts_max, "restart"),
                     " within ", Millis(policy.restart_window), " ms"));
  }
  ++in_window_;
  return Pause(policy.backoff, now);
}

Duration RestartBudget::Pause(const RestartBackoff& backoff, Time now) {
  // The pause itself shows nothing about the actor, so it does not count as time without a failure.
  if (now - last_failure_ - pause_ >= backoff.reset_after) pause_ = Duration::zero();
  last_failure_ = now;
  const bool first = pause_ == Duration::zero();
  pause_ = first ? backoff.min : support::Backoff(pause_, backoff.max).At(1);
  return pause_;
}

bool RestartBudget::Started() {
  if (std::exchange(failed_starts_, 0) != 0) return false;
  ++restarts_;
  return true;
}

}  // namespace quern::internal
