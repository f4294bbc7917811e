// The state that all parts of a Membership share: its environment, its timing, its counters, and
// Lifeguard's local health.
//
// Executor only.

#ifndef QUERN_GOSSIP_SRC_SWIM_SWIM_CONTEXT_H_
#define QUERN_GOSSIP_SRC_SWIM_SWIM_CONTEXT_H_

#include <algorithm>
#include <string>
#include <string_view>

#include "quern/gossip/limits.h"
#include "quern/support/lifetime.h"
#include "swim/membership.h"

namespace quern::gossip {

// A score that rises when this member has reason to doubt itself. It stretches its own probes, so
// that a slow member does not accuse healthy ones.
class LocalHealth {
 public:
  explicit LocalHealth(const Timing& timing) : timing_(timing) {}

  int score() const { return timing_.lifeguard ? score_ : 0; }
  void Add(int delta) { score_ = std::clamp(score_ + delta, 0, limits::kHealthScoreMax); }
  Duration Stretch(Duration duration) const { return duration * (score() + 1); }

  // Takes note of a timer that was due at `due`. Returns true if the executor has stalled.
  bool CheckLag(Time due, Time now) {
    if (!timing_.lifeguard || now - due <= Stretch(timing_.probe_timeout) / 2) return false;
    Add(1);
    recovered_ = TimeAfter(now, timing_.probe_interval);
    return true;
  }

  // Returns true right after a stall, when packets that have arrived may still be unread.
  bool Recovering(Time now) const { return now < recovered_; }

 private:
  const Timing& timing_;
  int score_ = 0;
  Time recovered_ = Time::min();
};

struct SwimContext : Membership::Parts {
  SwimContext(const Membership::Parts& parts, const Timing& initial)
      : Membership::Parts(parts), timing(initial) {}

  // Counts a problem, and logs the first one of its kind.
  void Report(const std::string& kind, std::string_view advice, std::string_view peer) {
    if (++stats.problems[kind] == 1) logger.Log(LogLevel::kWarn, advice, {{"peer", peer}});
  }

  Timing timing;
  LocalHealth health{timing};
  MembershipStats stats;
  const support::Lifetime lifetime;  // of the callbacks that the carrier gets
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_SWIM_SWIM_CONTEXT_H_
