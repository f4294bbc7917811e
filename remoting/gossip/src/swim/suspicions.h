// The timers of suspects. Each begins long, and shrinks logarithmically with the number of members
// that confirm the suspicion independently (Lifeguard). Prober decides when a suspicion begins.
//
// Executor only.

#ifndef QUERN_GOSSIP_SRC_SWIM_SUSPICIONS_H_
#define QUERN_GOSSIP_SRC_SWIM_SUSPICIONS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <utility>
#include <vector>

#include "quern/support/alarm.h"
#include "swim/member_table.h"
#include "swim/swim_context.h"

namespace quern::gossip {

// Returns how long a suspect has to refute, in a cluster of `members`. Hearing::Check() repeats the
// minimum, without the factor for the size of the cluster.
Duration SuspicionTimeout(const Timing& timing, size_t members, size_t confirmations);

class Suspicions {
 public:
  struct Actions {
    // Half of the shortest timeout is over, and confirmations are missing. This member may have
    // missed the refutation.
    std::function<void(const MemberId&)> unconfirmed;
    std::function<void(const MemberId&)> expired;
  };

  Suspicions(SwimContext& context, const MemberTable& table, Actions actions)
      : context_(context), table_(table), actions_(std::move(actions)) {}

  // Starts the timer of a suspect unless it runs, and adds accusers. Returns true if one counts.
  bool Accuse(const MemberId& id, std::span<const uint64_t> accusers);
  void End(const MemberId& id) { suspects_.erase(id); }
  void Clear() { suspects_.clear(); }

  std::span<const uint64_t> AccusersOf(const MemberId& id) const;

  // Applies a changed Timing.
  void Retime();

 private:
  struct Suspect {
    Suspect(Executor& executor, std::function<void()> action, Time now)
        : start(now), alarm(executor, std::move(action)) {}

    Time start;
    Time due{};
    bool reminded = false;   // Actions::unconfirmed has run
    bool reminding = false;  // the alarm is set for that
    int postponements = 0;
    std::vector<uint64_t> accusers;
    support::Alarm alarm;
  };

  void Arm(Suspect& suspect);
  void OnTimeout(const MemberId& id);

  SwimContext& context_;
  const MemberTable& table_;
  const Actions actions_;
  std::map<MemberId, Suspect> suspects_;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_SWIM_SUSPICIONS_H_
