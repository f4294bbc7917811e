#include "stop/hand_over.h"

#include <algorithm>

#include "assembly/assembly.h"
#include "quern/channel/limits.h"
#include "quern/cluster/wake_event.h"
#include "quern/runtime/internal/system_access.h"
#include "stop/stop_limits.h"

namespace quern::internal {
namespace {

constexpr Duration kLookEvery = std::chrono::milliseconds(20);
// The leave reports its own timeout, with the reason, unless its thread is busy.
constexpr Duration kReportTime = std::chrono::milliseconds(100);
constexpr Duration kCancelTimeMin = std::chrono::milliseconds(200);

// The stop of the System would cancel them too, but it drops the messages behind them.
void CancelHandlers(System& system) {
  const GrainPage page = system.ListGrains({.limit = 1});
  system.logger().Log(LogLevel::kWarn,
                      "grains do not end: the stop cancels the asks and sleeps of their handlers",
                      {{"grains", system.CountGrains()},
                       {"first", page.grains.empty() ? "" : page.grains[0].id.ToString()},
                       {"advice", "To give them more time, raise stop_handler_timeout."}});
  CancelGrains(system);
}

}  // namespace

HandOver::HandOver(System& system, MembershipKeeper& membership, StopPhases& phases,
                   Options options)
    : system_(system), membership_(membership), phases_(phases), options_(options) {}

void HandOver::Run(StopPhase next) {
  absl::MutexLock lock(&mutex_);
  if (!leave_ends_) {
    Flush();
    BeginLeave();
    const Duration patience =
        std::min(options_.handler_timeout, (*leave_ends_ - SystemClock().Now()) / 2);
    AwaitLeave(patience);
    if (!left_) {
      CancelHandlers(system_);
      // A handler that computes or offloads cannot be cancelled, but may still return in time.
      AwaitLeave(std::max((*leave_ends_ - SystemClock().Now()) / 4 * 3, kCancelTimeMin));
    }
  }
  phases_.Enter(next);
}

Status HandOver::Finish(StopPhase next) {
  absl::MutexLock lock(&mutex_);
  const bool begins = !leave_ends_;
  if (begins) BeginLeave();
  if (!left_) AwaitLeave(Duration::max());
  if (begins) phases_.Enter(next);
  return *left_;
}

// Messages that stay in an outbox are saved. They are only late, until their grain is active again.
void HandOver::Flush() {
  const Duration for_feeds = std::clamp(options_.handler_timeout, kFeedFinishTimeout,
                                        Duration::max() - kStopOutboxWaitMax);
  const Duration budget = phases_.Enter(StopPhase::kFlush, for_feeds + kStopOutboxWaitMax);
  const Time phase_ends = TimeAfter(SystemClock().Now(), budget);
  FinishChannelWork(system_);
  const Time ends = std::min(phase_ends, SystemClock().Now() + kStopOutboxWaitMax);
  cluster::WakeEvent never;
  while (const int64_t unconfirmed = CountUnconfirmed(system_)) {
    if (SystemClock().Now() >= ends) {
      return system_.logger().Log(LogLevel::kInfo,
                                  "outboxes keep messages for the next activation of their grains",
                                  {{"messages", unconfirmed}});
    }
    never.Wait(kLookEvery);
  }
}

void HandOver::BeginLeave() {
  const Duration limit = LeaveLimit(options_.lease, system_.CountGrains());
  const Duration budget = phases_.Enter(StopPhase::kLeave, limit);
  leave_ends_ = TimeAfter(SystemClock().Now(), budget);
  membership_.BeginLeave(*leave_ends_);
}

void HandOver::AwaitLeave(Duration patience) {
  size_t fewest = system_.CountGrains();
  Time progressed = SystemClock().Now();
  while (!(left_ = membership_.AwaitLeave(kLookEvery))) {
    const Time now = SystemClock().Now();
    if (now >= TimeAfter(*leave_ends_, kReportTime)) {
      left_ = absl::DeadlineExceededError("the control plane has not confirmed the leave in time");
      return;
    }
    // Until the view shows the leave, it waits for the control plane and not for grains.
    const size_t grains = system_.CountGrains();
    if (grains < fewest || grains == 0 || !membership_.Departs()) {
      fewest = grains;
      progressed = now;
    }
    if (now - progressed > patience) return;
  }
  if (left_->ok() && options_.serves_others) membership_.AwaitOtherLeaves(*leave_ends_);
}

}  // namespace quern::internal
