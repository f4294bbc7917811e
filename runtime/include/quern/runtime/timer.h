// Timers of actors and grains: messages that an actor sends itself later, once or repeatedly.
//
//   struct Tick {};
//   struct Sensor : quern::Actor<SensorApi, void(Tick)> {
//     void On(const Start&) { tick_ = Every(1s, Tick{}); }
//     void On(const Stop&) { Cancel(tick_); }
//     void On(const Tick&) { ++readings_; }
//     int On(const Read&) { return readings_; }
//     quern::TimerId tick_ = 0;
//     int readings_ = 0;
//   };
//
//   After                once
//   Every                at a fixed rhythm; ticks that are due while the last one waits are left
//                        out
//   EveryWithFixedDelay  a period after the last tick was handled
//   EveryAtFixedRate     at a fixed rhythm; ticks that fall due while one waits follow it, one by
//                        one, kTimerCatchUpMax of them at most
//   Cron                 by the calendar (cron.h), as in Cron("0 30 8 * * MON-FRI", "UTC", Tick{});
//                        missed ticks are left out
//
// A tick is an ordinary message in the mailbox, behind those that are there. A timer has at most
// one tick under way; one that is still waiting when its timer ends is not handled any more. Timers
// belong to their actor, and end when it stops or restarts. They cost about 150 bytes each
// and no fiber, and only memory limits their number.
//
// Owner only: calls on another turn, or outside a System, do nothing.

#ifndef QUERN_RUNTIME_TIMER_H_
#define QUERN_RUNTIME_TIMER_H_

#include <cstdint>
#include <memory>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "quern/runtime/clock.h"
#include "quern/runtime/internal/cell.h"
#include "quern/runtime/internal/envelope.h"
#include "quern/runtime/protocol.h"
#include "quern/runtime/status.h"

namespace quern {

using TimerId = uint64_t;  // 0: no timer; never reused within an actor

enum class TimerKind : uint8_t { kOnce, kEvery, kFixedDelay, kFixedRate, kCron };

struct TimerInfo {
  static constexpr bool kQuernBorrows = true;  // only static text

  TimerId id = 0;
  TimerKind kind = TimerKind::kOnce;
  bool paused = false;
  // kNever if it is paused, or a fixed delay whose last tick has not been handled yet.
  Time due = kNever;
  std::string_view message;  // its type, as the compiler writes it
};

namespace internal {

// Makes the envelope of one tick. May throw what the message's copy constructor throws.
class TickSource {
 public:
  virtual ~TickSource() = default;
  virtual Envelope* Make(bool last) = 0;
  virtual std::string_view message_name() const = 0;
};

template <typename S, typename M>
class TickOf final : public TickSource {
 public:
  TickOf(uint16_t index, M message) : index_(index), message_(std::move(message)) {}

  Envelope* Make(bool last) override {
    if constexpr (std::is_copy_constructible_v<M>) {
      if (!last) return MakeEnvelope<S>(index_, /*ask=*/false, std::as_const(message_));
    }
    return MakeEnvelope<S>(index_, /*ask=*/false, std::move(message_));
  }
  std::string_view message_name() const override { return kSignature<S>.message_name; }

