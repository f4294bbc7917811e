// A wall clock that follows a step of the machine's clock only when a peer agrees with it.
//
// A member cannot tell by itself whether a step begins an error or corrects one. So this clock
// continues by the monotonic clock, until a peer reports a time that fits the machine's clock
// better. A brief error then has no effect, and the owner learns of each correction.
//
// Its owner provides the lock.

#ifndef QUERN_GOSSIP_SRC_MAP_AGREED_CLOCK_H_
#define QUERN_GOSSIP_SRC_MAP_AGREED_CLOCK_H_

#include <optional>
#include <vector>

#include "quern/runtime/clock.h"

namespace quern::gossip {

class AgreedClock final : public Clock {
 public:
  struct Step {
    Duration size;  // negative if the clock has gone back
    // Since when the clock is known to have been far behind, or kNever. Earlier readings may have
    // been right: the monotonic clock of a virtual machine can stand still while it is suspended.
    Time behind_since = kNever;
  };

  explicit AgreedClock(const Clock& machine) : machine_(machine), offset_(MachineOffset()) {}

  Time Now() const override { return machine_.Now(); }
  WallTime WallNow() const override { return WallTimeAt(Now()); }
  WallTime WallTimeAt(Time time) const { return WallTime(time.time_since_epoch() + offset_); }

  // Follows a small step of the machine's clock. Returns false while a large one lacks agreement.
  bool Poll();

  // Takes a fresh reading of a peer's machine. Returns the step, if this clock has made one.
  std::optional<Step> Compare(WallTime peer);

  // Returns true if `time` is within limits::kClockLeadMax of this clock.
  bool IsNear(WallTime time) const;

 private:
  // A clock that is far ahead of this one, and may turn out to be right.
  struct Rival {
    Duration offset;
    Time first_seen;
    Time last_seen;
  };

  Duration MachineOffset() const;
  Duration OffsetOf(WallTime time) const;
  void NoteRival(Duration offset);
  Rival* FindRival(Duration offset);
  Step StepTo(Duration offset);

  const Clock& machine_;
  Duration offset_;         // from the monotonic clock
  bool confirmed_ = false;  // a peer has been near this clock
  std::vector<Rival> rivals_;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_MAP_AGREED_CLOCK_H_
