// Passivation stops an actor that was idle for a given time or has handled a given number of
// messages. It also measures how much an actor is used, for eviction (eviction.h).
//
// Nothing would replace a routee, so it restarts instead, and keeps its mailbox.
//
// An actor with work under way (open_work.h) or with busy descendants is not idle. Activity is
// measured to kActivityTouchEvery, so that a message rarely costs a write to shared memory.
//
// Owner only: the actor's turn. Rank(), open_work() and handled() are thread-safe.

#ifndef QUERN_RUNTIME_SRC_ACTOR_PASSIVATION_H_
#define QUERN_RUNTIME_SRC_ACTOR_PASSIVATION_H_

#include <atomic>
#include <cstdint>
#include <optional>
#include <utility>

#include "cell/open_work.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/eviction.h"
#include "timer/cell_timer.h"

namespace quern::internal {

struct Turn;

class Passivation {
 public:
  // Limits the time without a message, and the number of messages. 0: no limit. Call it before the
  // actor starts.
  void SetLimits(Duration idle_max, uint64_t messages_max) {
    idle_max_ = idle_max;
    messages_max_ = messages_max;
  }
  bool limited() const { return idle_max_ > Duration::zero() || messages_max_ != 0; }

  // Called after each message.
  void CountMessage();
  // Returns true if the actor has handled its number of messages. It may end if MayEnd().
  bool spent() const {
    return messages_max_ != 0 && !paused_ && handled() - renewed_at_ >= messages_max_;
  }
  // Counts the messages anew, for a new object. Returns false if the present one has handled none.
  bool Renew() { return std::exchange(renewed_at_, handled()) != handled(); }
  // Returns true if no work is under way. Otherwise arms the timer, to check again later.
  bool MayEnd(Turn& turn);
  // Called at the end of each turn. Records that the actor was used.
  void EndTurn(Turn& turn);
  // Called when the timer has signalled kIdleSignal. Returns true if the actor was idle for long
  // enough. Otherwise arms the timer again.
  bool Expired(Turn& turn);

  // While it is paused, the actor ends neither by passivation nor by eviction.
  void Pause(bool pause);
  // Counts the idle time from the end of this turn on.
  void RestartIdleTime();
  void StopTimer() { timer_.reset(); }

  // Returns true if the actor may be evicted: it has no message and no work left.
  bool MayEvict(Turn& turn) const;
  // Returns the rank of the actor, or nothing if it may not be evicted now. The lowest rank is
  // evicted first.
  std::optional<uint64_t> Rank(EvictionPolicy policy, Time now) const;

  OpenWork& open_work() { return open_work_; }
  const OpenWork& open_work() const { return open_work_; }
  uint64_t handled() const { return handled_.load(std::memory_order_relaxed); }
  bool paused() const { return paused_; }

 private:
  void Arm(Turn& turn, Time due);

  [[no_unique_address]] OpenWork open_work_;  // its padding holds the two flags
  // Written on the actor's turn, read by the root for eviction.
  std::atomic<bool> paused_{false};
  bool had_message_ = false;               // a message came since last_active_ was updated
  std::atomic<Time::rep> last_active_{0};  // 0: the actor has not started yet
  std::atomic<uint64_t> handled_{0};       // messages since the spawn
  Duration idle_max_{};
  uint64_t messages_max_ = 0;
  uint64_t renewed_at_ = 0;  // handled_ at the last Renew()
  CellTimerPtr timer_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_ACTOR_PASSIVATION_H_
