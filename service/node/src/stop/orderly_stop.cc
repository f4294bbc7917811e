#include "stop/orderly_stop.h"

#include <unistd.h>

#include <algorithm>
#include <string>

#include "quern/cluster/wake_event.h"
#include "quern/runtime/internal/system_access.h"
#include "stop/stop_limits.h"

namespace quern::internal {
namespace {

constexpr HookPolicy kContinue = {.on_failure = HookFailure::kSkip};

Duration ReserveOf(Duration stop_timeout) { return std::min(stop_timeout / 10, kStopReserveMax); }

// Returns the time that the present stop of the System may still take.
Duration TimeLeft(System& system) {
  const Time deadline = StopDeadlineOf(system);
  if (deadline == kNever) return Duration::max();
  return std::max(deadline, system.clock().Now()) - system.clock().Now();
}

void Pause(Duration pause) {
  const Time ends = TimeAfter(SystemClock().Now(), pause);
  cluster::WakeEvent never;
  for (Time now = SystemClock().Now(); now < ends; now = SystemClock().Now())
    never.Wait(ends - now);
}

// Adds a hook that cannot fail. Adding it cannot fail either, because the System has few hooks yet.
void Add(System& system, ShutdownPhase phase, std::string_view name, std::function<void()> hook) {
  const auto succeed = [hook = std::move(hook)] {
    hook();
    return absl::OkStatus();
  };
  system.shutdown().On(phase, name, succeed, kContinue).IgnoreError();
}

}  // namespace

Duration SystemStopTimeout(Duration stop_timeout) {
  if (stop_timeout == Duration::max() || stop_timeout < kStopExitAfterMin) return stop_timeout;
  return stop_timeout - ReserveOf(stop_timeout);
}

OrderlyStop::OrderlyStop(Parts parts)
    : parts_(parts), phases_(parts.system.logger(), parts.systemd) {
  Add(parts_.system, ShutdownPhase::kBeforeStop, "pause for load balancers", [this] { Begin(); });
  Add(parts_.system, ShutdownPhase::kAfterActorsStop, "begin to close",
      [this] { phases_.Enter(StopPhase::kClose); });
}

OrderlyStop::~OrderlyStop() {
  signal_stop_.reset();
  if (const Duration rest = exit_rest_; rest != Duration::max()) {
    const std::string phase(StopPhaseName(phases_.present()));
    parts_.exit.Set(rest, parts_.system.logger(), [phase] { return phase; });
  }
  LeaveWithTheSystem();
  parts_.system.Stop();
  overdue_.Close();
  End(parts_.system.shutdown().status()).IgnoreError();  // it has been logged
  parts_.systemd.EndWatch();
}

Status OrderlyStop::Joined(MembershipKeeper& membership, bool serves_others) {
  hand_over_.emplace(
      parts_.system, membership, phases_,
      HandOver::Options{.lease = parts_.options.lease,
                        .stop_timeout = parts_.options.system.stop_timeout,
                        .handler_timeout = parts_.options.stop_handler_timeout,
                        .serves_others = serves_others,
                        .needs_others = parts_.options.control_plane.starts_with("members:")});
  // A program may stop the System directly. Its grains have been deactivated before this hook then.
  Shutdown& shutdown = parts_.system.shutdown();
  Status added = shutdown.On(
      ShutdownPhase::kBeforeActorsStop, "leave the cluster",
      [this] { return hand_over_->Finish(StopPhase::kActors); }, kContinue);
  // Such a stop waits for grains, so their streams must end before. Otherwise the leave ends them.
  added.Update(shutdown.On(ShutdownPhase::kBeforeStop, "end the streams", [this] {
    if (!leaves_) parts_.wire.Close();
    return absl::OkStatus();
  }));
  return added;
}

void OrderlyStop::Begin() {
  if (!hand_over_) return;  // the start has failed
  if (waits_for_signal_ || is_signalled_) {
    const Duration limit = std::max(parts_.options.system.stop_timeout, kStopExitAfterMin);
    exit_at_ = TimeAfter(SystemClock().Now(), limit);
    parts_.exit.Set(limit, parts_.system.logger(),
                    [this] { return std::string(StopPhaseName(phases_.present())); });
  }
  ForgetFailedLastSaves(parts_.system);
  phases_.Begin(TimeLeft(parts_.system));
  Pause(phases_.Enter(StopPhase::kUnready, parts_.options.stop_pause));
  const Duration budget = phases_.Enter(StopPhase::kHooks);
  if (!leaves_ || budget == Duration::max()) return;
  // Without a thread for it, the grains move only when the hooks have ended.
  overdue_.Set(budget, [this] { OnHooksOverdue(); }).IgnoreError();
}

void OrderlyStop::OnHooksOverdue() {
  parts_.system.logger().Log(
      LogLevel::kWarn, "shutdown hooks exceed their budget: the node leaves while they still run");
  hand_over_->Run(StopPhase::kHooks);
}

void OrderlyStop::LeaveWithTheSystem() {
  if (!hand_over_ || leaves_.exchange(true)) return;
  // If the stop has already begun, this fails, and the hook added in Joined() leaves the cluster.
  Add(parts_.system, ShutdownPhase::kBeforeStop,
      "quern: grains to end, or other nodes or datacenters to take their messages", [this] {
        // Hooks that were added during RunUntilSignal() stand behind this one.
        parts_.system.shutdown().Run(ShutdownPhase::kBeforeStop, StopDeadlineOf(parts_.system));
        overdue_.Close();
        hand_over_->Run(StopPhase::kActors);
      });
}

Status OrderlyStop::RunUntilSignal() {
  LeaveWithTheSystem();
  waits_for_signal_ = true;
  const Status stopped = End(parts_.system.RunUntilSignal());
  ++waits_ended_;
  waits_for_signal_ = false;
  // The program's own time until the destructor does not count.
  if (const Time exit_at = exit_at_.exchange(kNever); exit_at != kNever) {
    parts_.exit.Cancel();
    exit_rest_ =
        std::max(exit_at - SystemClock().Now(), ReserveOf(parts_.options.system.stop_timeout));
  }
  return stopped;
}

SignalStop::Outcome OrderlyStop::StopOnSignal() {
  const int waits_before = waits_ended_;
  is_signalled_ = true;
  return {.stopped = Stop(), .is_awaited = waits_for_signal_ || waits_ended_ != waits_before};
}

Status OrderlyStop::Stop() {
  LeaveWithTheSystem();
  return End(parts_.system.StopWithin(parts_.options.system.stop_timeout));
}

Status OrderlyStop::End(Status stopped) {
  // A call from a handler, a hook or a child process has not stopped anything.
  const bool refused = absl::IsFailedPrecondition(stopped) &&
                       (getpid() != process_ || stopped != parts_.system.shutdown().status());
  if (refused || !hand_over_) return stopped;
  // A hook that fails with HookFailure::kFail skips all later ones, including those that leave.
  overdue_.Close();
  stopped.Update(hand_over_->Finish(StopPhase::kClose));
  stopped = hand_over_->Report(stopped);
  phases_.End(stopped);
  return stopped;
}

}  // namespace quern::internal
