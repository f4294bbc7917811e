#include "quern/runtime/supervision.h"

#include <utility>

#include <absl/strings/str_cat.h>

#include "actor/supervisor_policy.h"

namespace quern {
namespace {

// Returns the code of a returned error, or of a StatusOr without a value whose value was accessed.
// OK for other exceptions.
absl::StatusCode CodeOf(const Failure& failure) {
  if (failure.thrown == nullptr) return failure.status.code();
  const auto* const access =
      dynamic_cast<const absl::BadStatusOrAccess*>(internal::StdExceptionOf(failure.thrown));
  return access == nullptr ? absl::StatusCode::kOk : access->status().code();
}

}  // namespace

template <typename Change>
Supervisor Supervisor::With(Change change) const {
  auto policy = std::make_shared<Policy>(this->policy());
  change(*policy);
  Supervisor changed;
  changed.policy_ = std::move(policy);
  return changed;
}

const Supervisor::Policy& Supervisor::policy() const {
  static const Policy& standard = *new Policy;  // never destroyed, like SystemClock()
  return policy_ == nullptr ? standard : *policy_;
}

Supervisor Supervisor::OnThrown(Matcher matcher, Directive directive) const {
  return With([&](Policy& p) { p.rules.push_back({matcher, absl::StatusCode::kOk, directive}); });
}

Supervisor Supervisor::On(absl::StatusCode code, Directive directive) const {
  return With([&](Policy& p) { p.rules.push_back({nullptr, code, directive}); });
}

Supervisor Supervisor::Otherwise(Directive directive) const {
  return With([&](Policy& p) { p.otherwise = directive; });
}

Supervisor Supervisor::For(Strategy strategy) const {
  return With([&](Policy& p) { p.strategy = strategy; });
}

Supervisor Supervisor::Restarts(int count, Duration window, Directive when_spent) const {
  return With([&](Policy& p) {
    p.restarts_max = count;
    p.restart_window = window;
    p.counts_rare_failures = true;
    p.when_spent = when_spent;
  });
}

Supervisor Supervisor::Backoff(RestartBackoff backoff) const {
  return With([&](Policy& p) { p.backoff = backoff; });
}

Supervisor Supervisor::FailOnReturnedErrors() const {
  return With([](Policy& p) { p.fail_on_returned_errors = true; });
}

Supervisor Supervisor::SkipAfter(int crashes) const {
  return With([&](Policy& p) { p.skip_after = crashes; });
}

Status Supervisor::Validate() const {
  const Policy& p = policy();
  if (p.rules.size() > kSupervisorRulesMax) {
    return absl::InvalidArgumentError(absl::StrCat("supervisor: it has more than ",
                                                   kSupervisorRulesMax,
                                                   " rules; match a common base class instead"));
  }
  if (p.restarts_max < 0 || p.restart_window < Duration::zero()) {
    return absl::InvalidArgumentError(
        "supervisor: the number of restarts or their window is negative");
  }
  if (p.skip_after < 0) {
    return absl::InvalidArgumentError("supervisor: SkipAfter() needs 0 crashes or more");
  }
  if (p.when_spent != Directive::kStop && p.when_spent != Directive::kEscalate) {
    return absl::InvalidArgumentError(
        "supervisor: after the last restart the actor can only stop or escalate");
  }
  if (p.backoff.min < Duration::zero() || p.backoff.max < p.backoff.min ||
      p.backoff.reset_after < Duration::zero()) {
    return absl::InvalidArgumentError(
        "supervisor: the backoff needs 0 <= min <= max and 0 <= reset_after");
  }
  return absl::OkStatus();
}

Supervisor::Decision Supervisor::Decide(const Failure& failure) const {
  const Policy& p = policy();
  for (const Policy::Rule& rule : p.rules) {
    const bool matches = rule.matcher == nullptr
                             ? CodeOf(failure) == rule.code
                             : failure.thrown != nullptr && rule.matcher(failure.thrown);
    if (matches) return {rule.directive, true};
  }
  // Without Otherwise() the actor restarts. `by_rule` is false only if there are rules and none
  // matches.
  if (!p.otherwise.has_value()) return {Directive::kRestart, p.rules.empty()};
  return {*p.otherwise, true};
}

}  // namespace quern
