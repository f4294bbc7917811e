// The grain directory: finds and places grains without a control plane write per grain
// (docs/internals/cluster.md). Each member has one GrainDirectory, which has three roles:
//
//   owner   Owns the partitions that the view assigns to this member. Knows the activation of each
//           grain there, places new ones and assigns their epochs; no other member does.
//   host    Runs activations. Starts them when an owner orders it. On every new view it reports
//           them to the new owners, and from then on refuses orders of older views.
//   caller  Finds a grain by asking the owner of its partition.
//
//   GrainDirectory directory(options, executor, clock, random, logger, &port);
//   directory.OnView(view, continuous);      // from MembershipObserver
//   directory.OnMessage(from, body, reply);  // from NetworkHandler
//   directory.Locate(id, Epoch{}, deadline, [](StatusOr<Location> where) { Send(where); });
//
// Invariants: if two activations of one grain ever serve, the one ordered later has the higher
// epoch, and was ordered only after the earlier one had ended or its member had left the view under
// its lease. An owner serves a partition only after every member of the view has reported on it or
// left. Ownership continues only across consecutive views.
//
// A state machine without threads, fibers or a clock of its own. Every method and callback runs on
// one executor; post port callbacks to it. The destructor drops waiting requests without calling
// back.

#ifndef QUERN_CLUSTER_GRAIN_DIRECTORY_H_
#define QUERN_CLUSTER_GRAIN_DIRECTORY_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "quern/cluster/limits.h"
#include "quern/cluster/location_cache.h"
#include "quern/cluster/view.h"
#include "quern/remoting/network.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/epoch.h"
#include "quern/runtime/executor.h"
#include "quern/runtime/grain_id.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/network_port.h"
#include "quern/runtime/random.h"

namespace quern::cluster {

namespace internal {
class LocalActivations;
}

using quern::PlacementStrategy;

// Says how an owner chooses among the members that host a kind.
struct Placement {
  PlacementStrategy strategy = PlacementStrategy::kHash;
  std::string role;  // empty: any
};

// The functions that a GrainDirectory needs from its node. Executor only; must outlive the
// GrainDirectory.
class DirectoryPort {
 public:
  using CallDone = std::function<void(StatusOr<remoting::SystemBody>)>;
  using ActivateDone = std::function<void(StatusOr<ActivationInfo>)>;

  virtual ~DirectoryPort() = default;

  // As Network::SendSystem and CallSystem. `done` runs on the executor, never within the call.
  virtual void Send(const remoting::PeerAddress& to, remoting::SystemBody body) = 0;
  virtual void Call(const remoting::PeerAddress& to, remoting::SystemBody body, Duration timeout,
                    CallDone done) = 0;

  // As NetworkPort::Activate and Deactivate, with `done` posted to the executor. Report the end of
  // an activation with GrainDirectory::OnDeactivated().
  virtual void Activate(const GrainId& id, const Epoch& epoch, ActivateDone done) = 0;
  virtual void Deactivate(const GrainId& id, const Status& why) = 0;

  // As Membership::OnHigherVersion.
  virtual void FetchView(uint64_t at_least) = 0;

  // Returns the option of a kind that this member hosts, or null.
  virtual const GrainPlacement* PlacementOf(std::string_view /*kind*/) { return nullptr; }
  // Returns how busy this member is, as LoadReply.pressure in cluster.proto.
  virtual uint32_t Pressure() { return 0; }
  // Reports that a grain has become active here, or is about to be deactivated so that it can move.
  virtual void OnHosted(const GrainId& /*id*/) {}
  virtual void OnMoving(const GrainId& /*id*/) {}
  // Reports that an activation has failed to start, before the owner learns of it.
  virtual void OnNotHosted(const GrainId& /*id*/, const Epoch& /*epoch*/) {}
  // Deactivates a grain only for the sake of balance, so that it may wait for a moment without work.
  virtual void Rebalance(const GrainId& id, const Status& why) { Deactivate(id, why); }

  // Calls `done` on the executor once the messages that `host` forwards for its activation have arrived or never will.
  virtual void FlushForwarder(const GrainId& /*id*/, const Location& /*host*/,
                              const std::function<void()>& done) {
    done();
  }

  // Returns true if the grain has a home that can fail over. Before it is placed, FindTerm() then
  // yields the Epoch::home_term, or why this datacenter may not activate it. `done` runs on the
  // executor, never within the call.
  virtual bool NeedsTerm(const GrainId& /*id*/) { return false; }
  virtual void FindTerm(const GrainId& /*id*/,
                        const std::function<void(StatusOr<uint64_t>)>& done) {
    done(uint64_t{0});
  }
};

struct DirectoryOptions {
  remoting::ProcessId self{};
  // Returns how grains of a kind are placed. Every member must return the same. With an empty
  // function, the view decides (Member::placements).
  std::function<Placement(std::string_view kind)> placement_of;
  Duration call_timeout = std::chrono::seconds(5);       // of one call between members
  Duration retry_first = std::chrono::milliseconds(20);  // pause before a request is repeated
  Duration retry_max = std::chrono::milliseconds(500);
  size_t ended_epochs_max = kEndedActivationsMax;
  size_t locates_waiting_max = kLocatesWaitingMax;
  size_t held_messages_max = kHeldMessagesMax;
  // Grains that this member gives up per second after a join, or while it is drained. 0: none.
  int moves_per_second = 0;
  // It places no grain before it has seen so many active members or an active grain, or before the
  // timeout has passed since its first view.
  size_t min_members = 1;
  Duration min_members_timeout = Duration::max();
  // For Node, which lets other threads place grains on this member. Needs a port without NeedsTerm().
  std::shared_ptr<internal::LocalActivations> local{};
};

struct DirectoryStats {
  size_t partitions_rebuilding = 0;  // owned partitions that still lack reports
  size_t entries = 0;                // activations in owned partitions
  size_t hosted = 0;                 // activations on this member
  size_t locates_waiting = 0;        // as owner and as caller
  uint64_t placements = 0;
  uint64_t surplus = 0;  // duplicate activations told to deactivate
};

// An activation as the owner of its partition knows it.
struct DirectoryEntry {
  GrainId id;
  Epoch epoch;
  remoting::ProcessId host{};
  bool active = false;  // false: activating, or being asked about
};

class GrainDirectory {
 public:
  using LocateDone = std::function<void(StatusOr<Location>)>;
  using Reply = remoting::NetworkHandler::ReplySystem;

