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
Status RetryIf(Piece& piece, const Call& call, const MayRepeat& may_repeat) {
  Status result = call();
  for (int tried = 1; tried < kCallTries && piece.role != Role::kFlood; ++tried) {
    if (!may_repeat(result) || !SleepFor(tried * kCallPause).ok()) break;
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
  if (stream.idle_ms == 0 && stream.deactivate_every == 0) return RetryIf(piece, call, is_refusal);
  // An actor that passivates keeps its name until it has finished its work and its OnStop(). Long pauses
  // could miss each short life that other callers give it.
  constexpr Millis kPause = 50;
  const Millis burst = Millis{stream.callers} * stream.burst;
  const Millis lives = 1 + (stream.deactivate_every == 0 ? 0 : burst / stream.deactivate_every);
  const Millis ending = lives * (stream.start_ms + stream.stop_ms) + burst * stream.work_ms;
  Status result = call();
  for (Millis left = 600 + ending * 3 / 2; left > 0 && piece.role != Role::kFlood; left -= kPause) {
    if (!is_refusal(result) || !SleepFor(std::chrono::milliseconds(kPause)).ok()) break;
    result = call();
  }
  return result;
}

}  // namespace quern::storm

#endif  // QUERN_TESTS_STORM_RETRY_H_
