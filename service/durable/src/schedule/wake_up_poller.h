// A WakeUpPoller wakes the grains whose wake-ups are due in the stores of its node. It is a part of the
// first shard, so a datacenter has one, however many nodes it has. That node may not know a kind's own store,
// so the hosts of such a kind have one for it.
//
// Owner only: the turn of its actor or shard. Never suspends.

#ifndef QUERN_DURABLE_SRC_SCHEDULE_WAKE_UP_POLLER_H_
#define QUERN_DURABLE_SRC_SCHEDULE_WAKE_UP_POLLER_H_

#include <list>
#include <utility>

#include "schedule/continuations.h"
#include "schedule/counters.h"
#include "schedule/wake_up_scan.h"

namespace quern::schedule {

class WakeUpPoller {
 public:
  explicit WakeUpPoller(System& system);
  // Reads only the stores of Add(), and sends its Polls to `owner`.
  WakeUpPoller(System& system, Ref<PolledApi> owner);

  // Does nothing if the store is known, or has no rows.
  void Add(StateStore& store);

  // Has all grains with a wake-up woken once, however late that is due.
  void Sweep();

  // Does all work that is due. Returns when it has to be called again, unless it sends a Poll before.
  Time Advance();

 private:
  Moment Now() const { return {system_.clock().WallNow(), system_.clock().Now()}; }
  void FindStores();
  void Read(StateStore& store, WakeUpScan& scan, const WakeUpScan::Read& read);
  void Wake(const StateStore& store, WakeUpScan& scan, const WakeUpScan::Ask& ask);
  bool MayWarn();

  System& system_;
  const Ref<ShardApi> shard_;
  Continuations answers_{shard_};
  // In the order of their discovery, so that a run depends only on its seed.
  std::list<std::pair<StateStore*, WakeUpScan>> scans_;
  Time find_stores_at_ = Time::min();
  Time quiet_until_ = Time::min();
  GaugeShare failing_;
};

}  // namespace quern::schedule

#endif  // QUERN_DURABLE_SRC_SCHEDULE_WAKE_UP_POLLER_H_
