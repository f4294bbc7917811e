// The data of a Supervisor.

#ifndef QUERN_RUNTIME_SRC_ACTOR_SUPERVISOR_POLICY_H_
#define QUERN_RUNTIME_SRC_ACTOR_SUPERVISOR_POLICY_H_

#include <optional>
#include <vector>

#include "quern/runtime/supervision.h"

namespace quern {

struct Supervisor::Policy {
  struct Rule {
    Matcher matcher;  // null: compare `code`
    absl::StatusCode code;
    Directive directive;
  };

  std::vector<Rule> rules;
  std::optional<Directive> otherwise;
  Strategy strategy = Strategy::kOneForOne;
  int restarts_max = kRestartsMax;
  Duration restart_window = kRestartWindow;
  bool counts_rare_failures = false;  // the program has set the limit
  Directive when_spent = Directive::kStop;
  RestartBackoff backoff;
  bool fail_on_returned_errors = false;
  int skip_after = 0;  // crashes before a message is dropped; 0: it is never retried
};

}  // namespace quern

#endif  // QUERN_RUNTIME_SRC_ACTOR_SUPERVISOR_POLICY_H_
