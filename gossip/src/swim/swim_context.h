// The state that all parts of a Membership share: its environment, its timing, its counters, and
// Lifeguard's local health.
//
// Executor only.

#ifndef QUERN_GOSSIP_SRC_SWIM_SWIM_CONTEXT_H_
#define QUERN_GOSSIP_SRC_SWIM_SWIM_CONTEXT_H_

#include <algorithm>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "quern/gossip/limits.h"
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

  // Returns a callback for the carrier that does nothing once the Membership is gone.
  template <typename Fn>
  auto Guard(Fn fn) const {
    return [weak = std::weak_ptr(lifetime), fn = std::move(fn)](auto&&... arguments) {
      if (!weak.expired()) fn(std::forward<decltype(arguments)>(arguments)...);
    };
  }

  // Returns a random duration between a half and the whole of `duration`.
  Duration Jitter(Duration duration) const {
    return duration - Duration(random.Below(duration.count() / 2 + 1));
  }

  Timing timing;
  LocalHealth health{timing};
  MembershipStats stats;
  const std::shared_ptr<const int> lifetime = std::make_shared<int>();
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_SWIM_SWIM_CONTEXT_H_
