// The expectations of a user about a stream: which work may be lost or repeated, and how long it takes.
// They are derived from the plan alone, and never from a run, so a slow product cannot raise them.

#ifndef QUERN_TESTS_STORM_PROMISES_H_
#define QUERN_TESTS_STORM_PROMISES_H_

#include <algorithm>
#include <cstdint>
#include <initializer_list>

#include "plan.h"

namespace quern::storm {

using Millis = int64_t;

inline constexpr int kPoolSize = 3;
inline constexpr Millis kWaitOfWork = 2000;  // the delay of a reminder, and the sleep of a workflow

template <typename T>
bool IsOneOf(T value, std::initializer_list<T> values) {
  return std::ranges::find(values, value) != values.end();
}

// Returns true if callers choose between an ask and a tell.
bool CanTell(Feature feature);
// Returns true if the answer of a call is the outcome of its work, unless the caller tells.
bool CanAsk(Feature feature);
// Returns true if the work is done by actors, and not by grains.
bool HasActors(const Stream& stream);
// Returns true if accepted work survives every fault.
bool IsDurable(const Stream& stream);
// Returns true if accepted work is repeated until it is done, at least while its sender runs.
bool IsRepeated(const Stream& stream);
// Returns true if the sender and the receivers are in one process.
bool IsLocal(const Stream& stream);
// Returns true if waiting work ends with a process, because it cannot move.
bool IsBoundToProcess(const Stream& stream);
// Returns true if all keys wait in one line.
bool SharesReceiver(const Stream& stream);
// Returns how many grains store a piece, each exactly once; 0 if that is not promised.
int StoredCopies(const Stream& stream);
// Returns how many pieces of one key can be worked on at a time.
int Lanes(const Stream& stream);

// A pool that scales shrinks and grows once in this time, and grains that passivate end twice.
inline constexpr Millis kScalingPeriod = 700;

// Returns the time of one deactivation and the next activation.
Millis Turnover(const World& world, const Stream& stream);
// Returns for how long a piece occupies its receiver, at most.
Millis ServiceTime(const World& world, const Stream& stream);
// Returns the share of its time for which a receiver is busy, if it gets all pieces.
double Utilisation(const World& world, const Stream& stream);
// Returns the time within which a piece is done while nothing happens.
Millis UsualTime(const World& world, const Stream& stream);
// Returns the time that a move or a restart of its receiver may add.
Millis MoveTime(const World& world, const Stream& stream);
// Returns the time after the end of a fault within which the cluster has dealt with it.
Millis RepairTime(const World& world, EventKind fault);
// Returns the further time until work that a fault has interrupted is tried again.
Millis RetryTime(const Stream& stream);

// Returns true if the event can happen to the stream.
bool Applies(EventKind kind, const Stream& stream);
// Returns true for options that Quern accepts, and that leave room for the load.
bool IsSound(const World& world, const Stream& stream);
bool IsSound(const Plan& plan);

}  // namespace quern::storm

#endif  // QUERN_TESTS_STORM_PROMISES_H_