 private:
  const uint16_t index_;
  M message_;
};

// These functions run on the turn of `cell`, which may be null.
StatusOr<TimerId> StartTimer(Cell* cell, TimerKind kind, Duration delay,
                             std::unique_ptr<TickSource> tick);
StatusOr<TimerId> StartCron(Cell* cell, std::string_view expression, std::string_view zone,
                            std::unique_ptr<TickSource> tick);
bool CancelTimer(Cell* cell, TimerId id);
bool PauseTimer(Cell* cell, TimerId id);
bool ResumeTimer(Cell* cell, TimerId id);
std::vector<TimerInfo> ListTimers(Cell* cell);

template <typename Message, typename Api>
std::unique_ptr<TickSource> add_void_of_this_message_to_the_base_class_Actor_or_Grain() = delete;

template <typename Api, typename M>
std::unique_ptr<TickSource> MakeTick(M&& message) {
  using Told = std::remove_cvref_t<M>;
  if constexpr (!Accepts<Api, Told>) {
    return add_void_of_this_message_to_the_base_class_Actor_or_Grain<Told, Api>();
  } else {
    using Entry = SignatureFor<Api, Told>;
    constexpr uint16_t kIndex = IndexIn<Entry>(static_cast<const SignaturesOf<Api>*>(nullptr));
    return std::make_unique<TickOf<Entry, Told>>(kIndex, std::forward<M>(message));
  }
}

template <typename Message>
void this_message_is_sent_more_than_once_and_must_be_copyable() = delete;
template <typename M>
constexpr void MustCopy() {
  if constexpr (!std::is_copy_constructible_v<M>) {
    this_message_is_sent_more_than_once_and_must_be_copyable<M>();
  }
}

template <typename Api, typename M>
TimerId StartTick(Cell* cell, TimerKind kind, Duration delay, M&& message) {
  if (cell == nullptr) return 0;
  return StartTimer(cell, kind, delay, MakeTick<Api>(std::forward<M>(message))).value_or(0);
}

// The timer functions of an actor or grain, from which its base class derives. `Self` has a
// timer_cell(); `Api` lists the messages that it may tell itself.
template <typename Self, typename Api>
class TimerCalls {
 protected:
  // Tells itself `message` once, `delay` from now on the system's clock. Returns 0 if there is no
  // timer, because the actor is stopping or the caller is not its handler. The same holds for the
  // other functions.
  template <typename M>
  TimerId After(AnyDuration delay, M&& message) {
    return StartTick<Api>(timer_owner(), TimerKind::kOnce, delay, std::forward<M>(message));
  }

  // Tells itself a copy of `message` every `period`, the first time after one period. A tick that
  // is due while the last one is still queued or running is left out; the rhythm stays. Also
  // returns 0 if `period` is not above zero.
  template <typename M>
  TimerId Every(AnyDuration period, M&& message) {
    MustCopy<std::remove_cvref_t<M>>();
    return StartTick<Api>(timer_owner(), TimerKind::kEvery, period, std::forward<M>(message));
  }

  // Like Every(), but the next tick comes `period` after the last one was handled.
  template <typename M>
  TimerId EveryWithFixedDelay(AnyDuration period, M&& message) {
    MustCopy<std::remove_cvref_t<M>>();
    return StartTick<Api>(timer_owner(), TimerKind::kFixedDelay, period, std::forward<M>(message));
  }

  // Like Every(), but ticks that are due while the last one is queued or running follow it, one by
  // one and behind the other messages, so that as many ticks are handled as periods have passed.
  // Ticks beyond kTimerCatchUpMax at once are left out.
  template <typename M>
  TimerId EveryAtFixedRate(AnyDuration period, M&& message) {
    MustCopy<std::remove_cvref_t<M>>();
    return StartTick<Api>(timer_owner(), TimerKind::kFixedRate, period, std::forward<M>(message));
  }

  // Tells itself a copy of `message` by the calendar of `zone` (CronSchedule). It follows the wall
  // clock, also when that is set, and never ticks twice for one instant of the schedule.
  //   INVALID_ARGUMENT     The expression or the zone is wrong; the message names the field.
  //   FAILED_PRECONDITION  The actor is stopping, or the call was made outside a System.
  template <typename M>
  StatusOr<TimerId> Cron(std::string_view expression, std::string_view zone, M&& message) {
    MustCopy<std::remove_cvref_t<M>>();
    return StartCron(timer_owner(), expression, zone, MakeTick<Api>(std::forward<M>(message)));
  }

  // Ends a timer: no tick of it is handled any more, not even one that waits in the mailbox.
  // Returns false if there is no such timer (any more).
  bool Cancel(TimerId id) { return internal::CancelTimer(timer_owner(), id); }

  // PauseTimer() stops the ticks until ResumeTimer(), which continues with the time that was left;
  // a fixed rate or a calendar continues with its next tick. A tick that waits in the mailbox is
  // left out. Both return false if there is no such timer; one that ticks once has ended when its
  // tick is in the mailbox. Repeated calls change nothing.
  bool PauseTimer(TimerId id) { return internal::PauseTimer(timer_owner(), id); }
  bool ResumeTimer(TimerId id) { return internal::ResumeTimer(timer_owner(), id); }

  // Returns the timers that have not ended, the oldest first.
  std::vector<TimerInfo> ListTimers() const { return internal::ListTimers(timer_owner()); }

 private:
  Cell* timer_owner() const { return static_cast<const Self*>(this)->timer_cell(); }
};

}  // namespace internal
}  // namespace quern

#endif  // QUERN_RUNTIME_TIMER_H_
