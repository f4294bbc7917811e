// A schedule can lie in another datacenter than that of its receiver, so a shard asks its peers before it serves a
// request (docs/internals/durable-work.md). The ScheduleHomes of a node also implements SchedulePeers.
//
// Thread-safe. Nothing blocks or suspends.

#ifndef QUERN_SUPPORT_SCHEDULE_PEERS_H_
#define QUERN_SUPPORT_SCHEDULE_PEERS_H_

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "quern/runtime/grain_id.h"

namespace quern::support {

enum class PeerState : uint8_t {
  kRuns,           // its shards may answer
  kDrains,         // they run, and take no calls from other datacenters
  kLacksHosts,     // it has had shards, and has none now
  kOlder,          // its shards have no relays
  kWithoutShards,  // it has never had any
};

// The places that can hold schedules, as one node knows them.
struct SchedulePlaces {
  std::string own = {};
  bool has_older_shards = false;  // in the own datacenter
  bool awaits_homes = false;      // homes will hold schedules when the upgrade is final
  std::string heir = {};          // takes the strays of the own datacenter while that is drained
  // The other datacenters, except those that are drained and have stopped.
  std::map<std::string, PeerState> peers = {};
  std::vector<std::string> homes = {};  // those that have shards
};

// Says whether the schedules of a receiver belong in the ordinary shards of this datacenter.
enum class Belonging : uint8_t {
  kLocal,      // each datacenter has a receiver of its own
  kFixedHere,  // the receiver never leaves this datacenter
  kStray,      // the receiver is global, or fixed in another datacenter
  kUnknown,    // no node hosts its kind
};

class SchedulePeers {
 public:
  virtual ~SchedulePeers() = default;

  // Returns a snapshot, which all callers share.
  virtual std::shared_ptr<const SchedulePlaces> Places() const = 0;
  virtual Belonging BelongingOf(const GrainId& receiver) const = 0;
};

}  // namespace quern::support

#endif  // QUERN_SUPPORT_SCHEDULE_PEERS_H_
