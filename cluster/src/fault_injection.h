// Injected faults. Each switches off one rule of the protocol, which a simulation test must detect.
// They exist only in the library that is built for simulations (QUERN_FAULT_INJECTION). In all
// other builds Injected() is the constant false.

#ifndef QUERN_CLUSTER_SRC_FAULT_INJECTION_H_
#define QUERN_CLUSTER_SRC_FAULT_INJECTION_H_

#include <cstdint>

namespace quern::cluster::internal {

enum class ProtocolFault : uint8_t {
  kNone,
  kEvictAtFreshRevision,  // evicts at a revision just read, not at the one seen silent
  kOwnAcrossSkippedView,  // keeps owning a partition although a view was skipped
  kAcceptOldOrders,       // starts activations ordered under an older view
  kForgetEndedEpochs,     // restarts an activation that has ended here
  kMintSameEpoch,         // does not increment the epoch's counter
  kRecoverAtOnce,         // opens a store that lost writes before the old leases have run out
  kRecoverWithoutSweep,   // leaves the old leases to their holders
  kRefusalIsExit,         // takes a refusing address alone as proof of exit
  kJoinTrustsLastWrite,   // resolves a join by the last write alone, not by ring and members
  kReturnWithoutView,     // recreates a lost lease without asking the view
  kEvictAnyLease,         // removes a member even if it has replaced its lease
  kLeaseFromAnswer,       // counts a lease from the answer to its renewal, not from the request
  kPlaceBeforeReports,    // serves a partition before all members have reported
  kTimeoutIsRefusal,      // takes an unanswered order for one that has started nothing
  kTrustCaller,           // believes a caller that an activation is gone, without asking its host
  kUnregisterAnyEpoch,    // lets a late notice of an end remove a newer activation
  kEvictWithoutPromises,  // removes a silent member although it may have a peer lease
  kEvictWithoutWaiting,   // does not wait until the last acknowledgements have run out
  kBreakPromise,          // acknowledges a member against which it has promised
  kPromisesOfNewestView,  // ignores the older views that a silent member may have
  kCountBarredVoters,     // counts the acknowledgement of a member that may have been removed
  kForgetDepartedVoters,  // ignores the last acknowledgements of members that have left
  kAcknowledgeAnyView,    // acknowledges a member whose view has other members
  kRecoverDespitePeers,   // opens a store that lost writes while peer leases may last
  kEqualHostIsExit,       // takes a host name that is used again as proof of exit
  kOverwriteOtherLease,   // renews over the eviction of a lease that a restored view names again
};

#ifdef QUERN_FAULT_INJECTION
// One variable for the whole process, because simulations are single-threaded.
inline ProtocolFault injected = ProtocolFault::kNone;
inline bool Injected(ProtocolFault fault) { return injected == fault; }
#else
constexpr bool Injected(ProtocolFault) { return false; }
#endif

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_FAULT_INJECTION_H_
