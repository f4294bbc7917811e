#include "actor/failures.h"

#include "actor/actor_node.h"
#include "actor/failure_log.h"
#include "cell/turn.h"
#include "messaging/envelope_extra.h"
#include "quern/runtime/internal/actor_given_up.h"
#include "quern/runtime/lifecycle_events.h"
#include "quern/runtime/logger.h"
#include "scheduler/worker.h"

namespace quern::internal {
namespace {

FailureLog& LogOfTree(const ActorNode& actor) {
  const ActorNode* root = &actor;
  while (root->parent() != nullptr) root = root->parent();
  return root->extras().root->failure_log;
}

FailureLog::Outcome OutcomeOf(Directive directive) {
  using enum FailureLog::Outcome;
  if (directive == Directive::kRestart) return kRestarts;
  return directive == Directive::kResume ? kResumes : kEscalates;
}

}  // namespace

void Failures::Note(const Turn& turn, Status returned, std::exception_ptr thrown) {
  noted_ = {.status = std::move(returned), .thrown = std::move(thrown), .message = {}};
  if (turn.envelope != nullptr) noted_.message = turn.envelope->signature->message_name;
  trace_id_ = turn.headers.trace_id();
}

Failure Failures::Take(const Status& why) {
  Failure failure = std::exchange(noted_, {});
  failure.status = why;
  return failure;
}

Failures::Verdict Failures::Judge(const Failure& failure, const RestartLimits& limits, Time now,
                                  bool has_object) {
  const auto [directive, by_rule] = limits.supervisor.Decide(failure);
  if (directive == Directive::kStop) {
    return {.directive = directive, .for_siblings = true, .because = "its supervisor stops it"};
  }
  if (directive == Directive::kEscalate || (directive == Directive::kResume && has_object)) {
    return {.directive = directive};
  }
  const StatusOr<Duration> pause = budget_.Next(limits, now);
  if (pause.ok()) {
    return {.directive = Directive::kRestart,
            .by_rule = by_rule,
            .for_siblings = !budget_.starting(),
            .pause = *pause};
  }
  const Directive when_spent = limits.supervisor.policy().when_spent;
  if (absl::IsResourceExhausted(pause.status()) && when_spent == Directive::kEscalate) {
    return {.directive = when_spent, .by_rule = by_rule};
  }
  return {.directive = Directive::kStop,
          .by_rule = by_rule,
          .for_siblings = !budget_.starting(),
          .gives_up = true,
          .because = std::string(pause.status().message())};
}

bool Failures::BeginPause(Turn& turn) {
  if (pause_ == Duration::zero()) return false;
  pause_timer_.reset(CellTimer::Arm(*turn.worker, TimeAfter(turn.worker->ReadClock(), pause_),
                                    CellPtr<Runnable>::Share(turn.cell),
                                    ActorNode::kPauseOverSignal));
  return true;
}

void LogVerdict(const ActorNode& actor, const Status& why, const Failures::Verdict& verdict,
                Time now, std::string_view trace_id) {
  const bool stops = verdict.directive == Directive::kStop;
  const bool is_due = stops || LogOfTree(actor).Add({.path = actor.Path(),
                                                     .actor_class = actor.ClassName(),
                                                     .why = why,
                                                     .outcome = OutcomeOf(verdict.directive),
                                                     .pause = verdict.pause,
                                                     .trace_id = trace_id},
                                                    now);
  if (!is_due || (verdict.by_rule && !stops)) return;
  Logger& logger = actor.services().logger();
  const LogField path("actor", actor.Path());
  const LogField type("class", actor.ClassName());
  const LogField cause("why", WithTrace(why.ToString(), trace_id));
  if (!verdict.by_rule) {
    logger.Log(LogLevel::kError,
               "no rule of the supervisor matches this failure; the actor restarts. Give the "
               "supervisor a rule for it, or an Otherwise()",
               {path, type, cause});
  }
  if (!stops) return;
  logger.Log(LogLevel::kError, "actor failed and stops",
             {path, type, cause, {"because", verdict.because}});
}

void PublishVerdict(const ActorNode& actor, const Status& why, const Failures::Verdict& verdict,
                    Time now) {
  auto& events = actor.services().events();
  if (!verdict.by_rule) {
    events.PublishWith(
        [&] { return ActorUnsupervised{actor.Path(), std::string(actor.ClassName()), why, now}; });
  }
  if (verdict.gives_up) {
    events.PublishWith([&] {
      return ActorGivenUp{actor.Path(), std::string(actor.ClassName()), verdict.because};
    });
  }
}

void LogFailureBeforeStop(const ActorNode& actor, const Status& why, std::string_view trace_id) {
  if (why.ok() || absl::IsCancelled(why)) return;
  actor.services().logger().Log(LogLevel::kWarn, "actor failed while its stop was pending",
                                {{"actor", actor.Path()},
                                 {"class", actor.ClassName()},
                                 {"why", WithTrace(why.ToString(), trace_id)}});
}

}  // namespace quern::internal
