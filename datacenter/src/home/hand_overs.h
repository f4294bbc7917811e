// The orderly moves of the homes that this datacenter holds. Each has four steps:
//
//   1. The mirror copies what crashed nodes have left behind, while the grains still run.
//   2. A renewal marks the tenure as moving. From then on no keeper gives a lease for it.
//   3. Each member ends its grains, flushes its mirror and reports that. If one does not, its lease runs
//      out, and the mirror is asked again.
//   4. A renewal writes the next tenure. If no recipient is wanted any more, the holder is its own.
//
// A datacenter without the global database cannot copy, so its homes move without that, as in a failover.
//
// Step 3 is not paced by moves_per_second: no grain of the home can start anywhere until all have ended.
// Only the mark is stored, so another keeper can continue from there. Executor only.

#ifndef QUERN_DATACENTER_SRC_HOME_HAND_OVERS_H_
#define QUERN_DATACENTER_SRC_HOME_HAND_OVERS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "home/evacuation.h"
#include "home/home_context.h"
#include "home/succession.h"

namespace quern::datacenter {

class HandOvers {
 public:
  // `progress` is called when Advance() may have more to do.
  HandOvers(HomeContext& context, const Evacuation& evacuation, std::function<void()> progress)
      : context_(context), evacuation_(evacuation), progress_(std::move(progress)) {}

  // Notes the terms that a member has released, or calls quiet. Returns true if a release is news.
  bool OnReport(const remoting::ProcessId& member, const v1::HomeLeaseRequest& report);

  // Returns true if no member runs grains of this moving home, except for the shards of its schedules.
  bool IsQuiet(uint64_t term) const;

  // Takes the next steps, and returns the tenures that should be written now. `lease_length` is that of
  // the datacenter's record.
  std::vector<HomeInfo> Advance(const Succession& succession, Duration lease_length);

 private:
  struct Move {
    std::optional<Time> marked;  // when this keeper first saw the mark
    std::set<remoting::ProcessId> released;
    std::set<remoting::ProcessId> quiet;
    uint64_t view_version_min = 0;  // a member of that view may have a lease from a reporter
    bool copying = false;
    Time copy_again = Time::min();
    std::optional<uint64_t> copied_in_view;  // a copy that began in this view has succeeded
    bool copied_when_quiet = false;          // so has one that began when no grain could run
  };

  std::string FindRescuer(const Succession& succession);
  std::optional<HomeInfo> Step(const HomeInfo& home, const std::string& recipient,
                               Duration lease_length);
  bool AllHaveReleased(const Move& move) const;
  void Copy(const HomeInfo& home, Move& move, bool quiet);

  HomeContext& context_;
  const Evacuation& evacuation_;
  const std::function<void()> progress_;
  std::string
      rescuer_;  // takes the homes, because it reaches the global database and this one does not
  std::map<uint64_t, Move> moves_;  // by term
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_HOME_HAND_OVERS_H_
