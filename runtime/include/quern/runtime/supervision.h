// A Supervisor decides what follows when an actor fails. It is an immutable value: build it once,
// and give it to any number of actors.
//
//   const auto careful = quern::Supervisor()
//                            .On<std::domain_error>(quern::Directive::kResume)
//                            .On(absl::StatusCode::kUnavailable, quern::Directive::kRestart)
//                            .Otherwise(quern::Directive::kEscalate)
//                            .Restarts(5, 10s)
//                            .Backoff({.min = 100ms, .max = 1s});
//   auto db = context.Spawn<Database>({.supervisor = careful}, "db");
//   auto log = context.Spawn<Journal>({.supervisor = quern::Directive::kStop}, "journal");
//
// A failure is an exception in the constructor, OnStart or a handler, or an error that OnStart
// returns. An error that a handler returns is an answer; with FailOnReturnedErrors(), it is a
// failure, too, if the message was a tell. Rules are tried in the order in which they were given,
// and the first match decides.
//
// If no rule matches and there is no Otherwise(), the actor restarts, with an error in the log and
// an ActorUnsupervised event. A supervisor without any rule restarts as well, but that is intended
// and logged only as a warning. The default is to restart, at most 10 times within a minute, with
// pauses from 50 ms to 30 s, and then to stop. A failure after 10 handled messages is a rare one: the
// pauses and that count begin anew.
//
// A failure while a stop is pending is logged, and ends the actor as kStop does.
//
// Thread-safe. Copies share the value.

#ifndef QUERN_RUNTIME_SUPERVISION_H_
#define QUERN_RUNTIME_SUPERVISION_H_

#include <cstdint>
#include <exception>
#include <memory>
#include <string>
#include <type_traits>

#include "quern/runtime/clock.h"
#include "quern/runtime/internal/std_exception.h"
#include "quern/runtime/limits.h"
#include "quern/runtime/status.h"

namespace quern {

// Decides about the failed actor. The message on which it failed is gone (except with SkipAfter()),
// and an ask has been answered UNKNOWN with the text of the exception. The rest of its mailbox
// waits.
enum class Directive : uint8_t {
  kStop,      // at once, with its children; OnStop does not run, because the object cannot be
              // trusted
  kResume,    // continues with the same object and its timers; if the constructor or OnStart failed
              // there is no object, and they run again as for kRestart
  kRestart,   // a new object from the kept arguments, after the pause; timers and watches end. Refs
              // stay valid. Children that OnStart spawned are stopped first, because it will spawn
              // them anew; the others restart in place, as do theirs. If the arguments cannot be
              // copied: kStop
  kEscalate,  // the parent fails, as if it had thrown; this actor handles nothing until the
              // parent's supervisor has decided. A failure that reaches the root stops the system
};

// Decides which siblings share the directives kStop and kRestart of a failed actor. Siblings are
// all living actors under the same parent. They also share the stop after the last restart. They
// restart at once and in no fixed order, the failed one after its pause.
enum class Strategy : uint8_t {
  kOneForOne,   // none
  kOneForAll,   // all siblings
  kRestForOne,  // the siblings spawned after it
};

// The pause before a restart: `min`, then twice the last one up to `max`, then `min` again after
// a rare failure, or after `reset_after` without any. It delays no other actor, not even the parent.
struct RestartBackoff {
  Duration min = kRestartBackoffMin;
  Duration max = kRestartBackoffMax;
  Duration reset_after = kRestartWindow;
};

// A failure as rules match it and as the parent gets it.
struct Failure {
  Status status;              // UNKNOWN with its what() for an exception
  std::exception_ptr thrown;  // null: an error that was returned
  std::string message;        // type of the message being handled; "" if there was none
};

class Supervisor {
 public:
  // The default, for which SystemOptions::supervisor is used.
  Supervisor() = default;
  // Uses `directive` for every failure.
  Supervisor(Directive directive)  // NOLINT: {.supervisor = Directive::kStop}
      : Supervisor(Supervisor().Otherwise(directive)) {}

  // Adds a rule for exceptions that a `catch (const E&)` would catch.
  template <typename E>
  [[nodiscard]] Supervisor On(Directive directive) const {
    return OnThrown(&IsA<E>, directive);
  }
  // Adds a rule for errors that were returned, and for those in a StatusOr whose value() threw.
  [[nodiscard]] Supervisor On(absl::StatusCode code, Directive directive) const;
  // Sets the directive for failures that no rule matches.
  [[nodiscard]] Supervisor Otherwise(Directive directive) const;

  [[nodiscard]] Supervisor For(Strategy strategy) const;

  // Allows `count` restarts within `window`, counted from the first of them. The next failure gets
  // `when_spent`, which is kStop or kEscalate. 0: never restarts. Rare failures count, too.
  [[nodiscard]] Supervisor Restarts(int count, Duration window,
                                    Directive when_spent = Directive::kStop) const;
  [[nodiscard]] Supervisor Backoff(RestartBackoff backoff) const;

  // Keeps a message whose handler threw, and handles it again, before all others, once the actor
  // continues. After this many crashes by the same message, it becomes a dead letter (kPoison), an
  // ask is answered with the text of the exception, and the next message is handled. This holds for
  // the actor's own handlers (not those of a behaviour) that take the message by const reference
  // and without a Deferred; in all others the message is gone after the first crash. 0, the
  // default: always gone after the first crash.
  [[nodiscard]] Supervisor SkipAfter(int crashes) const;

  // Makes an error that a handler returns to a tell a failure.
  [[nodiscard]] Supervisor FailOnReturnedErrors() const;

  // Checks the values. A spawn with an invalid supervisor fails with the same error.
  //   INVALID_ARGUMENT  A number or duration is negative, the minimum pause is above the maximum,
  //                     there are more than kSupervisorRulesMax rules, or when_spent is neither
  //                     kStop nor kEscalate.
  Status Validate() const;

  // For the runtime itself.
  struct Policy;
  struct Decision {
    Directive directive;
    bool by_rule;  // false: no rule matches, although there are some
  };
  Decision Decide(const Failure& failure) const;
  const Policy& policy() const;
  bool is_default() const { return policy_ == nullptr; }

 private:
  using Matcher = bool (*)(const std::exception_ptr& thrown);

  template <typename E>
  static bool IsA(const std::exception_ptr& thrown) {
#ifdef __cpp_rtti
    if constexpr (std::is_base_of_v<std::exception, E>) {
      const std::exception* const known = internal::StdExceptionOf(thrown);
      if (known != nullptr) return dynamic_cast<const E*>(known) != nullptr;
    }
#endif
    try {
      std::rethrow_exception(thrown);
    } catch (const E&) {
      return true;
    } catch (...) {
      return false;
    }
  }
  Supervisor OnThrown(Matcher matcher, Directive directive) const;
  template <typename Change>
  Supervisor With(Change change) const;

  std::shared_ptr<const Policy> policy_;  // shared by all copies; null: the default
};

}  // namespace quern

#endif  // QUERN_RUNTIME_SUPERVISION_H_
