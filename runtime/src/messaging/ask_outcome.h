// The metrics of calls note in an ask when it has arrived, whether it has failed, and what is to run
// once its reply has left. The notes use spare values of the envelope, so other asks pay nothing.

#ifndef QUERN_RUNTIME_SRC_MESSAGING_ASK_OUTCOME_H_
#define QUERN_RUNTIME_SRC_MESSAGING_ASK_OUTCOME_H_

#include <atomic>
#include <bit>
#include <cstdint>

#include <absl/functional/any_invocable.h>

#include "quern/runtime/clock.h"
#include "quern/runtime/internal/envelope.h"

namespace quern::internal {

// Further bits of Envelope::ask_state, which no template needs. Both are set only after another one.
inline constexpr uint32_t kAskFailed = Envelope::kHeld << 1;   // the reply is an error
inline constexpr uint32_t kAskWatched = Envelope::kHeld << 2;  // see WatchLateReply()

// For the thread that has claimed the reply.
inline void MarkAskFailed(Envelope& ask) {
  ask.ask_state.fetch_or(kAskFailed, std::memory_order_relaxed);
}

// Returns true unless the ask was answered with a value in time.
inline bool AskHasFailed(uint32_t state) {
  return (state & Envelope::kClaimed) == 0 || (state & (kAskFailed | Envelope::kGivenUp)) != 0;
}

// The beginning of a timed call, and the number of calls that it stands for. Until the handler of an ask
// begins, it takes the place of AskBlock::number(). A value.
class CallStamp {
 public:
  CallStamp() = default;  // of a call that is not timed
  // `weight` is a power of two up to 128.
  CallStamp(Time now, uint32_t weight)
      : bits_(kMark | (Nanos(now) & kTimeMask) << kWeightBits |
              static_cast<uint64_t>(std::countr_zero(weight))) {}

  static bool IsStamp(uint64_t number) { return number >= kMark; }
  static CallStamp Of(const AskBlock& ask) {
    CallStamp stamp;
    if (const uint64_t number = ask.number(); IsStamp(number)) stamp.bits_ = number;
    return stamp;
  }
  // Leaves an earlier stamp, and the number of an ask that has come back from another node.
  void PutInto(AskBlock& ask) const {
    if (ask.number() == 0) ask.SetNumber(bits_);
  }

  explicit operator bool() const { return bits_ != 0; }
  uint32_t weight() const { return 1U << (bits_ & ((1U << kWeightBits) - 1)); }
  // The time has 59 bits, so the difference is taken modulo 18 years. A negative one becomes zero.
  Duration Age(Time now) const {
    const uint64_t age = (Nanos(now) - (bits_ >> kWeightBits)) & kTimeMask;
    return Duration(static_cast<Duration::rep>(age > kTimeMask / 2 ? 0 : age));
  }

 private:
  static constexpr int kWeightBits = 3;
  static constexpr uint64_t kMark = uint64_t{1} << 62;
  static constexpr uint64_t kTimeMask = (kMark >> kWeightBits) - 1;

  static uint64_t Nanos(Time time) {
    return static_cast<uint64_t>(time.time_since_epoch().count());
  }

  uint64_t bits_ = 0;
};

// Returns the number under which a network layer has sent the ask, or 0.
inline uint64_t NetworkNumberOf(const AskBlock& ask) {
  const uint64_t number = ask.number();  // read once: the receiver may change it
  return CallStamp::IsStamp(number) ? 0 : number;
}

using LateReplyWatcher = absl::AnyInvocable<void(bool failed)>;

// Calls `watcher` when a Deferred or a held reply has ended the ask: at once if that is over or has failed, and otherwise
// on the thread that ends it. For the turn of the handler, before it ends the envelope.
void WatchLateReply(Envelope& ask, LateReplyWatcher watcher);

// Clears kAskWatched and calls the watcher. For the holder of kDeferred, which must not clear that bit while
// kAskWatched is set.
void CallLateReplyWatcher(Envelope& ask);

// Reports an error to the watcher before the asker can react to it. For a Deferred that has claimed the reply.
inline void NoteLateFailure(Envelope& ask) {
  if ((ask.ask_state.fetch_or(kAskFailed, std::memory_order_relaxed) & kAskWatched) != 0)
    CallLateReplyWatcher(ask);
}

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_MESSAGING_ASK_OUTCOME_H_
