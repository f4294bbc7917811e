// Checks the durations in the options of actors. std::chrono::seconds::max() does not fit into a Duration and wraps
// around to a negative value, which must not pass for "unset". Pure functions.

#ifndef QUERN_RUNTIME_SRC_ACTOR_SPAWN_DURATIONS_H_
#define QUERN_RUNTIME_SRC_ACTOR_SPAWN_DURATIONS_H_

#include <string>

#include "quern/runtime/spawn_options.h"
#include "quern/runtime/status.h"

namespace quern::internal {

// Returns INVALID_ARGUMENT, with the name of the option, if a duration is negative.
inline Status CheckDurations(const SpawnOptions& options) {
  const char* negative = nullptr;
  if (options.start_timeout < Duration::zero()) negative = "start_timeout";
  if (options.passivate_after < Duration::zero()) negative = "passivate_after";
  if (options.timeout < Duration::zero()) negative = "timeout";
  if (negative == nullptr) return absl::OkStatus();
  return absl::InvalidArgumentError(
      std::string("SpawnOptions::") + negative +
      " is below zero: leave it unset, or use quern::Duration::max() for no limit; "
      "std::chrono::seconds::max() is too large");
}

// Does the same for all options that are registered with a kind.
inline Status CheckHosted(const HostedActorOptions& hosted) {
  Status valid = CheckDurations(hosted.options);
  for (const auto& [name, options] : hosted.profiles) valid.Update(CheckDurations(options));
  return valid;
}

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_ACTOR_SPAWN_DURATIONS_H_
