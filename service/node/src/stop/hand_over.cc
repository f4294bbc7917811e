#include "stop/hand_over.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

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
  // Other grains only wait for those with a message. If none has one, hooks or ticks hold up the leave.
  std::vector<UnfinishedWork> busy = ListUnfinishedWork(system);
  std::erase_if(
      busy, [](const UnfinishedWork& work) { return work.place != UnfinishedWork::Place::kGrain; });
  const GrainPage page = system.ListGrains({.limit = 1});
  const std::string any = page.grains.empty() ? "" : page.grains[0].id.ToString();
  system.logger().Log(LogLevel::kWarn,
                      "grains do not end: the stop cancels the asks and sleeps of their handlers",
                      {{"grains", busy.empty() ? system.CountGrains() : busy.size()},
                       {"first", busy.empty() ? any : busy[0].name},
                       {"advice",
                        "To give them more time, raise stop_handler_timeout, and stop_timeout to "
                        "four times that."}});
  CancelGrains(system);
}

}  // namespace

HandOver::HandOver(System& system, MembershipKeeper& membership, StopPhases& phases,
                   Options options)
    : system_(system),
      membership_(membership),
      phases_(phases),
      options_(options),
      work_(system, {.clock = SystemClock(),
                     .pause = [](Duration pause) { cluster::WakeEvent().Wait(pause); },
                     .handler_timeout = options.handler_timeout,
                     .must_leave = [this] { return MustLeave(); }}) {}

// Members that run the control plane wait only for the leaves that they see in the view.
bool HandOver::MustLeave() const {
  return options_.needs_others && !membership_.Departs() && membership_.OthersLeave();
}

void HandOver::Run(StopPhase next) {
  absl::MutexLock lock(&mutex_);
  if (leave_ends_) return (void)phases_.Enter(next);
  work_.Finish(phases_.Enter(StopPhase::kFlush, options_.stop_timeout));
  if (next == StopPhase::kActors) work_.HoldLeave();
  BeginLeave();
  AwaitGrains();
  phases_.Enter(next);
  if (!left_ && work_.MayStopActors()) {
    stops_actors_ = true;
    work_.StopActors();
    stops_actors_ = false;
    AwaitGrains();
  }
  work_.EndLeave();
}

Status HandOver::Finish(StopPhase next) {
  if (stops_actors_) return absl::OkStatus();
  absl::MutexLock lock(&mutex_);
  const bool begins = !leave_ends_;
  if (begins) BeginLeave();
  if (!left_) AwaitLeave(Duration::max());
  if (begins) phases_.Enter(next);
  return *left_;
}

Status HandOver::Report(Status stopped) {
  absl::MutexLock lock(&mutex_);
  return work_.Report(std::move(stopped));
}

void HandOver::BeginLeave() {
  const Duration limit = LeaveLimit(options_.lease, system_.CountGrains(), options_.handler_timeout,
                                    options_.stop_timeout);
  const Duration budget = phases_.Enter(StopPhase::kLeave, limit);
  leave_ends_ = TimeAfter(SystemClock().Now(), budget);
  membership_.BeginLeave(*leave_ends_);
}

void HandOver::AwaitGrains() {
  AwaitLeave(std::min(options_.handler_timeout, (*leave_ends_ - SystemClock().Now()) / 2));
  if (left_ || work_.MayStopActors()) return;
  CancelHandlers(system_);
  // A handler that computes or offloads cannot be cancelled, but may still return in time.
  AwaitLeave(std::max((*leave_ends_ - SystemClock().Now()) / 4 * 3, kCancelTimeMin));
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
    if (now - progressed > patience || work_.MayStopActors()) return;
  }
  if (left_->ok() && options_.serves_others) membership_.AwaitOtherLeaves(*leave_ends_);
}

}  // namespace quern::internal