  // All references must outlive the object.
  GrainDirectory(DirectoryOptions options, Executor& executor, Clock& clock, Random& random,
                 Logger& logger, DirectoryPort* port);
  ~GrainDirectory();
  GrainDirectory(const GrainDirectory&) = delete;
  GrainDirectory& operator=(const GrainDirectory&) = delete;

  // ---- From the node

  // Follows a new view, as MembershipObserver::OnView reports it: refuses orders of older views,
  // reports activations to their new owners, takes over and gives up partitions.
  void OnView(const ViewPtr& view, bool continuous);

  // Sets the end of this member's lease. Afterwards it neither gives nor accepts orders, nor
  // answers as owner.
  void OnServingUntil(Time until);

  // Reports that this member serves without the control plane, or no longer does. Meanwhile no grain
  // moves, because it could not claim its state again. And since no owner can be replaced, Locate()
  // also asks the hosts for a grain whose owner does not answer.
  void SetOutage(bool outage);

  // Assigns no new epochs from now on (MembershipObserver::OnFrozen).
  void Freeze();

  // Starts no more activations here, even if no other member is left to start them. For a leaving
  // member.
  void Retire();

  // Answers everything that waits with UNAVAILABLE, so that callers ask another member.
  void Close();

  // Returns true for the message types that OnMessage() handles.
  static bool Handles(std::string_view type);

  // Handles a message from a member. `reply` is empty for a one-way message.
  void OnMessage(const remoting::NodeIdentity& from, remoting::SystemBody body, Reply reply);

  // Reports that the activation with that epoch has ended here (MessageRouter::OnDeactivated, posted).
  void OnDeactivated(const GrainId& id, const Epoch& epoch);

  // ---- As caller

  // Finds the grain, and places it if it is not active anywhere. `stale` is the epoch of a location
  // whose member no longer has that activation (zero: none). Keeps trying through rebuilds, lost
  // messages and dead owners until `deadline`. `done` runs once, on the executor, never within the
  // call.
  //   UNAVAILABLE         Not found by the deadline. No message was sent to the grain.
  //   NOT_FOUND           No member hosts the kind.
  //   RESOURCE_EXHAUSTED  kLocatesWaitingMax is reached.
  //   any other           Why the activation failed, returned at once. If the directory itself uses
  //                       that code, the status has the mark of runtime/activation_outcome.h.
  void Locate(const GrainId& id, const Epoch& stale, Time deadline, LocateDone done);

  // Finds the grain without placing it. `done` runs as in Locate().
  //   NOT_FOUND            The grain is not active.
  //   UNAVAILABLE          Its owner has not answered by the deadline.
  void Inspect(const GrainId& id, Time deadline, LocateDone done);

  // Returns how a grain is placed in the present view. `where` is the result of Inspect(), or null.
  Explanation Explain(const GrainId& id, const Location* where) const;

  // ---- As host

  // Returns the epoch of the grain's activation here, until OnDeactivated(); otherwise zero.
  Epoch HostedEpoch(const GrainId& id) const;

  // For an activation that has ended: once a caller looks for the grain, has it placed on this member again, and calls
  // `report`, which must report the end. `starts` then gets the next epoch before that activation begins. Does
  // nothing if the grain must go elsewhere.
  void KeepWhenWanted(const GrainId& id, const Epoch& ended, std::function<void()> report,
                      std::function<void(const Epoch&)> starts);

  // Announces that messages for the grain wait here, so that callers which locate its next activation
  // get this one as Location::previous. Call OnDeactivated() when `done` runs: the owner then has the announcement.
  void AnnounceForwarding(const GrainId& id, std::function<void()> done = [] {});
  // Announces that for any activation of this process.
  void AnnounceForwarding(const GrainId& id, const Epoch& epoch);
  // Calls `visit` for each activation that this member has announced and not flushed since.
  void ForEachAnnounced(const std::function<void(const GrainId&, const Epoch&)>& visit) const;

  // Returns true if a grain here could move to another member, were this one drained.
  bool CanMove(const GrainId& id) const;

  // ---- For tools and tests

  DirectoryStats stats() const;
  std::vector<DirectoryEntry> entries() const;
  std::vector<ActivationInfo> hosted() const;

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

// Return the partition of a grain, and the member that owns a partition in a view: an active
// member, or a leaving one if no active member is left, or nullptr. Every node computes the same.
uint32_t PartitionOf(const GrainId& id, const View& view);
const Member* OwnerOf(uint32_t partition, const View& view);

// Returns true if the options of its kind keep a grain where it is.
bool RelocationIsDisabled(const GrainPlacement& placement, const GrainId& id);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_GRAIN_DIRECTORY_H_
