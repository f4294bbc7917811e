#include "stop/stop_phases.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "quern/support/cause.h"

namespace quern::internal {
namespace {

struct PhaseRule {
  std::string_view name;
  int thirds;  // of the time that is left
};

constexpr PhaseRule kRules[] = {{"unready", 2}, {"hooks", 2},  {"flush", 2},
                                {"leave", 2},   {"actors", 3}, {"close", 3}};
static_assert(std::size(kRules) == static_cast<size_t>(StopPhase::kClose) + 1);

int64_t Milliseconds(Duration duration) { return duration / std::chrono::milliseconds(1); }

}  // namespace

std::string_view StopPhaseName(StopPhase phase) { return kRules[static_cast<size_t>(phase)].name; }

void StopPhases::Begin(Duration timeout) {
  const Time now = SystemClock().Now();
  {
    absl::MutexLock lock(&mutex_);
    began_ = now;
    deadline_ = TimeAfter(now, timeout);
  }
  systemd_.Stopping(timeout);
}

Duration StopPhases::Enter(StopPhase phase, Duration limit) {
  const Time now = SystemClock().Now();
  Running next{.phase = phase, .began = now, .budget = limit};
  std::optional<Running> ended;
  {
    absl::MutexLock lock(&mutex_);
    if (deadline_ != kNever) {
      const Duration left = std::max(deadline_ - now, Duration::zero());
      next.budget = std::min(limit, left / 3 * kRules[static_cast<size_t>(phase)].thirds);
    }
    ended = std::exchange(running_, next);
    if (!began_) return next.budget;
  }
  if (ended) LogEnd(*ended);
  systemd_.SetStatus("stopping: " + std::string(StopPhaseName(phase)));
  return next.budget;
}

void StopPhases::End(const Status& outcome) {
  std::optional<Time> began;
  std::optional<Running> ended;
  {
    absl::MutexLock lock(&mutex_);
    began = std::exchange(began_, std::nullopt);
    ended = running_;
  }
  if (!began) return;
  if (ended) LogEnd(*ended);
  const int64_t took = Milliseconds(SystemClock().Now() - *began);
  if (outcome.ok()) {
    logger_.Log(LogLevel::kInfo, "the node has stopped", {{"took_ms", took}});
  } else {
    logger_.Log(LogLevel::kWarn, "the stop was not clean", {{"took_ms", took}, {"why", outcome}});
  }
  systemd_.SetStatus(outcome.ok()
                         ? "stopped"
                         : "not stopped cleanly: " + support::WithoutCauses(outcome).ToString());
}

StopPhase StopPhases::present() const {
  absl::MutexLock lock(&mutex_);
  return running_ ? running_->phase : StopPhase::kUnready;
}

void StopPhases::LogEnd(const Running& ended) {
  std::vector<LogField> fields = {{"phase", StopPhaseName(ended.phase)},
                                  {"took_ms", Milliseconds(SystemClock().Now() - ended.began)}};
  if (ended.budget != Duration::max()) fields.emplace_back("budget_ms", Milliseconds(ended.budget));
  logger_.LogFields(LogLevel::kInfo, "a phase of the stop has ended", fields);
}

}  // namespace quern::internal
