// Checks the invariants of a simulated cluster from outside while it runs.
//
//   oracles.Effect("a", process, id, epoch);  // a turn of that activation is about to act
//   EXPECT_EQ(oracles.violations(), "");
//
// For each grain: epochs of activations rise, effects never go back to an older epoch, and it is
// never active on two members that may both serve. Views: one id per version, each name and process
// once per view, and no member is removed while it may still serve. State: every acknowledged write
// is stored, and no two build on the same earlier state (a duplicate effect). All events go into a
// trace hash, which is the same for the same seed.

#ifndef QUERN_TESTING_SIM_ORACLES_H_
#define QUERN_TESTING_SIM_ORACLES_H_

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "quern/cluster/view.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/epoch.h"
#include "quern/runtime/grain_id.h"

namespace quern::testing {

class SimOracles {
 public:
  using MayServe = std::function<bool(const remoting::ProcessId& process)>;

  // `may_serve` returns true if the process is alive and considers its lease valid.
  SimOracles(const Clock& clock, MayServe may_serve)
      : clock_(clock), may_serve_(std::move(may_serve)) {}

  void Activated(std::string_view node, const remoting::ProcessId& process, const GrainId& id,
                 const Epoch& epoch);
  void Ended(std::string_view node, const remoting::ProcessId& process, const GrainId& id,
             const Epoch& epoch);
  void Effect(std::string_view node, const remoting::ProcessId& process, const GrainId& id,
              const Epoch& epoch);
  // Reports that the save of the grain's event number `position`, begun at `began`, has succeeded.
  void Acknowledged(const GrainId& id, uint64_t position, Time began);
  void SeesView(std::string_view node, const cluster::View& view);
  void Died(const remoting::ProcessId& process);

  // Reports a time of a peer lease, or Time::min() when the process stops early. It must stay in the
  // view for a tenth of its `lease` after that, unless it dies or closes.
  void ServesOnPeers(const remoting::ProcessId& process, Time until, Duration lease);
  void Closed(const remoting::ProcessId& process) { stays_until_.erase(process); }

  // Reports that the store has lost writes. It cannot revoke the leases that it has forgotten, so
  // the checks pause for `lease` and while an earlier member has a peer lease, and then begin anew.
  // Duplicate effects of that time are only counted.
  void StoreLostWrites(Duration lease);

  // Reports that the loss of a grain's record has been accepted, so that it may begin again.
  void LossAccepted(const GrainId& id) {
    acknowledged_.erase(id);
    grains_[id].acknowledged.clear();
  }

  // Checks that a grain's record has all acknowledged events: `stored` is the number in it.
  void CheckStored(const GrainId& id, uint64_t acknowledged, uint64_t stored);

  // Adds an event to the trace.
  void Trace(std::string_view node, std::string_view event);

  void Fail(const std::string& what);

  // Returns the first sixteen violations, one per line. Empty if there are none.
  const std::string& violations() const { return violations_; }
  uint64_t trace_hash() const { return hash_; }
  uint64_t effects() const { return effects_; }
  uint64_t activations() const { return activations_; }
  uint64_t duplicates() const { return duplicates_; }
  uint64_t duplicates_after_loss() const { return duplicates_after_loss_; }
  uint64_t views() const { return view_ids_.size(); }
  // Returns the highest acknowledged position of each grain.
  const std::map<GrainId, uint64_t>& acknowledged() const { return acknowledged_; }

 private:
  struct Grain {
    Epoch last_activated;
    Epoch last_effect;
    std::map<remoting::ProcessId, Epoch> active;
    std::vector<Time> acknowledged;  // by position: when its save began, or Time::min()
  };

  bool AfterLoss() const { return clock_.Now() < unchecked_until_; }
  void TraceEpoch(std::string_view node, std::string_view event, const GrainId& id,
                  const Epoch& epoch);

  void CheckAlone(const Grain& grain, std::string_view node, const remoting::ProcessId& process,
                  const GrainId& id);
  void CheckRemovals(const cluster::View& before, const cluster::View& after);

  const Clock& clock_;
  const MayServe may_serve_;
  std::map<GrainId, Grain> grains_;
  std::map<std::pair<uint64_t, uint64_t>, cluster::View>
      views_;  // by their store's hash seed and version
  std::set<uint64_t> view_ids_;
  std::map<remoting::ProcessId, uint64_t> incarnations_;
  std::map<remoting::ProcessId, Time> stays_until_;
  std::set<remoting::ProcessId> before_loss_;  // members of views that the store may have lost
  std::map<GrainId, uint64_t> acknowledged_;
  std::string violations_;
  int count_ = 0;
  uint64_t hash_ = 0xcbf29ce484222325;
  uint64_t effects_ = 0;
  uint64_t activations_ = 0;
  uint64_t duplicates_ = 0;
  uint64_t duplicates_after_loss_ = 0;
  Time lost_at_ = Time::min();
  Time unchecked_until_ = Time::min();
};

}  // namespace quern::testing

#endif  // QUERN_TESTING_SIM_ORACLES_H_
