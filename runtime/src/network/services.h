// The part of a system that proxies, grains and the network layer use besides its CellServices: the
// router to other nodes, the lease and the addresses of this node, the epochs of senders, and the
// kinds hosted where.

#ifndef QUERN_RUNTIME_SRC_NETWORK_SERVICES_H_
#define QUERN_RUNTIME_SRC_NETWORK_SERVICES_H_

#include <atomic>
#include <cstdint>

#include "cell/services.h"
#include "network/epoch_guard.h"
#include "network/home_leases.h"
#include "network/kinds.h"
#include "network/node_lease.h"
#include "network/own_addresses.h"
#include "network/router_slot.h"
#include "quern/runtime/internal/home_gate.h"

namespace quern::internal {

class NetworkServices : public CellServices {
 public:
  // Empty if no network is installed.
  RouterSlot& router() { return router_; }
  NodeLease& lease() { return lease_; }
  HomeLeases& home_leases() { return home_leases_; }
  HomeGate& home_gate() { return home_gate_; }
  EpochGuard& sender_epochs() { return sender_epochs_; }
  ActorKinds& actor_kinds() { return actor_kinds_; }
  TravelledApis& travelled_apis() { return travelled_apis_; }
  OwnAddresses& own_addresses() { return own_addresses_; }
  KindsElsewhere& kinds_elsewhere() { return kinds_elsewhere_; }
  // False while a node of the last release may run, now or after a rollback.
  std::atomic<bool>& upgrade_is_final() { return upgrade_is_final_; }
  // Returns a number that no other ask of this system has, never 0.
  uint64_t NextAskNumber() { return ask_numbers_.fetch_add(1, std::memory_order_relaxed) + 1; }

 protected:
  using CellServices::CellServices;
  ~NetworkServices() = default;

 private:
  RouterSlot router_;
  NodeLease lease_{clock()};
  HomeLeases home_leases_{clock()};
  EpochGuard sender_epochs_;
  ActorKinds actor_kinds_;
  TravelledApis travelled_apis_;
  OwnAddresses own_addresses_;
  KindsElsewhere kinds_elsewhere_;
  std::atomic<bool> upgrade_is_final_{true};
  std::atomic<uint64_t> ask_numbers_{0};  // given out so far
  HomeGate home_gate_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_NETWORK_SERVICES_H_
