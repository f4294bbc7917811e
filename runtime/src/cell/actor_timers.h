// The timers of one actor or activation, in a queue ordered by due time. Only the first timer has
// an alarm, on the timer wheel of the worker where the last turn ran. The alarm signals the cell,
// and the cell's turn sends the ticks. So nothing here is shared, and the other timers cost the
// worker nothing. Owner only: the cell's turn.

#ifndef QUERN_RUNTIME_SRC_CELL_ACTOR_TIMERS_H_
#define QUERN_RUNTIME_SRC_CELL_ACTOR_TIMERS_H_

#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include <absl/container/btree_map.h>

#include "quern/runtime/clock.h"
#include "quern/runtime/cron.h"
#include "quern/runtime/headers.h"
#include "quern/runtime/status.h"
#include "quern/runtime/timer.h"
#include "timer/cell_timer.h"
#include "timer/tick_mark.h"

namespace quern::internal {

struct Turn;

class ActorTimers {
 public:
  ActorTimers() = default;
  ~ActorTimers() { CancelAll(); }
  ActorTimers(const ActorTimers&) = delete;
  ActorTimers& operator=(const ActorTimers&) = delete;

  // Starts a timer. `delay` is the period if it repeats.
  //   INVALID_ARGUMENT  The period is not positive.
  StatusOr<TimerId> Start(Turn& turn, TimerKind kind, Duration delay,
                          std::unique_ptr<TickSource> source);
  StatusOr<TimerId> StartCron(Turn& turn, CronSchedule schedule,
                              std::unique_ptr<TickSource> source);
  bool Cancel(TimerId id);
  bool Pause(Turn& turn, TimerId id);
  bool Resume(Turn& turn, TimerId id);
  std::vector<TimerInfo> List(Turn& turn) const;
  // Returns true if a timer that does not repeat is running.
  bool HasSingleTickAhead(Time now) const;
  void CancelAll();

  // Sends the ticks that are due. The cell's turn calls it after a signal. Throws what the copy
  // constructor of a message throws.
  void Fire(Turn& turn);

  // Called before the tick of `id` is handled; `repeats` if its timer does. Returns false if the
  // tick must be dropped, because the timer was cancelled or paused after it was sent.
  bool BeginTick(TimerId id, bool repeats);
  // Remembers the last tick of a timer until it is handled, so that Cancel() can still drop it.
  void NoteLastTick(TimerId id);

  // Takes a detached tick that may not be handled now, and sends it again shortly.
  void Postpone(Turn& turn, Envelope* tick);

 private:
  using Slot = uint32_t;
  using Place = std::pair<Time, uint64_t>;  // the number keeps timers with one due time in order
  static constexpr Slot kNoSlot = UINT32_MAX;

  struct CronJob {
    CronSchedule schedule;
    WallTime target;
  };

  struct Timer {
    Time due{};                          // while paused: the remaining time, counted from the epoch
    Duration period{};                   // zero: the timer does not repeat
    std::unique_ptr<TickSource> source;  // creates the message; null: the slot is free
    std::shared_ptr<TickMark> mark;      // created by the first tick of a repeating timer
    std::unique_ptr<CronJob> cron;
    Headers headers;  // of the only tick, if the timer does not repeat
    Place place{};    // while it is queued
    uint32_t serial = 0;
    Slot next_free = kNoSlot;
    uint16_t owed = 0;  // missed ticks that are still to be sent
    TimerKind kind = TimerKind::kOnce;
    bool paused = false;
    bool queued = false;  // in queue_
    bool waits = false;   // in waiting_, until its tick has ended
  };

  struct Postponed {
    Time until;
    std::vector<Envelope*> ticks;
  };

  // Fetches together what starting or firing a timer would otherwise read one after the other.
  void Prefetch() const;
  TimerId Add(Turn& turn, Timer timer);
  Slot Find(TimerId id) const;
  TimerId IdOf(Slot slot) const;
  void Free(Slot slot);

  void FireOne(Turn& turn, Slot slot, Time now);
  void FireFixedRate(Turn& turn, Slot slot, Time now);
  void FireCron(Turn& turn, Slot slot, Time now);
  void Tell(Turn& turn, Timer& timer);
  void AwaitEnd(Turn& turn, Slot slot);
  void SettleWaiting(Turn& turn, Time now);
  static void AimCron(Turn& turn, Timer& timer, Time now);
  void SetAlarm(Turn& turn);
  Time FirstDue() const { return queue_.empty() ? kNever : queue_.begin()->first.first; }

  // Add a timer to queue_, remove it, or move it after its due time has changed.
  void Push(Slot slot);
  void Take(Slot slot);
  void Settle(Slot slot);

  // timers_ holds the timers by slot; the free slots follow first_free_, queue_ has those that are
  // armed, ordered by due time, and waiting_ those that wait for the end of a tick.
  std::vector<Timer> timers_;
  absl::btree_map<Place, Slot> queue_;
  std::vector<Slot> waiting_;
  // The ticks of one-shot timers in the mailbox, and whether they are cancelled. A tick that its mailbox has
  // dropped remains, until later ones push it out.
  absl::btree_map<TimerId, bool> last_ticks_;
  std::unique_ptr<Postponed> postponed_;  // mostly null
  uint64_t pushes_ = 0;
  Slot first_free_ = kNoSlot;
  uint32_t last_serial_ = 0;
  uint32_t all_cancelled_ = 0;  // ticks up to this serial are void
  CellTimerPtr alarm_;
  Time alarm_due_ = kNever;  // kNever: the alarm is not armed
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_CELL_ACTOR_TIMERS_H_
