// The retries of a caller, as the manual advises them. Callers that flood do not retry.

#ifndef QUERN_TESTS_STORM_RETRY_H_
#define QUERN_TESTS_STORM_RETRY_H_

#include <chrono>

#include "ledger.h"
#include "quern/runtime/fiber_group.h"

namespace quern::storm {

inline constexpr int kCallTries = 4;
inline constexpr auto kCallPause = std::chrono::milliseconds(100);

// Repeats a call while `may_repeat` accepts its error. Suspends.
template <typename Call, typename MayRepeat>
Status RetryIf(Piece& piece, const Call& call, const MayRepeat& may_repeat,
               Duration further_pause = {}) {
  Status result = call();
  for (int tried = 1; tried < kCallTries && piece.role != Role::kFlood; ++tried) {
    if (!may_repeat(result) || !SleepFor(tried * kCallPause + further_pause).ok()) break;
    piece.was_in_doubt |= absl::IsDeadlineExceeded(result) || absl::IsAborted(result);
    result = call();
  }
  return result;
}

// Repeats an idempotent call.
template <typename Call>
Status RetryTransient(Piece& piece, const Call& call) {
  return RetryIf(piece, call, [](const Status& error) {
    return absl::IsUnavailable(error) || absl::IsDeadlineExceeded(error) || absl::IsAborted(error);
  });
}

// Repeats a call that has found no actor, and so is guaranteed not to have run.
template <typename Call>
Status RetryRefused(Piece& piece, const Stream& stream, const Call& call) {
  const auto is_refusal = [](const Status& error) {
    return absl::IsUnavailable(error) || absl::IsNotFound(error);
  };
  // An actor that passivates keeps its name until it has finished its work and its OnStop().
  const bool passivates = stream.idle_ms != 0 || stream.deactivate_every != 0;
  const Millis ending =
      passivates ? stream.start_ms + stream.stop_ms + stream.callers * stream.burst * stream.work_ms
                 : 0;
  return RetryIf(piece, call, is_refusal, std::chrono::milliseconds(ending) / 2);
}

}  // namespace quern::storm

#endif  // QUERN_TESTS_STORM_RETRY_H_
